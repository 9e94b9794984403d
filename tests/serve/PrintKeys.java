import java.util.Properties;
import java.util.regex.Pattern;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;

/** A Kafka Streams application that prints each record's key. Its arguments are the servers, group and pattern. */
void main(String[] arguments) {
    var settings = new Properties();
    settings.put("bootstrap.servers", arguments[0]);
    settings.put("application.id", arguments[1]);
    settings.put("isolation.level", "read_committed");
    settings.put("commit.interval.ms", "200");
    settings.put("state.dir", "streams-state");
    var builder = new StreamsBuilder();
    builder.stream(Pattern.compile(arguments[2]), Consumed.with(Serdes.String(), Serdes.String()))
            .foreach((key, value) -> IO.println("key " + key));
    new KafkaStreams(builder.build(), settings).start();
}
