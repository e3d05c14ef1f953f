package sierradb.client;

import java.sql.SQLException;
import java.time.Duration;
import java.time.Instant;
import java.util.Objects;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import java.util.function.Predicate;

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
    /** The code with which {@link #catchUp} fails if the table of checkpoints is missing, or was dropped meanwhile. */
    public static final String NOCHECKPOINT = "NOCHECKPOINT";

    /**
     * The statement with which a migration creates the table of checkpoints, which all read models share.
     *
     * <p>If the table was dropped, create it and insert the name and the position of each model in the same
     * transaction. Each running instance logs its last position in the error NOCHECKPOINT, so take the furthest one. A
     * model without a position needs a rebuild.
     */
    public static final String CHECKPOINT_TABLE_SQL =
            "CREATE TABLE IF NOT EXISTS sierradb_checkpoints (name VARCHAR(64) PRIMARY KEY, position TEXT NOT NULL)";

    private static final String STARVED = "gets no connection from its pool; if requests hold all connections while "
            + "they call await, give the model a small pool of its own";
    // A wait may take so long beyond its timeout, and with a timeout of zero.
    private static final Duration LAST_LOOK = Duration.ofMillis(250);
    private static final Duration ONLY_LOOK = Duration.ofSeconds(1);
    // In another thread, a query neither joins the caller's transaction nor holds the caller beyond its timeout.
    private static final ExecutorService PROBING = SqlPool.THREADS;

    private final Pool probes;
    private final Consumer<Loop> starter;
    private final Checkpoint checkpoint;
    private final Projection projection;
    private final FilterChange filter;
    private final AtomicReference<String> failure = new AtomicReference<>(); // of the last try in this process
    private final AtomicReference<CompletableFuture<Backlog>> latestProbe =
            new AtomicReference<>(CompletableFuture.completedFuture(null));
    private final Commits commits = new Commits();
    private volatile Loop loop;

    ReadModel(Pool probes, Consumer<Loop> starter, Checkpoint checkpoint, Projection projection) {
        projection.check(probes.mistakes());
        this.probes = probes;
        this.starter = starter;
        this.checkpoint = checkpoint;
        this.projection = projection;
        filter = new FilterChange(checkpoint.name(), projection);
    }

    /**
     * Starts a thread that applies events until this object or the client is closed. It outlasts outages, and retries
     * an event for which a handler fails. It stops only for what no retry can cure, such as {@code WRONGPOS} or
     * an {@link IncompleteHistoryException}.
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
        Loop once = launch(backlog(projection::selects, probes.patience()).readEnds());
        try {
            once.done().get();
        } catch (ExecutionException e) {
            throw rethrow(e.getCause());
        } finally {
            once.requestStop();
        }
    }

    /**
     * Returns once the tables have each selected event that was acknowledged before this call, whichever process
     * applies it. Both this call and the model need connections, so if the caller holds one, as in a transaction, give
     * the model a pool of its own.
     *
     * <p>A process that does not run the model learns of the model's failure from SierraDB, if it logs in as the same
     * user, and waits for at least half a second.
     *
     * <p>Inside an SQL transaction, use the isolation level READ COMMITTED. At a higher level, the transaction may keep
     * seeing the tables as they were before the wait. The call may exceed its timeout by 0.25 seconds for a last look
     * at the checkpoint, or by 1 second if the timeout is 0.
     *
     * @throws SierraException {@link #BEHIND} with the first missing event and the model's failure, if time runs out
     * @throws IncompleteHistoryException if events that the tables lack are trimmed
     */
    public void await(Duration timeout) throws SQLException, InterruptedException {
        awaitEvents(null, timeout);
    }

    /**
     * Works like {@link #await(Duration)} for the events of one stream's partition, and asks only the bucket of that.
     * If the stream does not exist, as with a wrong partition key, it waits for all events.
     */
    public void await(StreamId stream, Duration timeout) throws SQLException, InterruptedException {
        awaitEvents(Objects.requireNonNull(stream, "stream"), timeout);
    }

    private void awaitEvents(StreamId stream, Duration timeout) throws SQLException, InterruptedException {
        long left = Deadline.after(timeout).nanosLeft();
        Duration limit = left > 0 ? LAST_LOOK.plusNanos(left) : ONLY_LOOK;
        Backlog backlog = backlog(projection::selects, limit.plus(ONLY_LOOK)); // so that BEHIND comes first
        ModelWait wait = new ModelWait(checkpoint, filter, latestProbe, commits, backlog, stream, timeout,
                () -> failure.get() == null ? new ModelReports(probes).reported(checkpoint.name()) : Optional.empty());
        try {
            if (!result(PROBING.submit(wait), Deadline.after(limit))) {
                throw behind(wait);
            }
        } catch (TimeoutException e) {
            throw behind(wait);
        } catch (ExecutionException e) {
            throw rethrow(e.getCause());
        } finally {
            wait.abandon();
        }
    }

    /** A pool that gives no connection is no reason to fail early, because its database may only be restarting. */
    private boolean result(Future<Boolean> wait, Deadline limit)
            throws ExecutionException, InterruptedException, TimeoutException {
        while (true) {
            try {
                return wait.get(Math.min(limit.nanosLeft(), ONLY_LOOK.toNanos()), TimeUnit.NANOSECONDS);
            } catch (TimeoutException e) {
                if (checkpoint.pool().isStarved()) {
                    probes.mistakes().warn("the read model " + checkpoint.name() + " " + STARVED);
                }
                if (limit.passed()) {
                    throw e;
                }
            }
        }
    }

    private SierraException behind(ModelWait wait) {
        String cause = Objects.requireNonNullElse(failure.get(),
                wait.reported().orElse("check that an instance runs, and read its log"));
        String state = wait.missing().map(e -> "still lacks " + ModelRunner.describe(e) + ": " + cause)
                .orElse("may lack events: SierraDB or its database has not answered in time");
        return new SierraException(BEHIND, "the read model " + checkpoint.name() + " " + state
                + (checkpoint.pool().isStarved() ? ". It " + STARVED : ""));
    }

    /**
     * Returns how long ago the time of the first missing event is, or zero. It works while no instance runs.
     *
     * <p>It goes by the events' timestamps, so imported events with old ones give a very high result, and erased events
     * don't count.
     *
     * @throws IncompleteHistoryException if events that the tables lack are trimmed
     */
    public Duration lag() throws SQLException {
        Backlog backlog = backlog(e -> !e.isErased() && projection.selects(e), probes.patience()).readEnds();
        while (true) {
            String stored = position();
            try {
                Position at = filter.check(stored, backlog).position();
                Optional<Event> missing = backlog.search(at);
                if (missing.isEmpty()) {
                    return Duration.ZERO;
                }
                backlog.checkNextPage(at);
                return Duration.ofMillis(Math.max(Duration.between(missing.get().time(), Instant.now()).toMillis(), 1));
            } catch (IncompleteHistoryException e) {
                if (position().equals(stored)) { // or else the model may have applied the events before their trim
                    throw e;
                }
            }
        }
    }

    /**
     * Moves the checkpoint past the transaction that has an event, so that the tables lack all of that transaction. It
     * is for a model that is {@link #STUCK} there: running instances go on within seconds. A rebuild meets the event
     * again, so still correct the handler.
     *
     * @throws SierraException {@code INVALIDARG} unless the model stands directly before that transaction, or if that
     *     has the notice of {@code forget}; {@code NOTFOUND} if there is no such event. Nothing changes then.
     */
    public void skip(UUID eventId) throws SQLException, InterruptedException {
        Objects.requireNonNull(eventId, "eventId");
        try {
            PROBING.submit(() -> new Skip(probes, checkpoint, projection, filter).run(eventId)).get();
        } catch (ExecutionException e) {
            throw rethrow(e.getCause());
        }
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

    private String position() throws SQLException {
        Future<String> position = PROBING.submit(checkpoint::position);
        try {
            return position.get();
        } catch (ExecutionException e) {
            throw rethrow(e.getCause());
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new SQLException("interrupted while loading the checkpoint", e);
        }
    }

    /** Throws the error of another thread, or returns it to be thrown. */
    private static RuntimeException rethrow(Throwable error) throws SQLException {
        if (error instanceof SQLException e) {
            throw e;
        }
        if (error instanceof Error e) {
            throw e;
        }
        return error instanceof RuntimeException e ? e : new IllegalStateException(error);
    }

    private Backlog backlog(Predicate<Event> counts, Duration patience) {
        return new Backlog(probes, projection.filter(), counts, projection.refusesTrimmed(), patience);
    }

    private Loop launch(Backlog goal) {
        projection.checkName(checkpoint.name(), probes.mistakes());
        ModelRunner runner = new ModelRunner(probes, checkpoint, projection, filter, failure, commits, goal);
        Loop thread = new Loop("sierradb-read-model-" + checkpoint.name(), probes.errorLog(), runner::run,
                runner::stop);
        starter.accept(thread);
        return thread;
    }
}
