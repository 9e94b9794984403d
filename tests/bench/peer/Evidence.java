import java.nio.ByteBuffer;
import java.util.Arrays;

/**
 * All that events have shown of one job, whatever their order and repetition: late ones are merged and never move the
 * phase back. The phase is that of the greatest order key (rank, epoch, tier, place, step), compared left to right.
 */
final class Evidence {
    private static final ThreadLocal<ByteBuffer> BUFFER = ThreadLocal.withInitial(() -> ByteBuffer.allocate(65_536));
    private static final int MAX_STARTS = 256;
    private static final Phase[] PHASES = Phase.values();

    private int rank = -2;
    private long epoch;
    private int tier;
    private long place;
    private int step;
    Phase phase;
    String reason = "";
    String word = "";
    long created = Event.NO_TIME;
    long end = Event.NO_TIME;
    long[] starts = {};
    private int attempts;
    int told; // a hash of the class, phase and unmet items of the last delta
    int contract; // its place among those that were applied
    long deadline; // see Timers
    long settle;
    final Description description = new Description();
    boolean isFinal;

    /** Joins an event into it, and says whether the event is the newest one. */
    boolean merge(final Event event) {
        final long made = event.created == Event.NO_TIME ? event.at : event.created;
        if (made != Event.NO_TIME && (created == Event.NO_TIME || made < created)) {
            created = made;
        }
        attempts = Math.max(attempts, event.attempt);
        if (event.start != Event.NO_TIME && Arrays.binarySearch(starts, event.start) < 0) {
            starts = Arrays.copyOf(starts, starts.length + 1);
            starts[starts.length - 1] = event.start;
            Arrays.sort(starts);
            if (starts.length > MAX_STARTS) {
                starts = Arrays.copyOfRange(starts, 1, starts.length);
            }
        }
        final Phase claimed = event.phase == null && event.deleted ? Phase.CANCELLED : event.phase;
        final boolean isNewest = claimed != null && claim(event, claimed);
        description.merge(event, isNewest);
        return isNewest;
    }

    private boolean claim(final Event event, final Phase claimed) {
        final boolean isNumbered = event.revision >= 0;
        final int newRank = claimed == Phase.UNKNOWN ? -1 : isNumbered ? 1 : 0;
        final long newEpoch = newRank == 1 ? event.revisionEpoch : event.attempt;
        final int newTier = newRank != 0 ? 0 : event.phase == null ? 1 : claimed.isEnd() ? 2 : 0;
        final long newPlace = newRank == 1 ? event.revision : event.at;
        final int newStep = newRank == 0 ? claimed.step : 0;
        int order = Integer.compare(newRank, rank);
        order = order != 0 ? order : Long.compare(newEpoch, epoch);
        order = order != 0 ? order : Integer.compare(newTier, tier);
        order = order != 0 ? order : Long.compare(newPlace, place);
        order = order != 0 ? order : Integer.compare(newStep, step);
        if (order < 0) {
            return false;
        }
        final long over = !claimed.isEnd() ? Event.NO_TIME : event.end == Event.NO_TIME ? event.at : event.end;
        if (order > 0) {
            rank = newRank;
            epoch = newEpoch;
            tier = newTier;
            place = newPlace;
            step = newStep;
            end = over;
        } else if (over != Event.NO_TIME && (end == Event.NO_TIME || over < end)) {
            end = over;
        }
        if (order > 0 || isGreater(claimed, event)) {
            phase = claimed;
            reason = event.reason;
            word = event.word;
        }
        return order > 0;
    }

    private boolean isGreater(final Phase claimed, final Event event) {
        int order = claimed.name().compareTo(phase.name());
        order = order != 0 ? order : event.reason.compareTo(reason);
        return (order != 0 ? order : event.word.compareTo(word)) > 0;
    }

    int attempts() {
        return Math.max(attempts, starts.length);
    }

    long start() {
        return starts.length == 0 ? Event.NO_TIME : starts[starts.length - 1];
    }

    byte[] toBytes() {
        final ByteBuffer into = BUFFER.get().clear();
        into.put((byte) rank).putLong(epoch).put((byte) tier).putLong(place).put((byte) step);
        into.put(number(phase)).putInt(told).put((byte) (isFinal ? 1 : 0));
        into.putInt(contract).putLong(deadline).putLong(settle);
        into.putLong(created).putLong(end).putInt(attempts);
        into.putShort((short) starts.length);
        for (final long start : starts) {
            into.putLong(start);
        }
        Description.put(into, reason);
        Description.put(into, word);
        description.write(into);
        return Arrays.copyOf(into.array(), into.position());
    }

    static Evidence of(final byte[] bytes) {
        final ByteBuffer from = ByteBuffer.wrap(bytes);
        final Evidence made = new Evidence();
        made.rank = from.get();
        made.epoch = from.getLong();
        made.tier = from.get();
        made.place = from.getLong();
        made.step = from.get();
        made.phase = phase(from.get());
        made.told = from.getInt();
        made.isFinal = from.get() == 1;
        made.contract = from.getInt();
        made.deadline = from.getLong();
        made.settle = from.getLong();
        made.created = from.getLong();
        made.end = from.getLong();
        made.attempts = from.getInt();
        made.starts = new long[from.getShort()];
        for (int number = 0; number < made.starts.length; number++) {
            made.starts[number] = from.getLong();
        }
        made.reason = Description.text(from);
        made.word = Description.text(from);
        made.description.read(from);
        return made;
    }

    private static byte number(final Phase phase) {
        return (byte) (phase == null ? -1 : phase.ordinal());
    }

    private static Phase phase(final byte number) {
        return number < 0 ? null : PHASES[number];
    }
}
