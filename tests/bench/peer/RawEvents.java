import com.fasterxml.jackson.databind.DeserializationFeature;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.ObjectReader;
import java.io.IOException;
import java.time.Instant;
import java.time.OffsetDateTime;
import java.util.List;
import java.util.Map;

/** Maps the raw records of the workloads to events. It binds only the members that they use, and validates nothing. */
final class RawEvents {
    record Canonical(
        String job, String name, String series, String url, Map<String, String> labels, int attempt, String at,
        String start, Phase phase, String message, Map<String, String> metrics) { }

    record Lineage(String eventType, String eventTime, Job job, Run run, List<Dataset> outputs) { }

    record Job(String namespace, String name) { }

    record Run(String runId, RunFacets facets) { }

    record RunFacets(ErrorFacet errorMessage) { }

    record ErrorFacet(String message) { }

    record Dataset(OutputFacets outputFacets) { }

    record OutputFacets(Statistics outputStatistics) { }

    record Statistics(long rowCount) { }

    private static final Map<String, Phase> PHASES =
        Map.of("START", Phase.RUNNING, "COMPLETE", Phase.SUCCEEDED, "FAIL", Phase.FAILED);
    private final ObjectReader reader;

    RawEvents(final String source) {
        reader = new ObjectMapper()
            .disable(DeserializationFeature.FAIL_ON_UNKNOWN_PROPERTIES)
            .readerFor(source.equals("openlineage") ? Lineage.class : Canonical.class);
    }

    Event read(final byte[] bytes, final int begin, final int length) throws IOException {
        final Object raw = reader.readValue(bytes, begin, length);
        return raw instanceof Lineage lineage ? of(lineage) : of((Canonical) raw);
    }

    private static Event of(final Canonical raw) {
        final Event event = new Event();
        event.job = raw.job;
        event.name = raw.name;
        event.series = raw.series;
        event.url = raw.url;
        event.labels = raw.labels;
        event.attempt = raw.attempt;
        event.at = nanos(raw.at);
        event.start = nanos(raw.start);
        event.phase = raw.phase;
        event.message = raw.message;
        event.metrics = raw.metrics;
        return event;
    }

    private static Event of(final Lineage raw) {
        final Event event = new Event();
        event.job = "default/openlineage/" + raw.job.namespace + "/run/" + raw.run.runId;
        event.name = raw.job.name;
        event.series = raw.job.namespace + "/" + raw.job.name;
        event.at = nanos(raw.eventTime);
        event.phase = PHASES.get(raw.eventType);
        event.word = raw.eventType;
        event.start = event.phase == Phase.RUNNING ? event.at : Event.NO_TIME;
        if (raw.run.facets != null && raw.run.facets.errorMessage != null) {
            event.message = raw.run.facets.errorMessage.message;
        }
        for (final Dataset output : raw.outputs) {
            if (output.outputFacets != null) {
                event.metrics = Map.of("rows_out", Long.toString(output.outputFacets.outputStatistics.rowCount));
            }
        }
        return event;
    }

    private static long nanos(final String text) {
        if (text == null) {
            return Event.NO_TIME;
        }
        final Instant time = OffsetDateTime.parse(text).toInstant();
        return time.getEpochSecond() * 1_000_000_000L + time.getNano();
    }
}
