package sierradb.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.sql.Connection;
import java.sql.DatabaseMetaData;
import java.sql.PreparedStatement;
import java.sql.SQLException;
import java.sql.Timestamp;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Queue;
import java.util.Random;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;

/** What a fake driver gets from a queue. The cases of read-models.json have real databases. */
class SqlQueueTest {
    private static final int SEEDS = 50;

    private final List<String> executed = new ArrayList<>();
    private int roundTrips;
    private int addedToBatches;

    @Test
    void statementsKeepTheirOrderAndTheirValues() throws SQLException {
        for (int seed = 0; seed < SEEDS; seed++) {
            Random random = new Random(seed);
            SqlQueue sql = queueOf(seed % 2 == 0 ? "PostgreSQL" : "H2", Duration.ofDays(1));
            List<String> wanted = new ArrayList<>();
            executed.clear();
            while (wanted.size() < 300 * (seed % 10)) {
                int count = random.nextInt(3);
                for (int repeats = random.nextInt(1, 12); repeats > 0; repeats--) {
                    Object[] values = random.ints(count).boxed().toArray();
                    sql.queue("S" + " ?".repeat(count), values);
                    wanted.add("S" + Arrays.toString(values));
                    Arrays.fill(values, "changed");
                }
                if (random.nextInt(100) == 0) {
                    sql.connection();
                    assertEquals(wanted, executed, "seed " + seed);
                }
                sql.endHandler();
            }
            sql.send();
            assertEquals(wanted, executed, "seed " + seed);
        }
    }

    @Test
    void repeatsTakeOneRoundTripAndPostgresGetsOtherStatementsTogether() throws SQLException {
        assertEquals(List.of(1, 1), List.of(roundTrips("H2", 1), roundTrips("PostgreSQL", 1)));
        assertEquals(List.of(100, 3), List.of(roundTrips("H2", 2), roundTrips("PostgreSQL", 2)));
    }

    @Test
    void postgresGetsNoBatchOfInsertsThatDependOnEachOther() throws SQLException {
        List<String> texts = List.of("INSERT INTO t VALUES (?) ON CONFLICT (id)\nDO UPDATE SET n = t.n + 1",
                "insert into t values (?, (select max(n) + 1 from t))", "INSERT INTO updates VALUES (?)");
        List<Integer> added = new ArrayList<>();
        for (String text : texts) {
            SqlQueue sql = queueOf("PostgreSQL", Duration.ofDays(1));
            addedToBatches = 0;
            for (int i = 0; i < 100; i++) {
                sql.queue(text, i);
            }
            sql.send();
            added.add(addedToBatches);
        }
        assertEquals(List.of(0, 0, 100), added);
        assertEquals(List.of(300, 5), List.of(executed.size(), roundTrips));
    }

    private int roundTrips(String product, int texts) throws SQLException {
        SqlQueue sql = queueOf(product, Duration.ofDays(1));
        roundTrips = 0;
        for (int i = 0; i < 100; i++) {
            sql.queue(i % texts + " ?", i);
        }
        sql.send();
        return roundTrips;
    }

    @Test
    void aLaterChangeOfAValueHasNoEffect() throws SQLException {
        SqlQueue sql = queueOf("H2", Duration.ofDays(1));
        byte[][] bytes = {{1}};
        Timestamp time = Timestamp.valueOf("2026-01-01 00:00:00");
        StringBuilder text = new StringBuilder("a");
        sql.queue("S ? ?", bytes, time);
        bytes[0][0]++;
        time.setTime(0);
        assertEquals(List.of(), executed);
        sql.queue("S ?", text);
        text.append("b");
        sql.send();
        assertEquals(List.of("S[[[1]], 2026-01-01 00:00:00.0]", "S[a]"), executed);
        assertThrows(SierraException.class, () -> sql.queue("S ?", (Object[]) new String[] {"a"}));
    }

    @Test
    void aHandlerThatHasTheConnectionSeesWhatItQueues() throws SQLException {
        SqlQueue sql = queueOf("H2", Duration.ofDays(1));
        sql.connection();
        sql.queue("A");
        sql.endHandler();
        sql.queue("B");
        assertEquals(List.of("A[]"), executed);
        sql.end();
        assertThrows(IllegalStateException.class, () -> sql.queue("C"));
        assertThrows(IllegalStateException.class, sql::connection);
    }

    @Test
    void slowHandlersDoNotLetTheTransactionSeemIdle() throws SQLException {
        SqlQueue sql = queueOf("PostgreSQL", Duration.ZERO);
        sql.queue("A");
        sql.endHandler();
        assertEquals(List.of("A[]"), executed);
    }

    @Test
    void aFailureCanNotBeHidden() throws SQLException {
        SqlQueue sql = queueOf("H2", Duration.ofDays(1));
        sql.queue("Refused");
        SQLException failure = assertThrows(SQLException.class, sql::connection);
        assertSame(failure, assertThrows(SQLException.class, sql::endHandler));
        assertSame(failure, assertThrows(SQLException.class, sql::send));
    }

    @Test
    void aStatementTakesNoValueOfTheNext() throws SQLException {
        SqlQueue sql = queueOf("PostgreSQL", Duration.ofDays(1));
        sql.queue("A ?", 1);
        sql.queue("B ?", 2);
        sql.queue("A ?");
        sql.queue("B ?", 3, 4);
        assertThrows(SQLException.class, sql::send);
        assertTrue(executed.size() <= 2, executed::toString);
    }

    private SqlQueue queueOf(String product, Duration idleTimeout) {
        return new SqlQueue(SilenceTest.fake(Connection.class, (method, arguments) ->
                method.getName().equals("getMetaData")
                        ? SilenceTest.fake(DatabaseMetaData.class, (call, none) -> product)
                        : prepare((String) arguments[0])), idleTimeout);
    }

    /** Like a driver, it looks at the values only when it sends them. */
    private PreparedStatement prepare(String text) {
        Queue<Object> values = new ArrayDeque<>();
        List<String> batch = new ArrayList<>();
        return SilenceTest.fake(PreparedStatement.class, (method, arguments) -> {
            String name = method.getName();
            if (name.equals("setObject")) {
                values.add(arguments[1]);
            }
            if (name.equals("addBatch")) {
                addedToBatches++;
            }
            if (name.equals("addBatch") || name.equals("execute")) {
                batch.addAll(List.of(text.split("\n;")));
            }
            if (name.startsWith("execute")) {
                execute(batch, values);
            }
            return name.equals("execute") ? false : null;
        });
    }

    private void execute(List<String> statements, Queue<Object> values) throws SQLException {
        roundTrips++;
        for (String statement : statements) {
            Object[] own = Pattern.compile("\\?").matcher(statement).results().map(mark -> values.poll()).toArray();
            if (statement.equals("Refused") || Arrays.asList(own).contains(null)) {
                throw new SQLException("refused");
            }
            executed.add(statement.split(" ")[0] + Arrays.deepToString(own));
        }
    }
}
