package example;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.time.Duration;
import java.time.Instant;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Properties;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.apache.kafka.clients.consumer.Consumer;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Reads the outcomes at one site, normally the standby, and keeps each of them in a table exactly once. */
public final class OutcomeTable {
    private static final Logger LOG = LoggerFactory.getLogger(OutcomeTable.class);
    private static final Duration GENERATION_CHECK = Duration.ofSeconds(10);

    static void main(String[] arguments) throws IOException, SQLException {
        if (arguments.length < 2 || arguments.length > 3) {
            System.err.println("usage: java -jar outcome-table.jar KAFKA.properties JDBC_URL [NAMESPACE]");
            System.exit(2);
        }
        var namespace = arguments.length == 3 ? arguments[2] : "finality";
        try (var kafka = connect(Path.of(arguments[0])); var db = DriverManager.getConnection(arguments[1])) {
            db.setAutoCommit(false);
            PartitionTable.createTables(db);
            while (true) {
                try {
                    readGeneration(kafka, db, namespace);
                } catch (TimeoutException error) {
                    LOG.warn("Waiting for Kafka, which does not answer: {}", error.getMessage());
                }
            }
        } catch (CannotContinue error) {
            System.err.println(error.getMessage());
            System.exit(1);
        }
    }

    private static Consumer<String, String> connect(Path file) throws IOException {
        var settings = new Properties();
        try (var reader = Files.newBufferedReader(file)) {
            settings.load(reader);
        }
        settings.put("isolation.level", "read_committed");
        settings.put("enable.auto.commit", "false");
        settings.put("auto.offset.reset", "none"); // A reset could skip records without an error.
        settings.put("allow.auto.create.topics", "false");
        return new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
    }

    /** Reads the newest generation of the topic, and returns when the site has a newer one. */
    private static void readGeneration(Consumer<String, String> kafka, Connection db, String namespace)
            throws SQLException {
        var topic = newestTopic(kafka, namespace);
        var tables = new HashMap<TopicPartition, PartitionTable>();
        for (var info : kafka.partitionsFor(topic)) {
            tables.put(new TopicPartition(topic, info.partition()), new PartitionTable(db, info.partition()));
        }
        kafka.assign(tables.keySet());
        var starts = kafka.beginningOffsets(tables.keySet());
        var ends = kafka.endOffsets(tables.keySet());
        var guessed = new HashSet<TopicPartition>();
        tables.forEach((partition, table) -> {
            var offset = table.lastOffset();
            var isRetained = starts.get(partition) <= offset && offset < ends.get(partition);
            kafka.seek(partition, isRetained ? offset : starts.get(partition));
            if (isRetained) {
                guessed.add(partition);
            }
        });
        do {
            var checkAt = Instant.now().plus(GENERATION_CHECK);
            while (Instant.now().isBefore(checkAt)) {
                var records = kafka.poll(Duration.ofSeconds(1));
                for (var partition : records.partitions()) {
                    var entries = records.records(partition).stream().map(Entry::new).toList();
                    if (guessed.remove(partition) && !tables.get(partition).isLast(entries.getFirst())) {
                        kafka.seekToBeginning(List.of(partition)); // The offset belongs to another topic.
                    } else {
                        tables.get(partition).apply(entries);
                    }
                }
                // A guess can also point at a transaction marker, after which no record may come for a long time.
                var passed = guessed.stream().filter(one -> kafka.position(one) > tables.get(one).lastOffset()).toList();
                if (!passed.isEmpty()) {
                    kafka.seekToBeginning(passed);
                    passed.forEach(guessed::remove);
                }
            }
        } while (newestTopic(kafka, namespace).equals(topic));
    }

    private static String newestTopic(Consumer<?, ?> kafka, String namespace) {
        var pattern = Pattern.compile(Pattern.quote(namespace + ".outcomes") + "(?:\\.g([0-9]{1,9}))?");
        return kafka.listTopics().keySet().stream()
                .map(pattern::matcher)
                .filter(Matcher::matches)
                .max(Comparator.comparingInt(match -> match.group(1) == null ? 1 : Integer.parseInt(match.group(1))))
                .map(Matcher::group)
                .orElseThrow(() -> new CannotContinue(
                        "Kafka shows no topic %s.outcomes; check the namespace and the READ permission".formatted(namespace)));
    }
}
