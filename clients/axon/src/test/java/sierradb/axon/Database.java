package sierradb.axon;

import java.lang.reflect.Proxy;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.UUID;
import org.axonframework.conversion.json.JacksonConverter;
import org.axonframework.messaging.core.unitofwork.transaction.Transaction;
import org.axonframework.messaging.core.unitofwork.transaction.TransactionManager;
import org.axonframework.messaging.eventhandling.processing.streaming.token.store.jdbc.GenericTokenTableFactory;
import org.axonframework.messaging.eventhandling.processing.streaming.token.store.jdbc.JdbcTokenStore;
import org.axonframework.messaging.eventhandling.processing.streaming.token.store.jdbc.JdbcTokenStoreConfiguration;

/** An H2 database for tokens. As with Spring, each unit of work has a transaction that is bound to its thread. */
final class Database implements TransactionManager {
    private final String url = "jdbc:h2:mem:" + UUID.randomUUID() + ";DB_CLOSE_DELAY=-1";
    private final ThreadLocal<Connection> current = new ThreadLocal<>();

    JdbcTokenStore tokenStore() {
        JdbcTokenStore store =
                new JdbcTokenStore(this::connection, new JacksonConverter(), JdbcTokenStoreConfiguration.DEFAULT);
        store.createSchema(GenericTokenTableFactory.INSTANCE);
        return store;
    }

    void execute(String sql) throws SQLException {
        try (Connection connection = connection(); Statement statement = connection.createStatement()) {
            statement.execute(sql);
        }
    }

    /** Returns the connection of the thread's transaction, which its user can't close, or else a new one. */
    private Connection connection() throws SQLException {
        Connection shared = current.get();
        if (shared == null) {
            return DriverManager.getConnection(url);
        }
        return (Connection) Proxy.newProxyInstance(getClass().getClassLoader(), new Class<?>[] {Connection.class},
                (proxy, method, arguments) -> method.getName().equals("close") ? null
                        : method.invoke(shared, arguments));
    }

    @Override
    public boolean requiresSameThreadInvocations() {
        return true;
    }

    @Override
    public Transaction startTransaction() {
        Connection outer = current.get();
        Connection connection = unchecked(() -> {
            Connection opened = DriverManager.getConnection(url);
            opened.setAutoCommit(false);
            return opened;
        });
        current.set(connection);
        return new Transaction() {
            @Override
            public void commit() {
                end("COMMIT");
            }

            @Override
            public void rollback() {
                end("ROLLBACK");
            }

            private void end(String how) {
                current.set(outer);
                unchecked(() -> {
                    try (connection) {
                        return !connection.isClosed() && connection.createStatement().execute(how);
                    }
                });
            }
        };
    }

    private static <T> T unchecked(Call<T> call) {
        try {
            return call.run();
        } catch (SQLException e) {
            throw new IllegalStateException(e);
        }
    }

    private interface Call<T> {
        T run() throws SQLException;
    }
}
