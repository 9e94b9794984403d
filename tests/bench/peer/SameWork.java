import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.ObjectReader;
import com.fasterxml.jackson.databind.ObjectWriter;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import org.apache.kafka.common.header.Header;
import org.apache.kafka.common.header.Headers;
import org.apache.kafka.common.serialization.Deserializer;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.serialization.Serializer;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.processor.api.Processor;
import org.apache.kafka.streams.processor.api.ProcessorContext;
import org.apache.kafka.streams.processor.api.Record;
import org.apache.kafka.streams.state.KeyValueStore;
import org.apache.kafka.streams.state.StoreBuilder;
import org.apache.kafka.streams.state.Stores;

/**
 * The work of our reconciler, as far as Kafka Streams can do it, exactly once. It reads the same input topic, drops
 * duplicates and what follows a gap, and keeps the evidence and description of every job, including finished ones. It
 * selects each job's contract and runs its deadline and settle window. It writes a delta when what is missing changes,
 * an outcome when a job is final, and an amendment when late evidence changes that outcome.
 *
 * It has no log whose order and content can be proven, so it has no hash chain, votes or state digests. To its advantage,
 * it also leaves out what the workloads do not use: other contract fields, families, limits on each field, marks on
 * contradictions, and forgetting. It keeps contracts in memory only.
 */
public class SameWork implements Processor<byte[], byte[], byte[], byte[]> {
    private final ObjectMapper mapper = new ObjectMapper();
    private final ObjectReader reader = mapper.readerFor(Event.class);
    private final ObjectWriter writer = mapper.writerFor(Entry.class);
    private ProcessorContext<byte[], byte[]> context;
    private KeyValueStore<String, Evidence> jobs;
    private KeyValueStore<String, Mark> marks;
    private Timers timers;
    final List<Contract> contracts = new ArrayList<>(List.of(Contract.BUILT_IN));

    static void build(final StreamsBuilder builder, final String input, final String output) {
        addStores(builder);
        Rounds.through(builder, input, output, SameWork::new, "jobs", "marks");
    }

    static void addStores(final StreamsBuilder builder) {
        builder.addStateStore(store("jobs", (topic, one) -> one.toBytes(), (topic, bytes) -> Evidence.of(bytes)));
        builder.addStateStore(store("marks", (topic, one) -> one.toBytes(), (topic, bytes) -> Mark.of(bytes)));
    }

    /** Cached: its changelog gets what changed since the last commit, not every change. */
    private static <T> StoreBuilder<KeyValueStore<String, T>> store(
        final String name, final Serializer<T> write, final Deserializer<T> read) {
        return Stores.keyValueStoreBuilder(
            Stores.inMemoryKeyValueStore(name), Serdes.String(), Serdes.serdeFrom(write, read)).withCachingEnabled();
    }

    @Override
    public void init(final ProcessorContext<byte[], byte[]> context) {
        this.context = context;
        this.jobs = context.getStateStore("jobs");
        this.marks = context.getStateStore("marks");
        this.timers = new Timers(jobs);
    }

    @Override
    public void process(final Record<byte[], byte[]> record) {
        final Headers headers = record.headers();
        final String kind = text(headers, "fn-kind");
        if (kind.equals("event") || kind.equals("pack")) {
            final String steps = text(headers, "fn-steps");
            take(record, steps.isEmpty() ? new String[0] : steps.split(" "));
        } else if (kind.equals("tick")) {
            tick(tree(record).get("at").asLong(), record.timestamp());
        } else if (kind.equals("command") && tree(record).has("document")) {
            contracts.add(Contract.of(tree(record).get("document")));
        }
    }

    final void tick(final long timeNs, final long timestamp) {
        timers.tick(timeNs, key -> fire(key, timestamp));
    }

    Event read(final byte[] lines, final int begin, final int length) throws IOException {
        return reader.readValue(lines, begin, length);
    }

    Headers headersOf(final Entry entry, final byte[] key) {
        return null;
    }

    private JsonNode tree(final Record<byte[], byte[]> record) {
        try {
            return mapper.readTree(record.value());
        } catch (final IOException fault) {
            throw new UncheckedIOException(fault);
        }
    }

