package sierradb.client;

import java.lang.System.Logger.Level;
import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;

/**
 * A connection of the application. It goes back as it came, since some pools pass it on as they get it.
 *
 * <p>After a failover of PostgreSQL, a connection may get neither a reply nor a reset. So a session that takes long is
 * dropped, unless another connection shows that the server still has its transaction.
 */
final class SqlSession implements AutoCloseable {
    private static final String CONNECTION_FAILURE = "08006";
    private static final String SILENT = "the connection to the database has fallen silent";
    // The id of a transaction has its epoch in the bits above these, and backend_xid lacks them.
    private static final String HAS_TRANSACTION =
            "SELECT count(*) FROM pg_stat_activity WHERE backend_xid::text = (%s %% 4294967296)::text AND pid = %s";

    private final Connection connection;
    private final SqlPool pool;
    private boolean hadAutoCommit;
    private boolean postgres;
    private boolean inTransaction;
    private volatile String transaction; // its id and the process id of its server, once they are known
    private volatile boolean dropped;
    private boolean ended; // guarded by this, as is timer
    private CompletableFuture<Void> timer = new CompletableFuture<>();

    private SqlSession(Connection connection, SqlPool pool) {
        this.connection = connection;
        this.pool = pool;
    }

    /** Returns a session in which each statement commits. */
    static SqlSession of(Connection connection, SqlPool pool) throws SQLException {
        SqlSession session = new SqlSession(connection, pool);
        try {
            session.open();
            return session;
        } catch (SQLException | RuntimeException e) {
            session.endWatch();
            connection.close();
            throw e;
        }
    }

    private void open() throws SQLException {
        hadAutoCommit = connection.getAutoCommit();
        postgres = isPostgres(connection);
        if (postgres) {
            planCheck();
        }
        if (postgres && !hadAutoCommit && !text("SELECT txid_current_if_assigned()").isEmpty()) {
            throw SierraException.invalid("a read model has got a connection inside a transaction of the application, "
                    + "which it would end: give it the connection pool itself");
        }
        connection.setAutoCommit(true);
    }

    /** Takes the id of the transaction, a space, and the process id of its server. Statements may then take long. */
    void noteTransaction(String identity) {
        transaction = identity;
    }

    private synchronized void planCheck() {
        if (!ended) {
            timer = pool.startTimer();
            timer.exceptionally(late -> {
                SqlPool.THREADS.execute(this::check);
                return null;
            });
        }
    }

    private void check() {
        if (transaction == null || isTransactionLost()) {
            drop();
        } else {
            planCheck();
        }
    }

    private boolean isTransactionLost() {
        try (SqlSession other = pool.borrowTested()) {
            return other.text(HAS_TRANSACTION.formatted((Object[]) transaction.split(" "))).equals("0");
        } catch (SQLException | RuntimeException e) {
            SierraDB.LOG.log(Level.DEBUG, "a read model can't see whether its transaction goes on", e);
            return false;
        }
    }

    /** Closes the socket, which ends the statement that waits. The connection must not be back in its pool. */
    private synchronized void drop() {
        if (!ended) {
            dropped = true;
            pool.noteSilence();
            try {
                connection.abort(Runnable::run);
            } catch (SQLException e) {
                SierraDB.LOG.log(Level.WARNING, "a read model can't drop its connection", e);
            }
        }
    }

    private synchronized void endWatch() {
        ended = true;
        timer.complete(null);
    }

    /** Throws the error that stands for all others of a session that was dropped. */
    void checkNotDropped() throws SQLException {
        if (dropped) {
            throw new RunnerSqlException(SILENT, CONNECTION_FAILURE, null);
        }
    }

    static boolean isSilence(Throwable error) {
        return error instanceof RunnerSqlException && error.getMessage().equals(SILENT);
    }

    Connection connection() {
        return connection;
    }

    boolean isPostgres() {
        return postgres;
    }

    static boolean isPostgres(Connection sql) throws SQLException {
        return "PostgreSQL".equals(sql.getMetaData().getDatabaseProductName());
    }

    void begin() throws SQLException {
        connection.setAutoCommit(false);
        inTransaction = true;
    }

    void commit() throws SQLException {
        connection.commit();
        inTransaction = false;
    }

    /** Returns the number of changed rows. */
    int execute(String sql) throws SQLException {
        try (Statement statement = connection.createStatement()) {
            return statement.executeUpdate(sql);
        }
    }

    /** Returns the first value of a query, or the empty text. */
    String text(String query) throws SQLException {
        try (Statement statement = connection.createStatement(); ResultSet rows = statement.executeQuery(query)) {
            return rows.next() ? Objects.toString(rows.getString(1), "") : "";
        } catch (SQLException e) {
            checkNotDropped();
            throw e;
        }
    }

    @Override
    public void close() throws SQLException {
        try (connection) {
            try {
                if (inTransaction && !connection.getAutoCommit()) {
                    connection.rollback();
                }
                connection.setAutoCommit(hadAutoCommit);
            } catch (SQLException e) {
                connection.abort(Runnable::run); // its next user could commit a part of the batch
                throw e;
            } finally {
                endWatch();
            }
        }
    }
}
