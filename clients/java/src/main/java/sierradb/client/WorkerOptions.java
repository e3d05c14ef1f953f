package sierradb.client;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.errorprone.annotations.CheckReturnValue;
import java.time.Duration;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Predicate;

/** The settings of a {@link Worker}. */
@CheckReturnValue
public final class WorkerOptions {
    private static final List<Long> DELAYS_MILLIS = List.of(1000L, 10_000L, 100_000L, 600_000L);
    private static final int DOUBLINGS_MAX = 6;
    private static final int CONCURRENCY_MAX = 1000;
    private static final int NAME_BYTES_MAX = 128;
    private static final AtomicInteger WORKERS = new AtomicInteger();

    private String name;
    private String idsOf;
    private int concurrency = 1;
    private int count = ReadAhead.READ_MAX;
    private Duration delay;
    private Duration maxLease = Duration.ofMinutes(10);
    private Duration renewal = Duration.ofSeconds(1);
    private Predicate<Duration> slow = waited -> waited.compareTo(Duration.ofSeconds(1)) >= 0;

    private WorkerOptions() {
    }

    /** Returns the default settings. */
    public static WorkerOptions defaults() {
        return new WorkerOptions();
    }

    /** Sets the name that {@link GroupState#consumers()} shows. By default it has $HOSTNAME and the process id. */
    public WorkerOptions name(String consumer) {
        if (consumer.isEmpty() || consumer.getBytes(UTF_8).length > NAME_BYTES_MAX) {
            throw new IllegalArgumentException("name \"" + consumer + "\": expected 1 to 128 bytes of UTF-8");
        }
        WorkerOptions o = copy();
        o.name = consumer;
        return o;
    }

    /**
     * Sets how many jobs run at once, each in a thread: from 1, which is the default, to 1,000. The jobs of one stream
     * still run one after another. Above 1, the handler must be thread-safe, and the servers need 0.12.0. A job that
     * may have crashed a worker runs alone.
     */
    public WorkerOptions concurrency(int jobs) {
        if (jobs < 1 || jobs > CONCURRENCY_MAX) {
            throw new IllegalArgumentException("concurrency must be from 1 to 1,000, got " + jobs);
        }
        WorkerOptions o = copy();
        o.concurrency = jobs;
        return o;
    }

    /**
     * Sets the most events that one read leases; by default and at most 1,000. Within that limit, the worker takes what
     * its free threads can begin, and what its handlers do in a tenth of a second. It returns the events that have
     * waited for a second.
     */
    public WorkerOptions count(int events) {
        if (events < 1) {
            throw new IllegalArgumentException("count must be at least 1, got " + events);
        }
        WorkerOptions o = copy();
        o.count = events;
        return o;
    }

    /**
     * Sets the delay after an event's first failure. It doubles with each try, up to 64 times as long. By default the
     * delays are 1, 10, 100 and then 600 seconds.
     */
    public WorkerOptions delay(Duration first) {
        if (first.isNegative()) {
            throw new IllegalArgumentException("delay is negative: " + first);
        }
        WorkerOptions o = copy();
        o.delay = first;
        return o;
    }

    /**
     * Sets how long the worker renews its leases while the handler is busy with one event; 10 minutes by default. After
     * that, it lets the lease expire.
     */
    public WorkerOptions maxLease(Duration time) {
        if (time.isNegative() || time.isZero()) {
            throw new IllegalArgumentException("maxLease must be positive, got " + time);
        }
        WorkerOptions o = copy();
        o.maxLease = time;
        return o;
    }

    /**
     * Names the group that this one replaces. {@link Once} derives its ids from that name, and so knows what the
     * workers of that group have done.
     */
    public WorkerOptions idsOf(String group) {
        if (group.isEmpty()) {
            throw new IllegalArgumentException("idsOf must be the name of a group");
        }
        WorkerOptions o = copy();
        o.idsOf = group;
        return o;
    }

    String idsOfOr(String ownGroup) {
        return Objects.requireNonNullElse(idsOf, ownGroup);
    }

    void check(Mistakes mistakes, Strictness strictness) {
        Mistakes.checkLease("maxLease", maxLease, strictness);
        if (delay != null && delay.compareTo(Duration.ofHours(1)) > 0) {
            mistakes.warn("delay is more than an hour, and doubles with each try; it is " + delay);
        }
    }

    /** Sets the longest time between two renewals. */
    WorkerOptions renewal(Duration time) {
        WorkerOptions o = copy();
        o.renewal = time;
        return o;
    }

    Duration renewal() {
        return renewal;
    }

    /** Sets the test of whether a job has waited for so long that it goes back. */
    WorkerOptions slowIf(Predicate<Duration> test) {
        WorkerOptions o = copy();
        o.slow = test;
        return o;
    }

    boolean isSlow(Duration waited) {
        return slow.test(waited);
    }

    int concurrency() {
        return concurrency;
    }

    int count() {
        return count;
    }

    Duration maxLease() {
        return maxLease;
    }

    String consumerName() {
        if (name != null) {
            return name;
        }
        // InetAddress.getLocalHost would wait for a name server.
        String host = Objects.requireNonNullElse(System.getenv("HOSTNAME"), "java");
        return String.format(Locale.ROOT, "%.100s-%d-%d", host, ProcessHandle.current().pid(),
                WORKERS.incrementAndGet());
    }

    long delayMillis(int tries) {
        if (delay == null) {
            return DELAYS_MILLIS.get(Math.min(tries, DELAYS_MILLIS.size()) - 1);
        }
        return backoffMillis(delay, tries);
    }

    static long backoffMillis(Duration delay, int tries) {
        long first = Math.min(TimeUnit.MILLISECONDS.convert(delay), Integer.MAX_VALUE);
        return Math.min(first << Math.min(tries - 1, DOUBLINGS_MAX), Integer.MAX_VALUE);
    }

    private WorkerOptions copy() {
        WorkerOptions o = new WorkerOptions();
        o.name = name;
        o.idsOf = idsOf;
        o.concurrency = concurrency;
        o.count = count;
        o.delay = delay;
        o.maxLease = maxLease;
        o.renewal = renewal;
        o.slow = slow;
        return o;
    }
}
