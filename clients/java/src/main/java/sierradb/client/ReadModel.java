package sierradb.client;

import java.sql.SQLException;
import java.time.Duration;
import java.time.Instant;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;

/**
 * Tables that a {@link Projection} derives from events: a {@link Follower} whose checkpoint is in an SQL database. Any
 * number of processes may run it, and each event takes effect once. Get it from {@link SierraDB#readModel}.
 */
public final class ReadModel implements AutoCloseable {
    /** The code with which {@link #catchUp} fails if a handler keeps failing. The handler's error is the cause. */
    public static final String STUCK = "STUCK";
    /** The code with which {@link #await} fails if an event is still missing. */
    public static final String BEHIND = "BEHIND";
    /** The code of each call once a handler has ended its transaction. The read model needs a rebuild. */
    public static final String INCONSISTENT = "INCONSISTENT";

    private static final long POLL_MAX_MILLIS = 200;

    private final Pool probes;
    private final Consumer<Loop> starter;
    private final Checkpoint checkpoint;
    private final Projection projection;
    private final AtomicReference<String> failure = new AtomicReference<>(); // of the last try in this process
    private volatile Loop loop;

    ReadModel(Pool probes, Consumer<Loop> starter, Checkpoint checkpoint, Projection projection) {
        projection.check(probes.mistakes());
        this.probes = probes;
        this.starter = starter;
        this.checkpoint = checkpoint;
        this.projection = projection;
    }

    /**
     * Starts a thread that applies events until this object or the client is closed. It outlasts outages, and retries
     * an event for which a handler fails. It stops only for what no retry can cure, such as {@code WRONGPOS}.
     */
    public synchronized ReadModel start() {
        if (loop != null && !loop.done().isDone()) {
            throw new IllegalStateException("the read model " + checkpoint.name() + " is already running");
        }
        loop = launch(null);
        return this;
    }

    /** Returns a future that completes when the thread of {@link #start} has stopped, exceptionally after an error. */
    public CompletableFuture<Void> done() {
        if (loop == null) {
            throw new IllegalStateException("the read model " + checkpoint.name() + " was not started");
        }
        return loop.done();
    }

    /** Applies the events that are there, and returns. It gives up after three tries. */
    public void catchUp() throws SQLException, InterruptedException {
        Loop once = launch(backlog(probes.patience()));
        try {
            once.done().get();
        } catch (ExecutionException e) {
            if (e.getCause() instanceof SQLException cause) {
                throw cause;
            }
            if (e.getCause() instanceof Error cause) {
                throw cause;
            }
            throw e.getCause() instanceof RuntimeException cause ? cause : new IllegalStateException(e.getCause());
        } finally {
            once.requestStop();
        }
    }

    /**
     * Returns once the tables have each selected event that was acknowledged before this call, whichever process
     * applies it.
     *
     * @throws SierraException {@link #BEHIND} with the first missing event, if the time runs out
     */
    public void await(Duration timeout) throws SQLException, InterruptedException {
        Deadline deadline = Deadline.after(timeout);
        Backlog backlog = backlog(timeout);
        for (long pause = 2;; pause = Math.min(2 * pause, POLL_MAX_MILLIS)) {
            Optional<Event> missing = backlog.firstAfter(checkpoint.load(), projection::selects);
            if (missing.isEmpty()) {
                return;
            }
            if (deadline.passed()) {
                throw new SierraException(BEHIND, "the read model %s still lacks %s: %s".formatted(checkpoint.name(),
                        ModelRunner.describe(missing.get()),
                        Objects.requireNonNullElse(failure.get(), "check that an instance runs, and read its log")));
            }
            TimeUnit.MILLISECONDS.sleep(pause);
        }
    }

    /** Returns how long ago the time of the first missing event is, or zero. It works while no instance runs. */
    public Duration lag() throws SQLException {
        return backlog(probes.patience()).firstAfter(checkpoint.load(), e -> !e.isErased() && projection.selects(e))
                .map(e -> Duration.ofMillis(Math.max(Duration.between(e.time(), Instant.now()).toMillis(), 1)))
                .orElse(Duration.ZERO);
    }

    /** Stops the thread of {@link #start}, and waits until it has finished its batch. A handler does not wait. */
    @Override
    public void close() {
        Loop running = loop;
        if (running != null) {
            running.requestStop();
            running.awaitEnd();
        }
    }

    private Backlog backlog(Duration patience) {
        return new Backlog(probes, projection.filter(), patience);
    }

    private Loop launch(Backlog goal) {
        ModelRunner runner = new ModelRunner(probes, checkpoint, projection, failure, goal);
        Loop thread = new Loop("sierradb-read-model-" + checkpoint.name(), runner::run, runner::stop);
        starter.accept(thread);
        return thread;
    }
}
