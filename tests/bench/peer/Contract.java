import com.fasterxml.jackson.databind.JsonNode;
import java.math.BigDecimal;
import java.util.Map;
import java.util.TreeMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** The part of a contract that the workloads use: a series pattern, lower bounds on metrics, a run time and timers. */
final class Contract {
    static final Contract BUILT_IN = new Contract("default", "");
    private static final String[] UNITS = {"h", "m", "s", "ms", "us", "ns"};
    private static final long[] NANOS = {3_600_000_000_000L, 60_000_000_000L, 1_000_000_000L, 1_000_000L, 1_000L, 1L};
    private static final Pattern PART = Pattern.compile("(\\d+)([a-z]+)");

    final String[] id;
    final Map<String, String> expected = new TreeMap<>(Map.of("phase", "SUCCEEDED"));
    long deadline;
    long settle;
    private long runTime;
    private Pattern series;
    private final Map<String, BigDecimal> least = new TreeMap<>();

    private Contract(final String name, final String version) {
        id = new String[] {name, version};
    }

    static Contract of(final JsonNode document) {
        final JsonNode spec = document.get("spec");
        final Contract made =
            new Contract(document.at("/metadata/name").asText(), String.format("%012x", document.hashCode()));
        made.series = Pattern.compile(Pattern.quote(spec.at("/selector/series").asText()).replace("*", "\\E.*\\Q"));
        made.deadline = nanos(spec.path("deadline").asText());
        made.settle = nanos(spec.path("settle").asText());
        made.runTime = nanos(spec.at("/limits/runTime").asText());
        if (made.runTime > 0) {
            made.expected.put("runTime", "<= " + duration(made.runTime));
        }
        spec.at("/targetState/metrics").properties().forEach(bound -> {
            made.expected.put("metrics." + bound.getKey(), bound.getValue().asText());
            made.least.put(bound.getKey(), new BigDecimal(bound.getValue().asText().replace(">= ", "")));
        });
        return made;
    }

    boolean selects(final Event event) {
        return event.series != null && series.matcher(event.series).matches();
    }

    /** Fills in what a job has achieved, and the verdicts of the items that it has not met. */
    void judge(final Evidence job, final Map<String, String> actual, final Map<String, String> delta) {
        for (final Map.Entry<String, BigDecimal> bound : least.entrySet()) {
            final String value = job.description.metrics.get(bound.getKey());
            final boolean isMet = value != null && new BigDecimal(value).compareTo(bound.getValue()) >= 0;
            item("metrics." + bound.getKey(), value, isMet, actual, delta);
        }
        item("phase", job.phase == null ? null : job.phase.name(), job.phase == Phase.SUCCEEDED, actual, delta);
        if (runTime > 0) {
            final boolean isKnown = job.end != Event.NO_TIME && job.start() != Event.NO_TIME && job.end >= job.start();
            final long took = job.end - job.start();
            item("runTime", isKnown ? duration(took) : null, isKnown && took <= runTime, actual, delta);
        }
    }

    private static void item(
        final String name, final String value, final boolean isMet,
        final Map<String, String> actual, final Map<String, String> delta) {
        actual.put(name, value == null ? "MISSING" : value);
        if (!isMet) {
            delta.put(name, value == null ? "UNKNOWN" : "UNMET");
        }
    }

    private static long nanos(final String text) {
        long total = 0;
        for (final Matcher part = PART.matcher(text); part.find();) {
            total += Long.parseLong(part.group(1)) * NANOS[java.util.Arrays.asList(UNITS).indexOf(part.group(2))];
        }
        return total;
    }

    private static String duration(final long nanos) {
        final StringBuilder text = new StringBuilder();
        long rest = nanos;
        for (int unit = 0; unit < UNITS.length; unit++) {
            if (rest >= NANOS[unit]) {
                text.append(rest / NANOS[unit]).append(UNITS[unit]);
                rest %= NANOS[unit];
            }
        }
        return nanos == 0 ? "0s" : text.toString();
    }
}
