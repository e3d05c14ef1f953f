package sierradb.client;

import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.Objects;
import javax.sql.DataSource;

/** A connection of the application. It goes back as it came, since some pools pass it on as they get it. */
final class SqlSession implements AutoCloseable {
    private final Connection connection;
    private final boolean hadAutoCommit;
    private final boolean postgres;
    private boolean inTransaction;

    private SqlSession(Connection connection) throws SQLException {
        this.connection = connection;
        hadAutoCommit = connection.getAutoCommit();
        postgres = "PostgreSQL".equals(connection.getMetaData().getDatabaseProductName());
        if (postgres && !hadAutoCommit && !text("SELECT txid_current_if_assigned()").isEmpty()) {
            throw SierraException.invalid("a read model has got a connection inside a transaction of the application, "
                    + "which it would end: give it the connection pool itself");
        }
        connection.setAutoCommit(true);
    }

    /** Returns a session in which each statement commits. */
    static SqlSession borrow(DataSource database) throws SQLException {
        Connection connection = database.getConnection();
        try {
            return new SqlSession(connection);
        } catch (SQLException | RuntimeException e) {
            connection.close();
            throw e;
        }
    }

    Connection connection() {
        return connection;
    }

    boolean isPostgres() {
        return postgres;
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
            }
        }
    }
}
