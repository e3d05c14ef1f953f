package sierradb.client;

import java.lang.System.Logger.Level;
import java.sql.Connection;
import java.sql.SQLException;
import java.sql.SQLTransientConnectionException;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Supplier;
import javax.sql.DataSource;

/**
 * The connection pool of a read model. After a failover, the pool may hang while it tests its dead connections one by
 * one, or lend them untested. So if it is slow, further threads ask it, and the first connection that answers is used.
 */
final class SqlPool {
    static final ExecutorService THREADS = Executors.newCachedThreadPool(task -> {
        Thread thread = new Thread(task, "sierradb-read-model-probe");
        thread.setDaemon(true);
        return thread;
    });

    // How long a session goes on before it is checked.
    private static final Duration SILENCE = Duration.ofSeconds(10);
    private static final Duration STARVED_AFTER = Duration.ofMillis(500);
    private static final int FURTHER_REQUESTS_MAX = 16;
    private static final int REQUESTS_PER_SILENCE = 5;
    private static final int TEST_SECONDS = 3;
    private static final int TESTS_MAX = 32; // a pool may lend the same dead connection again and again
    // After a silence, the other connections of the pool are probably dead, too.
    private static final Duration TESTS_FOR = Duration.ofMinutes(1);

    private final DataSource database;
    private final String model;
    private final Supplier<CompletableFuture<Void>> timers;
    private final Semaphore furtherRequests = new Semaphore(FURTHER_REQUESTS_MAX);
    private final AtomicInteger borrowers = new AtomicInteger();
    private volatile Deadline starvedFrom = Deadline.after(STARVED_AFTER);
    private volatile Deadline testsUntil = Deadline.after(Duration.ZERO);

    SqlPool(DataSource database, String model) {
        this(database, model, () -> new CompletableFuture<Void>().orTimeout(SILENCE.toNanos(), TimeUnit.NANOSECONDS));
    }

    SqlPool(DataSource database, String model, Supplier<CompletableFuture<Void>> timers) {
        this.database = database;
        this.model = model;
        this.timers = timers;
    }

    /** Returns a future that fails when a session is to be checked. */
    CompletableFuture<Void> startTimer() {
        return timers.get();
    }

    /** Returns a session in which each statement commits. */
    SqlSession borrow() throws SQLException {
        return SqlSession.of(connection(!testsUntil.passed()), this);
    }

    /** Works like {@link #borrow} with a connection that has just answered. */
    SqlSession borrowTested() throws SQLException {
        return SqlSession.of(connection(true), this);
    }

    /** Returns whether the model has been waiting for a connection for a while, and has got none. */
    boolean isStarved() {
        return borrowers.get() > 0 && starvedFrom.passed();
    }

    void noteSilence() {
        testsUntil = Deadline.after(TESTS_FOR);
        SierraDB.LOG.log(Level.WARNING, "the read model " + model + " drops a connection to its database that has "
                + "fallen silent, as after a failover, and takes another");
    }

    private Connection connection(boolean isTested) throws SQLException {
        if (borrowers.getAndIncrement() == 0) {
            starvedFrom = Deadline.after(STARVED_AFTER);
        }
        CompletableFuture<Connection> first = new CompletableFuture<>();
        try {
            THREADS.execute(() -> request(first, isTested));
            Connection connection = await(first);
            starvedFrom = Deadline.after(STARVED_AFTER);
            return connection;
        } catch (ExecutionException e) {
            throw e.getCause() instanceof SQLException refusal ? refusal : new SQLException(e.getCause());
        } catch (InterruptedException e) {
            if (!first.cancel(false) && !first.isCompletedExceptionally()) {
                first.join().close();
            }
            Thread.currentThread().interrupt();
            throw new SQLException("interrupted while waiting for a connection", e);
        } finally {
            borrowers.decrementAndGet();
        }
    }

    private Connection await(CompletableFuture<Connection> first) throws ExecutionException, InterruptedException {
        while (true) {
            try {
                return first.get(SILENCE.toNanos() / REQUESTS_PER_SILENCE, TimeUnit.NANOSECONDS);
            } catch (TimeoutException slow) {
                if (furtherRequests.tryAcquire()) {
                    CompletableFuture.runAsync(() -> request(first, true), THREADS).thenRun(furtherRequests::release);
                }
            }
        }
    }

    /** Asks the pool until some thread has got a connection, or an error. */
    private void request(CompletableFuture<Connection> first, boolean isTested) {
        try {
            for (int tests = 0; !first.isDone(); tests++) {
                if (tests == TESTS_MAX) {
                    throw new SQLTransientConnectionException("the pool lends only dead connections");
                }
                Connection connection = database.getConnection();
                if (isTested && !connection.isValid(TEST_SECONDS)) {
                    discard(connection);
                } else if (!first.complete(connection)) {
                    connection.close();
                }
            }
        } catch (SQLException | RuntimeException | Error e) {
            first.completeExceptionally(e);
        }
    }

    private static void discard(Connection dead) {
        try (dead) {
            dead.abort(Runnable::run);
        } catch (SQLException e) {
            SierraDB.LOG.log(Level.DEBUG, "a pool has not taken a dead connection back", e);
        }
    }
}
