package courses;

import static courses.Events.COURSE_OPENED;
import static courses.Events.COURSE_RESIZED;
import static courses.Events.CUSTOMER_REGISTERED;
import static courses.Events.SEAT_PAID;
import static courses.Events.SEAT_RELEASED;
import static courses.Events.SEAT_RESERVED;

import com.zaxxer.hikari.HikariDataSource;
import java.sql.Connection;
import java.sql.SQLException;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import org.springframework.boot.sql.init.dependency.DependsOnDatabaseInitialization;
import org.springframework.jdbc.core.simple.JdbcClient;
import org.springframework.jdbc.datasource.SingleConnectionDataSource;
import org.springframework.stereotype.Component;
import sierradb.client.EventType;
import sierradb.client.Projection;
import sierradb.client.Projector;
import sierradb.client.ReadModel;
import sierradb.client.SierraDB;
import sierradb.client.Typed;

/** The read model. The runner gives it each event once, in the transaction that moves its checkpoint. */
@Component
@DependsOnDatabaseInitialization
final class Catalog implements AutoCloseable {
    private static final Duration PATIENCE = Duration.ofSeconds(10);
    private static final Projector<Connection> CASES = Projector.<Connection>of(Events.COURSE, Events.CUSTOMERS)
            .on(COURSE_OPENED, (sql, e) -> change(sql, e,
                    "INSERT INTO courses (title, seats, cents, taken, id) VALUES (?, ?, ?, 0, ?)",
                    e.data().title(), e.data().seats(), e.data().cents()))
            .on(COURSE_RESIZED, (sql, e) ->
                    change(sql, e, "UPDATE courses SET seats = ? WHERE id = ?", e.data().seats()))
            .on(SEAT_RESERVED, (sql, e) -> change(sql, e, "UPDATE courses SET taken = taken + 1 WHERE id = ?"))
            .on(SEAT_RELEASED, (sql, e) -> change(sql, e, "UPDATE courses SET taken = taken - 1 WHERE id = ?"))
            .on(CUSTOMER_REGISTERED, (sql, e) -> change(sql, e,
                    "INSERT INTO customers (name, email, id) VALUES (?, ?, ?)", e.data().name(), e.data().email()))
            .on(EventType.FORGOTTEN, (sql, e) -> change(sql, e, "DELETE FROM customers WHERE id = ?"))
            .ignore(SEAT_PAID);

    private final JdbcClient queries;
    private final HikariDataSource ownPool;
    private final ReadModel model;

    record CourseRow(String id, String title, int seats, int cents, int taken) {
    }

    record CustomerRow(String id, String name, String email) {
    }

    Catalog(SierraDB db, JdbcClient queries, Settings settings) {
        this.queries = queries;
        // With a pool of its own, no number of requests can keep the model from its work. As a bean, that pool would
        // also serve the requests.
        ownPool = settings.openPool(3);
        model = db.readModel("catalog", ownPool, Projection.of(CASES)).start();
        Application.stopAtFailureOf(model.done());
    }

    /** It stands in for a migration. Checkpoints that are lost later must not come back empty beside full tables. */
    static void createCheckpoints(JdbcClient sql) {
        String courses = "SELECT COUNT(*) FROM information_schema.tables "
                + "WHERE table_schema = CURRENT_SCHEMA AND LOWER(table_name) = 'courses'";
        if (sql.sql(courses).query(Integer.class).single() == 0) {
            sql.sql(ReadModel.CHECKPOINT_TABLE_SQL).update();
        }
    }

    /** Runs a statement whose last parameter is the id of the stream. An injected client has another transaction. */
    private static void change(Connection sql, Typed<?> e, String statement, Object... values) {
        JdbcClient.create(new SingleConnectionDataSource(sql, true)).sql(statement).params(values)
                .param(Events.idOf(e.event())).update();
    }

    List<CourseRow> courses() throws SQLException, InterruptedException {
        model.await(PATIENCE); // so that the caller sees its own writes
        return queries.sql("SELECT * FROM courses ORDER BY title, id LIMIT 100").query(CourseRow.class).list();
    }

    Optional<CustomerRow> customer(UUID id) throws SQLException, InterruptedException {
        model.await(PATIENCE);
        String query = "SELECT * FROM customers WHERE id = ?";
        return queries.sql(query).param(id.toString()).query(CustomerRow.class).optional();
    }

    @Override
    public void close() {
        model.close();
        ownPool.close();
    }
}
