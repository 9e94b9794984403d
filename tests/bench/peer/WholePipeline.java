import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.File;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import org.apache.kafka.common.header.Headers;
import org.apache.kafka.common.header.internals.RecordHeaders;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Produced;
import org.apache.kafka.streams.processor.PunctuationType;
import org.apache.kafka.streams.processor.api.ProcessorContext;
import org.apache.kafka.streams.processor.api.Record;

/**
 * The work of our whole pipeline: raw records in, and deltas and outcomes with the same headers out, each kind in its own
 * topic. The rules are those of `SameWork`, on the wall clock. To its advantage, it relies on the raw records' keys to keep
 * a job in one partition, so it writes no topic between its input and its output.
 */
public final class WholePipeline extends SameWork {
    private static final byte[] VERSION = bytes("1.0");
    private static final byte[] DELTA = bytes("dev.finality.delta.v1");
    private static final byte[] OUTCOME = bytes("dev.finality.outcome.v1");
    private static final byte[] JSON = bytes("application/json");
    private static final byte[] EPOCH = bytes("1");
    private final RawEvents events;
    private byte[] partition;
    private byte[] source;
    private String idPrefix;
    private long index;

    private WholePipeline(final String format, final JsonNode documents) {
        events = new RawEvents(format);
        documents.forEach(document -> contracts.add(Contract.of(document)));
    }

    /** `contracts` is a file with a JSON list. The deltas go to the topic `output` with the suffix "-deltas". */
    static void build(
        final StreamsBuilder builder, final String input, final String output, final String format, final String contracts) {
        final JsonNode documents;
        try {
            documents = new ObjectMapper().readTree(new File(contracts));
        } catch (final IOException fault) {
            throw new UncheckedIOException(fault);
        }
        final String deltas = output + "-deltas";
        addStores(builder);
        builder.stream(input, Consumed.with(Serdes.ByteArray(), Serdes.ByteArray()))
            .process(() -> new WholePipeline(format, documents), "jobs", "marks")
            .to((key, value, record) -> record.headers().lastHeader("ce_type").value() == DELTA ? deltas : output,
                Produced.with(Serdes.ByteArray(), Serdes.ByteArray()));
    }

    @Override
    public void init(final ProcessorContext<byte[], byte[]> context) {
        super.init(context);
        final int number = context.taskId().partition();
        partition = bytes(Integer.toString(number));
        source = bytes("/finality/0123456789abcdef/" + number);
        idPrefix = "0123456789abcdef-" + number + "-";
        context.schedule(Duration.ofMillis(500), PunctuationType.WALL_CLOCK_TIME, now -> tick(now * 1_000_000, now));
    }

    @Override
    public void process(final Record<byte[], byte[]> record) {
        fold(record.timestamp(), record.value(), 0, record.value().length);
        Rounds.saw(1);
    }

    @Override
    Event read(final byte[] lines, final int begin, final int length) throws IOException {
        return events.read(lines, begin, length);
    }

    @Override
    Headers headersOf(final Entry entry, final byte[] key) {
        index++;
        return new RecordHeaders()
            .add("ce_specversion", VERSION)
            .add("ce_id", bytes(idPrefix + index + "-0123456789abcdef"))
            .add("ce_source", source)
            .add("ce_type", entry.outcome == null ? DELTA : OUTCOME)
            .add("content-type", JSON)
            .add("fn-partition", partition)
            .add("fn-index", bytes(Long.toString(index)))
            .add("fn-epoch", EPOCH)
            .add("ce_subject", key);
    }

    private static byte[] bytes(final String text) {
        return text.getBytes(StandardCharsets.US_ASCII);
    }
}
