package example;

import java.nio.charset.StandardCharsets;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** One record of the outcomes topic. Its ID has a hash that covers the whole history up to this entry. */
record Entry(ConsumerRecord<String, String> record) {
    long index() {
        return Long.parseLong(header("fn-index"));
    }

    long epoch() {
        return Long.parseLong(header("fn-epoch"));
    }

    String id() {
        return header("ce_id");
    }

    /** Identifies the installation and the partition. */
    String source() {
        return header("ce_source");
    }

    boolean isAtStandby() {
        return has("fn-standby");
    }

    boolean isFiller() {
        return header("ce_type").equals("dev.finality.mark.v1");
    }

    /** Whether this is the filler of a takeover that has withdrawn the entry with this index. */
    boolean withdraws(long index) {
        return has("fn-continues-after") && Long.parseLong(header("fn-continues-after")) < index;
    }

    JsonNode value() {
        return JsonMapper.shared().readTree(record.value());
    }

    private boolean has(String name) {
        return record.headers().lastHeader(name) != null;
    }

    private String header(String name) {
        if (!has(name)) {
            throw new CannotContinue("partition %d, offset %d has no header %s, so no projector has written it"
                    .formatted(record.partition(), record.offset(), name));
        }
        return new String(record.headers().lastHeader(name).value(), StandardCharsets.UTF_8);
    }
}
