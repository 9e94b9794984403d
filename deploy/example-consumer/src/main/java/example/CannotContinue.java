package example;

/** Reading on would skip an outcome or apply one twice. The message says what to do. */
final class CannotContinue extends RuntimeException {
    CannotContinue(String message) {
        super(message);
    }
}
