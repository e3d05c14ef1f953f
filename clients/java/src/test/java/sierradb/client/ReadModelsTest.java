package sierradb.client;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static sierradb.client.jackson.Codecs.codecOf;

import java.sql.Connection;
import java.util.Collections;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import javax.sql.DataSource;
import org.h2.jdbcx.JdbcDataSource;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;

/** A read model passes over nothing. The cases of read-models.json have much more, but need PostgreSQL. */
class ReadModelsTest extends WithServer {
    private static final EventType<Payment> PAID = EventType.of("Paid", codecOf(Payment.class));

    private final SierraDB db = client();
    private final String stream = "s" + UUID.randomUUID();
    private final Query query = Query.all().prefixes(stream);
    private final DataSource tables = migrated(stream);
    private final List<String> rows = new CopyOnWriteArrayList<>();

    record Payment(long cents) {
    }

    /** Returns a new database that has the table of checkpoints. */
    static DataSource migrated(String name) {
        JdbcDataSource database = new JdbcDataSource();
        database.setURL("jdbc:h2:mem:" + name + ";DB_CLOSE_DELAY=-1");
        execute(database, ReadModel.CHECKPOINT_TABLE_SQL);
        return database;
    }

    @Test
    void aModelIsStuckAtATypeWithoutACaseUnlessItIgnoresOthers() throws Exception {
        db.append(NewEvent.of(stream, "Refunded"), PAID.of(stream, new Payment(5)));
        Projector<Connection> cases = Projector.<Connection>of(stream).ignore(EventType.FORGOTTEN)
                .on(PAID, (sql, e) -> rows.add("" + e.data().cents()));
        assertFails("STUCK .*Refunded.* has no case.*", db.readModel("a", tables, Projection.of(cases))::catchUp);
        db.readModel("b", tables, Projection.of(cases.ignoreOthers()).exhaustive()).catchUp();
        assertEquals(List.of("5"), rows);
    }

    @Test
    void aModelWithoutCasesMustSayWhatANoticeDoes() throws Exception {
        assertFails(".*onForgotten.*ignoreForgotten.*", () -> db.readModel("m", tables, names()));
        db.append(NewEvent.of(stream, Event.FORGOTTEN));
        ReadModel model = db.readModel("m", tables, names().ignoreForgotten());
        model.await(Servers.LONG);
        model.catchUp();
        assertEquals(List.of(), rows);
        db.append(NewEvent.of(stream, Event.FORGOTTEN, "1"));
        assertFails("STUCK .*named Forgotten has data.*",
                db.readModel("m", tables, names().onForgotten((sql, e) -> rows.clear()))::catchUp);
    }

    @Test
    void skipAndTheStatementOfStuckLeaveOutOneTransactionEach() throws Exception {
        UUID second = UUID.randomUUID();
        db.append(NewEvent.of(stream, "Poison"));
        db.append(NewEvent.of(stream, "One"));
        db.append(NewEvent.of(stream, "Poison"), NewEvent.of(stream, "Lost").id(second));
        db.append(NewEvent.of(stream, "Two"));
        execute(tables, "CREATE TABLE names (name TEXT CHECK (name <> 'Poison'))");
        ReadModel model = db.readModel("m", tables, Projection.of(query, (sql, e) -> {
            sql.createStatement().execute("INSERT INTO names VALUES ('" + e.name() + "')");
            rows.add(e.name());
        }).ignoreForgotten());
        assertFails("NOTFOUND .*", () -> model.skip(UUID.randomUUID()));
        assertFails("INVALIDARG .*its next event is .*Poison, version 0.*", () -> model.skip(second));
        execute(tables, assertThrows(SierraException.class, model::catchUp).getMessage().split(" or run:\n")[1]);
        assertFails("STUCK .*version 2.*\nCorrect .*\nTo go on .* or run:\nUPDATE .*", model::catchUp);
        model.skip(second);
        model.catchUp();
        assertFails("INVALIDARG .*has passed that event.*", () -> model.skip(second));
        assertEquals(List.of("One", "Two"), rows.stream().distinct().toList());

        UUID beforeNotice = UUID.randomUUID();
        db.append(NewEvent.of(stream, "Poison").id(beforeNotice), NewEvent.of(stream, Event.FORGOTTEN));
        assertFails("STUCK .*changes.md", model::catchUp);
        assertFails("INVALIDARG .*must not skip the notice.*", () -> model.skip(beforeNotice));
    }

    @Test
    void aRunnerDoesNotCreateItsTable() {
        execute(tables, "DROP TABLE sierradb_checkpoints");
        assertFails(".*CHECKPOINT_TABLE_SQL", () -> names().createTable(false).createTable(true));
        assertFails("NOCHECKPOINT .*CREATE TABLE.*rebuild.*",
                db.readModel("m", tables, names().ignoreForgotten())::catchUp);
    }

