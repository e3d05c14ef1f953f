package sierradb.client;

import java.lang.System.Logger.Level;
import java.sql.SQLException;

/**
 * Warns of handlers that seem to write outside the runner's transaction. It ends at their first write in that
 * transaction, or with its warning.
 */
final class WriteCheck {
    // Within a transaction, these numbers grow with the first write to another table.
    private static final String OF_POSTGRES = "SELECT count(*) FROM pg_locks "
            + "WHERE pid = pg_backend_pid() AND mode IN ('RowExclusiveLock', 'AccessExclusiveLock')";
    private static final String OF_SQLITE = "SELECT total_changes()";
    private static final int EVENTS_MAX = 10_000;

    private String query; // null once the check has ended
    private long events; // that the handlers have got without a write
    private boolean retried;

    boolean isActive() {
        return query != null;
    }

    /** Tries the query outside a batch, which a refusal would abort. */
    void begin(SqlSession session) {
        query = session.isPostgres() ? OF_POSTGRES : OF_SQLITE;
        try {
            session.text(query);
        } catch (SQLException e) {
            query = null;
            SierraDB.LOG.log(Level.DEBUG, "a read model can't see whether its handlers write", e);
        }
    }

    /** Ends the check after an error, or if the database does not even show the write to the checkpoint. */
    long count(SqlSession session) throws SQLException {
        String asked = query;
        query = null;
        long count = Long.parseLong(session.text(asked));
        if (count > 0) {
            query = asked;
        }
        return count;
    }

    /** Takes the count from before the handlers have got so many events. */
    void compare(SqlSession session, long before, long handled) throws SQLException {
        if (count(session) == before) {
            events += handled;
        } else {
            query = null;
        }
    }

    void noteRetry() {
        retried = true;
    }

    void report(String name) {
        if (isActive() && events >= (retried ? 1 : EVENTS_MAX)) {
            query = null;
            String occasion = retried ? "retried a batch" : "handled " + events + " events";
            SierraDB.LOG.log(Level.WARNING, "the read model " + name + " has " + occasion + ", but its handlers have "
                    + "written nothing in its transaction; writes through another connection or pool take effect twice "
                    + "after a failure, so use only the connection that a handler gets, and then rebuild the model");
        }
    }
}
