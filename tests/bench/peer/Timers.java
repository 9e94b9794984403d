import java.util.LinkedHashSet;
import java.util.PriorityQueue;
import java.util.Set;
import java.util.function.Consumer;
import org.apache.kafka.streams.state.KeyValueStore;

/**
 * Deadlines and settle windows, on the time of the input log's ticks. A duration starts at the next tick. The due time
 * is saved with the job, so that the queue could be rebuilt from the store.
 */
final class Timers {
    private record Due(long time, String job) implements Comparable<Due> {
        @Override
        public int compareTo(final Due other) {
            return time != other.time ? Long.compare(time, other.time) : job.compareTo(other.job);
        }
    }

    long now;
    private final KeyValueStore<String, Evidence> jobs;
    private final Set<String> waiting = new LinkedHashSet<>();
    private final PriorityQueue<Due> queue = new PriorityQueue<>();

    Timers(final KeyValueStore<String, Evidence> jobs) {
        this.jobs = jobs;
    }

    /** A timer of this job is negative: it holds a duration that starts at the next tick. */
    void start(final String job) {
        waiting.add(job);
    }

    /** Advances the time, and gives each job that may have a due timer to `fire`. */
    void tick(final long time, final Consumer<String> fire) {
        if (time <= now) {
            return;
        }
        now = time;
        for (final String key : waiting) {
            final Evidence job = jobs.get(key);
            job.deadline = started(key, job.deadline);
            job.settle = started(key, job.settle);
            jobs.put(key, job);
        }
        waiting.clear();
        while (!queue.isEmpty() && queue.peek().time <= now) {
            fire.accept(queue.poll().job);
        }
    }

    boolean isDue(final long timer) {
        return timer > 0 && timer <= now;
    }

    private long started(final String key, final long timer) {
        if (timer >= 0) {
            return timer;
        }
        queue.add(new Due(now - timer, key));
        return now - timer;
    }
}