    @Test
    void oneNameTakesTheSameCodeAgainButNoOther() throws Exception {
        db.readModel("m", tables, names().ignoreForgotten()).catchUp();
        db.readModel("m", tables, names().ignoreForgotten()).catchUp();
        Projection other = Projection.of(query, (sql, e) -> rows.clear()).ignoreForgotten();
        assertFails(".*STRICT: two handlers run as the read model m.*", db.readModel("m", tables, other)::catchUp);
        db.readModel("m", tables, other.lenient()).catchUp();
    }

    @Test
    void eachCallFailsOnTrimmedEventsEvenBehindOneThatIsStillThere() throws Exception {
        db.append(Collections.nCopies(150, NewEvent.of(stream + "-a", "Kept")));
        db.append(NewEvent.of(stream + "-b", "Trimmed"));
        db.delete(stream + "-b");
        ReadModel model = db.readModel("m", tables, names().ignoreForgotten());
        for (Executable call : List.<Executable>of(model::catchUp, model::lag, () -> model.await(Servers.LONG))) {
            assertFails("INCOMPLETE .*" + stream + "-b.*allowDeleted.*", call);
        }
        assertEquals(List.of(), rows);
        db.readModel("m", tables, names().ignoreForgotten().allowDeleted()).catchUp();
        model.await(Servers.LONG);
        assertEquals(150, rows.size());
    }

    @Test
    void anInstanceGoesOnIfAnotherHasAppliedTheEventsBeforeTheirTrim() throws Exception {
        ReadModel other = db.readModel("m", tables, names().ignoreForgotten());
        db.append(NewEvent.of(stream, "Paid"));
        // The second connection of the slow instance has read the checkpoint when it goes back.
        AtomicInteger closed = new AtomicInteger();
        DataSource slow = SilenceTest.fake(DataSource.class, (method, arguments) -> {
            Connection real = tables.getConnection();
            return SilenceTest.fake(Connection.class, (call, values) -> {
                if (call.getName().equals("close") && closed.incrementAndGet() == 2) {
                    other.catchUp();
                    db.delete(stream);
                }
                return call.invoke(real, values);
            });
        });
        db.readModel("m", slow, names().ignoreForgotten()).catchUp();
        assertEquals(List.of("Paid"), rows);
        assertEquals(0, db.read(stream).count());
    }

    @Test
    void theErrorAndTheLogOfAStuckModelHaveNoData() {
        db.append(NewEvent.of(stream, "Paid", "secret"));
        Projection failing = Projection.of(query, (sql, e) -> Integer.parseInt(e.text())).ignoreForgotten();
        ReadModel model = db.readModel("m", tables, failing);
        try (Warnings warnings = new Warnings()) {
            SierraException stuck = assertThrows(SierraException.class, model::catchUp);
            assertTrue(stuck.getCause().getMessage().contains("secret"));
            String shown = stuck.getMessage() + warnings.printed();
            assertTrue(warnings.printed().contains("NumberFormatException") && !shown.contains("secret"), shown);
        }
    }

    /** The wait's own queries reach another database, in which the checkpoint never moves. */
    @Test
    void aRunnerInTheSameProcessEndsAWait() throws Exception {
        db.append(NewEvent.of(stream, "Paid"));
        AtomicReference<DataSource> source = new AtomicReference<>(tables);
        DataSource other = migrated(stream + "other");
        CountDownLatch handling = new CountDownLatch(1);
        CountDownLatch asked = new CountDownLatch(1);
        DataSource switching = SilenceTest.fake(DataSource.class, (method, arguments) -> {
            if (source.get() == other) {
                asked.countDown();
            }
            return source.get().getConnection();
        });
        try (ReadModel model = db.readModel("m", switching, Projection.of(query, (sql, e) -> {
            source.set(other);
            handling.countDown();
            asked.await();
        }).ignoreForgotten()).start()) {
            handling.await();
            assertDoesNotThrow(() -> model.await(Servers.LONG));
        }
    }

    private Projection names() {
        return Projection.of(query, (sql, e) -> rows.add(e.name()));
    }

    private static void execute(DataSource database, String statement) {
        assertDoesNotThrow(() -> {
            try (Connection sql = database.getConnection()) {
                sql.createStatement().execute(statement);
            }
        });
    }

    private static void assertFails(String pattern, Executable call) {
        String text = assertThrows(RuntimeException.class, call).getMessage();
        assertTrue(text.matches("(?s)" + pattern), text);
    }
}
