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
import java.time.Duration;
import java.util.Deque;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.ConcurrentLinkedDeque;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;
import javax.sql.DataSource;
import org.junit.jupiter.api.Test;

/** After a failover, the old connections of a fake PostgreSQL answer nothing until they are aborted. */
class SilenceTest {
    private final Semaphore probes = new Semaphore(0);
    private final Deque<Connection> idle = new ConcurrentLinkedDeque<>();
    private final AtomicInteger server = new AtomicInteger(); // a connection answers while its own is the current one
    private final List<String> statements = new CopyOnWriteArrayList<>();
    private final Checkpoint checkpoint = new Checkpoint("m", new SqlPool(
            fake(DataSource.class, (method, arguments) -> Objects.requireNonNullElseGet(idle.poll(), this::connect)),
            "m", Duration.ofMillis(500)));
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
        assertTrue(run.swap("Aa", "Ab", 0, sql -> probes.acquire(2)));
        assertEquals(2, statements.stream().filter(text -> text.matches("UPDATE .*'enable_seqscan', NULL.*")).count());
    }

    private Connection connect() {
        int own = server.get();
        CountDownLatch aborted = new CountDownLatch(1);
        Statement statement = fake(Statement.class, (method, arguments) -> {
            if (method.getName().equals("close")) {
                return null;
            }
            if (own != server.get() || aborted.getCount() == 0) {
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
            probes.release();
            return server.get() == 0 ? "1" : "0";
        }
        return statement.contains("to_regclass") ? "1 Aa" : "7 8";
    }
}
