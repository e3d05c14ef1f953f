package sierradb.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.lang.reflect.Method;
import java.sql.Connection;
import java.sql.DatabaseMetaData;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.Deque;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedDeque;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;
import javax.sql.DataSource;
import org.junit.jupiter.api.Test;

/**
 * After a failover, the old connections of a fake PostgreSQL answer nothing until they are aborted. A timer runs out
 * only when such a connection hangs, or when a test says so.
 */
class SilenceTest {
    private final BlockingQueue<CompletableFuture<Void>> timers = new LinkedBlockingQueue<>();
    private final Deque<Connection> idle = new ConcurrentLinkedDeque<>();
    private final AtomicInteger server = new AtomicInteger(); // a connection answers while its own is the current one
    private final List<String> statements = new CopyOnWriteArrayList<>();
    private final Checkpoint checkpoint = new Checkpoint("m", new SqlPool(
            fake(DataSource.class, (method, arguments) -> Objects.requireNonNullElseGet(idle.poll(), this::connect)),
            "m", this::startTimer));
    private final RunCheckpoint run = new RunCheckpoint(checkpoint, Projection.of(Query.all(), (sql, e) -> { }),
            new WriteCheck());

    /** Answers the calls of a fake. */
    interface Answer {
        Object to(Method method, Object[] arguments) throws Exception;
    }

    static <T> T fake(Class<T> type, Answer answer) {
        return type.cast(java.lang.reflect.Proxy.newProxyInstance(SilenceTest.class.getClassLoader(),
                new Class<?>[] {type}, (self, method, arguments) -> answer.to(method, arguments)));
    }

    @Test
    void aReadGoesOnBehindSeveralDeadConnections() throws SQLException {
        Stream.generate(this::connect).limit(5).forEach(idle::add);
        server.incrementAndGet();
        assertEquals("Aa", checkpoint.position());
    }

    @Test
    void theStatementOfAHandlerIsEndedAndCountsAsAnOutage() {
        SQLException error = assertThrows(SQLException.class, () -> run.swap("Aa", "Ab", 0, sql -> {
            server.incrementAndGet();
            try {
                sql.createStatement().executeQuery("INSERT");
            } catch (SQLException e) {
                throw new IllegalStateException(e);
            }
        }));
        assertTrue(SqlSession.isSilence(error), error::toString);
    }

    @Test
    void aSlowHandlerOnAHealthyConnectionGoesOn() throws Exception {
        assertTrue(run.swap("Aa", "Ab", 0, sql -> {
            for (int check = 0; check < 2; check++) {
                expire(timers.take());
                timers.take().join(); // of the session that looks for the transaction
            }
            timers.take(); // the third check is planned
        }));
        assertEquals(2, statements.stream().filter(text -> text.matches("UPDATE .*'enable_seqscan', NULL.*")).count());
    }

    private CompletableFuture<Void> startTimer() {
        CompletableFuture<Void> timer = new CompletableFuture<>();
        timers.add(timer);
        return timer;
    }

    private static void expire(CompletableFuture<Void> timer) {
        timer.completeExceptionally(new TimeoutException());
    }

    private Connection connect() {
        int own = server.get();
        CountDownLatch aborted = new CountDownLatch(1);
        Statement statement = fake(Statement.class, (method, arguments) -> {
            if (method.getName().equals("close")) {
                return null;
            }
            if (own != server.get() || aborted.getCount() == 0) {
                List.copyOf(timers).forEach(SilenceTest::expire);
                aborted.await();
                throw new SQLException("the socket is closed", "08006");
            }
            String value = answer((String) arguments[0]);
            return fake(ResultSet.class, (call, none) -> call.getName().equals("next") ? (Object) true : value);
        });
        return fake(Connection.class, (method, arguments) -> switch (method.getName()) {
            case "getAutoCommit" -> true;
            case "isValid" -> own == server.get();
            case "getMetaData" -> fake(DatabaseMetaData.class, (call, none) -> "PostgreSQL");
            case "createStatement" -> statement;
            case "abort" -> {
                aborted.countDown();
                yield null;
            }
            default -> null;
        });
    }

    private String answer(String statement) {
        statements.add(statement);
        if (statement.contains("pg_stat_activity")) {
            return server.get() == 0 ? "1" : "0";
        }
        return statement.contains("to_regclass") ? "1 Aa" : "7 8";
    }
}
