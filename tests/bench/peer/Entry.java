import com.fasterxml.jackson.annotation.JsonFormat;
import com.fasterxml.jackson.annotation.JsonInclude;
import com.fasterxml.jackson.annotation.JsonProperty;
import com.fasterxml.jackson.annotation.JsonPropertyOrder;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Objects;

/** What is written of a job, with the fields that our certified log has: a delta, an outcome or an amendment. */
@JsonPropertyOrder(alphabetic = true)
@JsonInclude(JsonInclude.Include.NON_NULL)
final class Entry {
    public final Map<String, String> actual = new LinkedHashMap<>(4);
    public Integer attempts;
    @JsonProperty("class") public String about;
    public String[] contract;
    @JsonFormat(shape = JsonFormat.Shape.STRING) public Long created;
    public final Map<String, String> delta = new LinkedHashMap<>(4);
    @JsonFormat(shape = JsonFormat.Shape.STRING) public Long end;
    public Map<String, String> expected;
    public String job;
    public String kind;
    public Map<String, String> labels;
    public String message;
    public Map<String, String> metrics;
    public String name;
    public String outcome;
    public String parent;
    public Phase phase;
    public String reason;
    public String series;
    @JsonFormat(shape = JsonFormat.Shape.STRING) public Long start;
    @JsonFormat(shape = JsonFormat.Shape.STRING) public Long time;
    public String url;
    public String word;
    private int described;

    private Entry(final String kind, final String job, final Evidence evidence, final Contract owed, final long now) {
        this.kind = kind;
        this.job = job;
        phase = evidence.phase;
        contract = owed.id;
        expected = owed.expected;
        owed.judge(evidence, actual, delta);
        attempts = evidence.attempts() == 0 ? null : evidence.attempts();
        created = time(evidence.created);
        start = time(evidence.start());
        time = now;
        name = evidence.description.name;
        series = evidence.description.series;
        message = evidence.description.message;
    }

    /** Only the first delta of a job has its whole description. */
    static Entry delta(
        final String job, final Evidence evidence, final Contract owed, final long now, final boolean isFirst) {
        final Entry made = new Entry("delta", job, evidence, owed, now);
        made.about = evidence.phase != null && evidence.phase.isEnd() ? "due" : "pending";
        return isFirst ? made.with(evidence.description) : made;
    }

    static Entry outcome(
        final String kind, final String job, final Evidence evidence, final Contract owed, final long now) {
        final Entry made = new Entry(kind, job, evidence, owed, now).with(evidence.description);
        made.described = evidence.description.size();
        made.end = time(evidence.end);
        made.reason = evidence.reason.isEmpty() ? null : evidence.reason;
        made.word = evidence.word.isEmpty() ? null : evidence.word;
        if (evidence.phase == null || !evidence.phase.isEnd()) {
            made.outcome = "EXPIRED";
        } else if (evidence.phase == Phase.CANCELLED) {
            made.outcome = "CANCELLED";
        } else {
            made.outcome = made.delta.isEmpty() ? "SATISFIED" : made.delta.containsValue("UNMET") ? "VIOLATED" : "UNPROVEN";
        }
        return made;
    }

    private Entry with(final Description description) {
        labels = description.labels.isEmpty() ? null : description.labels;
        metrics = description.metrics.isEmpty() ? null : description.metrics;
        parent = description.parent;
        url = description.url;
        return this;
    }

    /** A delta is written only if this differs from the job's previous delta. */
    int signature() {
        return (31 * about.hashCode() + (phase == null ? -1 : phase.ordinal())) * 31 + delta.hashCode();
    }

    /** An amendment of what was said; null when that stands. */
    Entry unless(final Entry said) {
        final boolean isVerdict = phase != said.phase || !delta.equals(said.delta) || !Objects.equals(reason, said.reason);
        about = isVerdict ? "outcome" : "evidence";
        final boolean isEvidence = !Objects.equals(attempts, said.attempts) || !Objects.equals(word, said.word)
            || !Objects.equals(created, said.created) || !Objects.equals(end, said.end)
            || !Objects.equals(start, said.start) || described > said.described;
        return isVerdict || isEvidence ? this : null;
    }

    private static Long time(final long at) {
        return at == Event.NO_TIME ? null : at;
    }
}
