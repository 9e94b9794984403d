import com.fasterxml.jackson.annotation.JsonIgnoreProperties;
import com.fasterxml.jackson.annotation.JsonProperty;
import java.util.Map;

/** What one event says of one job. Fields that the workloads do not use are skipped, and unknown ones rejected. */
@JsonIgnoreProperties({
    "answers", "conditions", "history", "holder", "lease", "max_attempts", "parts", "precision", "root", "slot",
    "snapshot", "stored"})
final class Event {
    static final long NO_TIME = Long.MIN_VALUE;

    @JsonProperty(required = true) public String job;
    public long at = NO_TIME;
    public int attempt;
    public long created = NO_TIME;
    public boolean deleted;
    public long end = NO_TIME;
    public Map<String, String> labels;
    public String message;
    public Map<String, String> metrics;
    public String name;
    public String parent;
    public Phase phase;
    public String reason = "";
    public long revision = -1;
    @JsonProperty("revision_epoch") public long revisionEpoch;
    public String series;
    public long start = NO_TIME;
    public String url;
    public String word = "";
}
