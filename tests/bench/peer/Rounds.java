import com.sun.management.OperatingSystemMXBean;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.lang.management.ManagementFactory;
import java.util.Properties;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Produced;
import org.apache.kafka.streams.processor.api.ProcessorSupplier;

/**
 * Runs one of the applications in this folder again and again, so that its code is compiled when it counts. For each
 * line "INPUT OUTPUT EVENTS" it reads a topic from its beginning as a new application with empty stores, and says
 * "spent CPU WALL SINCE-START COMPILING": nanoseconds from the moment at which it was ready until all was written and
 * committed, the CPU time until then since the JVM began, and the compiler's time in this round. CPU time is that of this
 * whole process. `WholePipeline` takes two more words, which are the records' format and the file of contracts.
 *
 * Arguments: brokers, application, state folder.
 */
public final class Rounds {
    private static final long TIMEOUT_S = 120;
    private static final OperatingSystemMXBean SYSTEM =
        (OperatingSystemMXBean) ManagementFactory.getOperatingSystemMXBean();
    private static final AtomicLong LEFT = new AtomicLong();
    private static CountDownLatch done;

    private Rounds() { }

    /** So many more events were folded, or timers concluded a job. */
    static void saw(final int events) {
        if (LEFT.addAndGet(-events) == 0) {
            done.countDown();
        }
    }

    static void through(
        final StreamsBuilder builder, final String input, final String output,
        final ProcessorSupplier<byte[], byte[], byte[], byte[]> fold, final String... stores) {
        builder.stream(input, Consumed.with(Serdes.ByteArray(), Serdes.ByteArray()))
            .process(fold, stores)
            .to(output, Produced.with(Serdes.ByteArray(), Serdes.ByteArray()));
    }

    private static Properties options(final String servers, final String name, final String folder) {
        final Properties options = new Properties();
        options.put(StreamsConfig.BOOTSTRAP_SERVERS_CONFIG, servers);
        options.put(StreamsConfig.APPLICATION_ID_CONFIG, name);
        options.put(StreamsConfig.STATE_DIR_CONFIG, folder);
        options.put(StreamsConfig.PROCESSING_GUARANTEE_CONFIG, StreamsConfig.EXACTLY_ONCE_V2);
        options.put(StreamsConfig.NUM_STREAM_THREADS_CONFIG, 1);
        options.put(StreamsConfig.REPLICATION_FACTOR_CONFIG, 1);
        options.put(StreamsConfig.consumerPrefix("auto.offset.reset"), "earliest");
        options.put(StreamsConfig.producerPrefix("compression.type"), "lz4");
        return options;
    }

    private static String fold(final Properties options, final String application, final String[] words)
        throws InterruptedException {
        final StreamsBuilder builder = new StreamsBuilder();
        if (application.equals("SameWork")) {
            SameWork.build(builder, words[0], words[1]);
        } else if (application.equals("WholePipeline")) {
            WholePipeline.build(builder, words[0], words[1], words[3], words[4]);
        } else {
            MinimalFold.build(builder, words[0], words[1]);
        }
        LEFT.set(Long.parseLong(words[2]));
        done = new CountDownLatch(1);
        final long[] began = new long[3];
        final KafkaStreams streams = new KafkaStreams(builder.build(), options);
        streams.setStateListener((now, before) -> {
            if (now == KafkaStreams.State.RUNNING && began[1] == 0) {
                began[0] = SYSTEM.getProcessCpuTime();
                began[1] = System.nanoTime();
                began[2] = compilingNs();
            } else if (now == KafkaStreams.State.ERROR) {
                Runtime.getRuntime().halt(1);
            }
        });
        streams.start();
        if (!done.await(TIMEOUT_S, TimeUnit.SECONDS)) {
            throw new IllegalStateException(LEFT + " events did not come");
        }
        streams.close(); // commits what was processed
        final long sinceStart = SYSTEM.getProcessCpuTime();
        return "spent %d %d %d %d".formatted(
            sinceStart - began[0], System.nanoTime() - began[1], sinceStart, compilingNs() - began[2]);
    }

    private static long compilingNs() {
        return ManagementFactory.getCompilationMXBean().getTotalCompilationTime() * 1_000_000;
    }

    public static void main(final String[] words) throws Exception {
        final BufferedReader lines = new BufferedReader(new InputStreamReader(System.in));
        int round = 0;
        for (String line = lines.readLine(); line != null; line = lines.readLine()) {
            round++;
            final Properties options = options(words[0], words[1] + "-" + round, words[2]);
            System.out.println(fold(options, words[1], line.split(" ")));
        }
        System.exit(0);
    }
}
