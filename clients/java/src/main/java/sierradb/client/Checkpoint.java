package sierradb.client;

import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Duration;
import javax.sql.DataSource;

/**
 * The row of a read model in the table sierradb_checkpoints. The statements are those of the other clients, and have no
 * parameters: the characters of names and positions are checked instead.
 */
record Checkpoint(String name, DataSource database, Duration idleTimeout) {
    private static final String CREATE =
            "CREATE TABLE IF NOT EXISTS sierradb_checkpoints (name VARCHAR(64) PRIMARY KEY, position TEXT NOT NULL)";
    // This stands before the old position while the handler runs, so that a handler's commit shows.
    private static final String APPLYING = "applying ";
    // At SERIALIZABLE, a sequential scan of the small table would put all read models in conflict with each other.
    private static final String BY_INDEX = "SET LOCAL enable_seqscan = off";
    private static final String AS_USUAL = "SET LOCAL enable_seqscan TO DEFAULT";

    Checkpoint {
        if (!name.matches("[\\w.-]{1,64}")) {
            throw SierraException.invalid(
                    "a read model's name has 1 to 64 letters, digits, _, . and -, got \"" + name + "\"");
        }
    }

    /** Returns the stored position, or {@link Position#START} for a new read model. */
    Position load() throws SQLException {
        try (Connection connection = database.getConnection(); Statement statement = connection.createStatement()) {
            connection.setAutoCommit(true);
            try {
                return select(statement);
            } catch (SQLException first) {
                attempt(() -> statement.execute(CREATE), first); // another instance may be faster
                try {
                    return select(statement);
                } catch (SQLException second) {
                    throw first;
                }
            }
        }
    }

    private Position select(Statement statement) throws SQLException {
        String query = "SELECT position FROM sierradb_checkpoints WHERE name = '" + name + "'";
        try (ResultSet rows = statement.executeQuery(query)) {
            return rows.next() ? new Position(checked(rows.getString(1))) : Position.START;
        }
    }

    private String checked(String position) {
        if (position.startsWith(APPLYING)) {
            throw new SierraException(ReadModel.INCONSISTENT, "a handler of the read model " + name + " has ended its "
                    + "transaction, so the tables may have part of a batch: remove its commit or rollback, and rebuild "
                    + "the model under a new name");
        }
        if (!position.matches("A[\\w-]+")) {
            throw SierraException.invalid(
                    "the checkpoint of the read model " + name + " is no position: \"" + position + "\"");
        }
        return position;
    }

    /** Does the work and moves the checkpoint in one transaction, unless another instance has moved it. */
    boolean swap(Position from, Position to, Handler<Connection> work) throws Exception {
        try (Connection connection = database.getConnection(); Statement statement = connection.createStatement()) {
            connection.setAutoCommit(false);
            try {
                boolean won = move(connection, statement, from, to, work);
                connection.commit();
                return won;
            } catch (Exception | Error e) {
                attempt(connection::rollback, e);
                throw e;
            }
        }
    }

    /** Waits for the transaction of another instance. Only {@link #load} tells what has come of it. */
    void awaitLock(Position at) throws Exception {
        try {
            if (at.isExact()) {
                swap(at, at, sql -> { });
            }
        } catch (SQLException e) {
            SierraDB.LOG.log(System.Logger.Level.DEBUG, "a standby has not got the checkpoint's lock", e);
        }
    }

    private boolean move(Connection connection, Statement statement, Position from, Position to,
            Handler<Connection> work) throws Exception {
        String mark = APPLYING + from;
        String claim = from.isExact() ? update(from.toString(), mark)
                : "INSERT INTO sierradb_checkpoints (name, position) VALUES ('" + name + "', '" + mark + "')";
        boolean postgres = connection.getMetaData().getDatabaseProductName().equals("PostgreSQL");
        if (postgres) {
            statement.execute(
                    "SET LOCAL idle_in_transaction_session_timeout = " + idleTimeout.toMillis() + "; " + BY_INDEX);
        }
        if (statement.executeUpdate(claim) != 1) {
            return false;
        }
        statement.execute("SAVEPOINT sierradb" + (postgres ? "; " + AS_USUAL : ""));
        work.handle(connection);
        try {
            statement.execute("RELEASE SAVEPOINT sierradb" + (postgres ? "; " + BY_INDEX : ""));
        } catch (SQLException e) {
            // Without the savepoint, a handler has ended the transaction, or the connection is lost.
            if (!attempt(() -> statement.execute("ROLLBACK TO SAVEPOINT sierradb"), e)) {
                attempt(connection::rollback, e);
                attempt(() -> statement.execute(claim), e);
                attempt(connection::commit, e);
            }
            throw e;
        }
        if (statement.executeUpdate(update(mark, checked(to.toString()))) != 1) {
            throw new IllegalStateException("the handler has changed the checkpoint");
        }
        return true;
    }

    private String update(String from, String to) {
        return "UPDATE sierradb_checkpoints SET position = '%s' WHERE name = '%s' AND position = '%s'"
                .formatted(to, name, from);
    }

    private interface Step {
        void run() throws SQLException;
    }

    /** Takes a step after a failure, which the step's own error must not hide. Returns whether it has succeeded. */
    private static boolean attempt(Step step, Throwable failure) {
        try {
            step.run();
            return true;
        } catch (SQLException e) {
            if (e != failure) {
                failure.addSuppressed(e);
            }
            return false;
        }
    }
}