    private static String text(final Headers headers, final String name) {
        final Header header = headers.lastHeader(name);
        return header == null ? "" : new String(header.value(), StandardCharsets.ISO_8859_1);
    }

    /** The events of a record, one a line: those that are the next ones of their source partition. */
    private void take(final Record<byte[], byte[]> record, final String[] steps) {
        final Mark.Source source = Mark.Source.of(record.headers().lastHeader("fn-src").value());
        final Mark first = marks.get(source.partition());
        final byte[] lines = record.value();
        Mark known = first;
        Mark at = source.at();
        Mark before = source.before();
        int begin = 0;
        for (int number = 0; number <= steps.length; number++) {
            int end = begin;
            while (end < lines.length && lines[end] != '\n') {
                end++;
            }
            final boolean isGap = before != null && (known == null || before.isAfter(known));
            if (at.isAfter(known) && !isGap) {
                known = at;
                fold(record.timestamp(), lines, begin, end - begin);
            }
            before = at;
            at = number < steps.length ? at.next(steps[number]) : at;
            begin = end + 1;
        }
        if (known != first) {
            marks.put(source.partition(), known);
        }
        Rounds.saw(steps.length + 1);
    }

    final void fold(final long timestamp, final byte[] lines, final int begin, final int length) {
        try {
            final Event event = read(lines, begin, length);
            final Evidence known = jobs.get(event.job);
            final Evidence job = known == null ? open(event) : known;
            final Entry entry = judge(event, job, known == null);
            jobs.put(event.job, job);
            write(entry, timestamp);
        } catch (final IOException fault) {
            final String refusal = "{\"code\":\"BAD_EVENT\",\"kind\":\"rejected\",\"length\":" + length + "}";
            context.forward(new Record<>(null, refusal.getBytes(StandardCharsets.US_ASCII), timestamp));
        }
    }

    private void write(final Entry entry, final long timestamp) {
        if (entry == null) {
            return;
        }
        try {
            final byte[] key = entry.job.getBytes(StandardCharsets.US_ASCII);
            context.forward(new Record<>(key, writer.writeValueAsBytes(entry), timestamp, headersOf(entry, key)));
        } catch (final IOException fault) {
            throw new UncheckedIOException(fault);
        }
    }

    private Evidence open(final Event event) {
        final Evidence job = new Evidence();
        job.contract = contracts.size() - 1;
        while (job.contract > 0 && !contracts.get(job.contract).selects(event)) {
            job.contract--;
        }
        job.deadline = -contracts.get(job.contract).deadline;
        if (job.deadline < 0) {
            timers.start(event.job);
        }
        return job;
    }

    /** Joins an event into a job, and returns the entry that results, or null. */
    private Entry judge(final Event event, final Evidence job, final boolean isFirst) {
        final Contract owed = contracts.get(job.contract);
        final Entry said = job.isFinal ? Entry.outcome("outcome", event.job, job, owed, timers.now) : null;
        final boolean isNewest = job.merge(event);
        if (said != null) {
            return Entry.outcome("amendment", event.job, job, owed, timers.now).unless(said);
        }
        final boolean hasEnded = job.phase != null && job.phase.isEnd();
        if (hasEnded && owed.settle == 0) {
            return conclude(event.job, job);
        }
        if (isNewest) {
            job.settle = hasEnded ? -owed.settle : 0;
            if (hasEnded) {
                timers.start(event.job);
            }
        }
        final Entry delta = Entry.delta(event.job, job, owed, timers.now, isFirst);
        final int before = job.told;
        job.told = delta.signature();
        return isFirst || job.told != before ? delta : null;
    }

    private void fire(final String key, final long timestamp) {
        final Evidence job = jobs.get(key);
        if (!job.isFinal && timers.isDue(job.settle != 0 ? job.settle : job.deadline)) {
            final Entry entry = conclude(key, job);
            jobs.put(key, job);
            write(entry, timestamp);
            Rounds.saw(1);
        }
    }

    private Entry conclude(final String key, final Evidence job) {
        job.isFinal = true;
        job.deadline = 0;
        job.settle = 0;
        return Entry.outcome("outcome", key, job, contracts.get(job.contract), timers.now);
    }
}
