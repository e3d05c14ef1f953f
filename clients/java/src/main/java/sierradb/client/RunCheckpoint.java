package sierradb.client;

import java.lang.System.Logger.Level;
import java.sql.Connection;
import java.sql.SQLException;

/** The checkpoint as one run knows it. Only its first load resolves the schema of the table. */
final class RunCheckpoint {
    private static final String SCHEMA =
            "SELECT relnamespace::regnamespace::text FROM pg_class WHERE oid = 'sierradb_checkpoints'::text::regclass";
    // At SERIALIZABLE, a sequential scan of the small table would put all read models in conflict with each other.
    private static final String TRANSACTION =
            "SELECT txid_current() || ' ' || pg_backend_pid(), set_config('enable_seqscan', 'off', true)";
    private static final String IDLE_LIMIT = ", set_config('idle_in_transaction_session_timeout', '%s', true)";
    // The statements of handlers, and deferred checks at the commit, must get their usual plans.
    private static final String AS_USUAL = " RETURNING set_config('enable_seqscan', NULL, true)";
    private static final int MARK_TRIES = 10;

    private final Checkpoint row;
    private final Projection projection;
    private final WriteCheck writes;
    private String table; // null until the first load
    private String tableId; // null while the table is lost
    private String last = "";

    RunCheckpoint(Checkpoint row, Projection projection, WriteCheck writes) {
        this.row = row;
        this.projection = projection;
        this.writes = writes;
    }

    String name() {
        return row.name();
    }

    /** Returns the stored position, or the empty text for a read model that is new or was reset. */
    String load() throws SQLException {
        if (table == null) {
            table = open();
            row.resolve(table);
        }
        Checkpoint.Stored stored = row.read(table);
        boolean sameTable = tableId != null && tableId.equals(stored.tableId());
        if (!sameTable && stored.position().isEmpty() && !last.isEmpty()) {
            tableId = null;
            throw new SierraException(ReadModel.NOCHECKPOINT, "the table " + table + " was dropped, so the read model "
                    + name() + " applies nothing until its row is back: the last position that this instance has seen "
                    + "is " + last);
        }
        if (stored.tableId() == null) {
            throw noTable();
        }
        tableId = stored.tableId();
        last = stored.position();
        return last;
    }

    private String open() throws SQLException {
        try (SqlSession session = row.pool().borrow()) {
            if (row.read(session, Checkpoint.TABLE).tableId() == null) {
                throw noTable();
            }
            writes.begin(session);
            return session.isPostgres() ? session.text(SCHEMA) + "." + Checkpoint.TABLE : Checkpoint.TABLE;
        }
    }

    private SierraException noTable() {
        return new SierraException(ReadModel.NOCHECKPOINT, "the read model " + name() + " finds no table "
                + Checkpoint.TABLE + ": let a migration run " + ReadModel.CHECKPOINT_TABLE_SQL + ". If the table was "
                + "dropped, also put the model's position back, or rebuild the model, or events take effect twice");
    }

    /**
     * Does the work and moves the checkpoint in one transaction, unless another instance has moved it.
     *
     * @param watched the number of events for the {@link WriteCheck}, or 0 if that has ended
     */
    boolean swap(String from, String to, long watched, Handler<Connection> work) throws Exception {
        String mark = Checkpoint.APPLYING + from;
        boolean ended = false;
        SqlSession session = row.pool().borrow();
        try (session) {
            session.begin();
            String identity = mark;
            if (session.isPostgres()) {
                identity = session.text(TRANSACTION + IDLE_LIMIT.formatted(projection.idleTimeout().toMillis()));
                session.noteTransaction(identity);
            }
            if (!changesRow(session, replace(from, mark))) {
                if (!from.isEmpty()) {
                    return false;
                }
                changesRow(session, insert(mark));
            }
            if (!session.isPostgres()) {
                session.execute("SAVEPOINT sierradb");
            }
            long writesBefore = watched > 0 ? writes.count(session) : 0;
            // If this throws, the session's rollback also undoes what was written after a rollback of the handler.
            work.handle(session.connection());
            ended = !identify(session).equals(identity);
            if (ended) {
                throw row.inconsistent();
            }
            if (writesBefore > 0) {
                writes.compare(session, writesBefore, watched);
            }
            finish(session, mark, to);
            return true;
        } catch (Exception e) {
            session.checkNotDropped(); // a handler may have wrapped the error of its statement
            throw e;
        } finally {
            if (ended) {
                storeMark(mark);
            }
        }
    }

    private static boolean changesRow(SqlSession session, String statement) throws SQLException {
        return session.isPostgres() ? !session.text(statement + AS_USUAL).isEmpty() : session.execute(statement) == 1;
    }

    /** Returns the same text for as long as the transaction lasts. An error does not prove that it has ended. */
    private String identify(SqlSession session) throws SQLException {
        try {
            return session.text(session.isPostgres() ? TRANSACTION : row.query(table));
        } catch (SQLException e) {
            throw new RunnerSqlException("the transaction has failed, perhaps by an SQL error that a handler has "
                    + "hidden", e.getSQLState(), e);
        }
    }

    private void finish(SqlSession session, String mark, String to) throws SQLException {
        if (!session.isPostgres()) { // this fails after a handler's commit, and the next load then finds the mark
            session.execute("RELEASE SAVEPOINT sierradb");
        }
        if (!changesRow(session, replace(mark, row.checked(to)))) {
            throw new RunnerSqlException("the handler has changed the checkpoint", null, null);
        }
        session.commit();
        last = to;
    }

    /** Stops all instances, wherever they have moved the checkpoint meanwhile. A try may conflict with them. */
    private void storeMark(String mark) {
        for (int tries = 0; tries < MARK_TRIES; tries++) {
            try (SqlSession session = row.pool().borrow()) {
                if (session.execute(update(mark)) == 0) {
                    session.execute(insert(mark));
                }
                return;
            } catch (SQLException e) {
                SierraDB.LOG.log(Level.DEBUG, "a read model could not be marked as inconsistent", e);
            }
        }
    }

    /** Waits for the transaction of another instance. Only {@link #load} tells what has come of it. */
    void awaitLock(String at) throws Exception {
        try {
            if (!at.isEmpty()) {
                swap(at, at, 0, sql -> { });
            }
        } catch (SQLException e) {
            SierraDB.LOG.log(Level.DEBUG, "a standby has not got the checkpoint's lock", e);
        }
    }

    /** Returns the SQL with which an operator moves the checkpoint, unless an instance has moved it. */
    String statement(String from, String to) {
        if (!from.isEmpty()) {
            return replace(from, row.checked(to));
        }
        // A model at the start may have a row or none.
        return "DELETE FROM %s WHERE name = '%s' AND position = ''; %s"
                .formatted(table, name(), insert(row.checked(to)));
    }

    private String insert(String position) {
        return "INSERT INTO %s (name, position) VALUES ('%s', '%s')".formatted(table, name(), position);
    }

    private String update(String position) {
        return "UPDATE %s SET position = '%s' WHERE name = '%s'".formatted(table, position, name());
    }

    private String replace(String from, String to) {
        return update(to) + " AND position = '" + from + "'";
    }
}
