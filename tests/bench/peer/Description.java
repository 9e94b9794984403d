import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.Map;
import java.util.TreeMap;

/** What tells a reader which job an entry is about. A value from the job's newest event replaces the one before. */
final class Description {
    String name;
    String series;
    String parent;
    String url;
    String message;
    Map<String, String> labels = Map.of();
    Map<String, String> metrics = Map.of();

    void merge(final Event event, final boolean isNewest) {
        name = pick(name, event.name, isNewest);
        series = pick(series, event.series, isNewest);
        parent = pick(parent, event.parent, isNewest);
        url = pick(url, event.url, isNewest);
        message = pick(message, event.message, isNewest);
        labels = join(labels, event.labels, isNewest);
        metrics = join(metrics, event.metrics, isNewest);
    }

    /** The number of values. A late event amends an outcome if it raises this number. */
    int size() {
        int count = labels.size() + metrics.size();
        for (final String text : new String[] {name, series, parent, url, message}) {
            count += text == null ? 0 : 1;
        }
        return count;
    }

    private static String pick(final String known, final String given, final boolean isNewest) {
        return given != null && (isNewest || known == null) ? given : known;
    }

    private static Map<String, String> join(
        final Map<String, String> known, final Map<String, String> given, final boolean isNewest) {
        if (given == null || given.equals(known)) {
            return known;
        }
        if (known.isEmpty()) {
            return given;
        }
        final Map<String, String> joined = new TreeMap<>(isNewest ? known : given);
        joined.putAll(isNewest ? given : known);
        return joined;
    }

    void write(final ByteBuffer into) {
        for (final String text : new String[] {name, series, parent, url, message}) {
            put(into, text);
        }
        put(into, labels);
        put(into, metrics);
    }

    void read(final ByteBuffer from) {
        name = text(from);
        series = text(from);
        parent = text(from);
        url = text(from);
        message = text(from);
        labels = map(from);
        metrics = map(from);
    }

    static void put(final ByteBuffer into, final String text) {
        if (text == null) {
            into.putShort((short) -1);
        } else {
            final byte[] bytes = text.getBytes(StandardCharsets.UTF_8);
            into.putShort((short) bytes.length).put(bytes);
        }
    }

    private static void put(final ByteBuffer into, final Map<String, String> map) {
        into.putShort((short) map.size());
        map.forEach((key, value) -> {
            put(into, key);
            put(into, value);
        });
    }

    static String text(final ByteBuffer from) {
        final int length = from.getShort();
        if (length < 0) {
            return null;
        }
        final String found = new String(from.array(), from.position(), length, StandardCharsets.UTF_8);
        from.position(from.position() + length);
        return found;
    }

    private static Map<String, String> map(final ByteBuffer from) {
        final int size = from.getShort();
        final Map<String, String> found = size == 0 ? Map.of() : new java.util.LinkedHashMap<>();
        for (int number = 0; number < size; number++) {
            found.put(text(from), text(from));
        }
        return found;
    }
}
