package example;

import java.nio.charset.StandardCharsets;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import tools.jackson.databind.json.JsonMapper;

/** One record of the outcomes topic. The ID has a hash that covers the whole history up to this entry. */
record Entry(long offset, long index, long epoch, String id, boolean isAtStandby, String kind, String job, String outcome) {
    static Entry of(ConsumerRecord<String, String> record) {
        var index = Long.parseLong(header(record, "fn-index"));
        var epoch = Long.parseLong(header(record, "fn-epoch"));
        var id = header(record, "ce_id");
        var isAtStandby = record.headers().lastHeader("fn-standby") != null;
        if (header(record, "ce_type").equals("dev.finality.mark.v1")) {
            return new Entry(record.offset(), index, epoch, id, isAtStandby, "filler", null, null);
        }
        var value = JsonMapper.shared().readTree(record.value());
        var kind = value.required("kind").asString();
        var outcome = value.required("outcome").asString();
        return new Entry(record.offset(), index, epoch, id, isAtStandby, kind, record.key(), outcome);
    }

    private static String header(ConsumerRecord<?, ?> record, String name) {
        var header = record.headers().lastHeader(name);
        if (header == null) {
            throw new CannotContinue("partition %d, offset %d has no header %s, so no projector has written it"
                    .formatted(record.partition(), record.offset(), name));
        }
        return new String(header.value(), StandardCharsets.UTF_8);
    }
}
