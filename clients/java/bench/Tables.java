package sierradb.bench;

import com.zaxxer.hikari.HikariDataSource;
import java.net.URI;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.HashMap;
import java.util.Map;
import java.util.stream.Stream;
import sierradb.bench.Harness.Action;
import sierradb.bench.Harness.Request;

/** The table of orders in PostgreSQL. */
final class Tables {
    static final HikariDataSource POOL = connect(URI.create(System.getenv("BENCH_POSTGRES")));
    static final String UPSERT =
            "INSERT INTO orders VALUES (?, ?) ON CONFLICT (id) DO UPDATE SET cents = orders.cents + excluded.cents";

    private Tables() {
    }

    private static HikariDataSource connect(URI url) {
        String[] login = url.getUserInfo().split(":");
        var pool = new HikariDataSource();
        pool.setJdbcUrl("jdbc:postgresql://%s:%d%s?%s".formatted(url.getHost(), url.getPort(), url.getPath(),
                url.getQuery()));
        pool.setUsername(login[0]);
        pool.setPassword(login[1]);
        pool.setMaximumPoolSize(4);
        return pool;
    }

    /** Times calls that fill the empty table. The result is the sum of its cents. */
    static void measure(Request r, Action<Integer> call) throws Exception {
        try (Connection sql = POOL.getConnection(); var statement = sql.createStatement()) {
            statement.execute("TRUNCATE orders");
            Harness.timed(() -> {
                for (int i = 0; i < r.calls(); i++) {
                    call.run(i);
                }
                var sum = statement.executeQuery("SELECT sum(cents) FROM orders");
                sum.next();
                return sum.getLong(1);
            });
        }
    }

    static void execute(Connection sql, String text, Object... values) throws SQLException {
        try (var statement = sql.prepareStatement(text)) {
            for (int i = 0; i < values.length; i++) {
                statement.setObject(i + 1, values[i]);
            }
            statement.executeUpdate();
        }
    }

    static Map<String, Integer> loadRows(Connection sql, Stream<String> streams) throws SQLException {
        try (var statement = sql.prepareStatement("SELECT id, cents FROM orders WHERE id = ANY(?)")) {
            statement.setObject(1, streams.toArray(String[]::new));
            Map<String, Integer> rows = new HashMap<>();
            var found = statement.executeQuery();
            while (found.next()) {
                rows.put(found.getString(1), found.getInt(2));
            }
            return rows;
        }
    }

    static void saveRows(Connection sql, Map<String, Integer> rows) throws SQLException {
        String save = "INSERT INTO orders SELECT * FROM unnest(?::text[], ?::int[])"
                + " ON CONFLICT (id) DO UPDATE SET cents = excluded.cents";
        execute(sql, save, rows.keySet().toArray(String[]::new), rows.values().toArray(Integer[]::new));
    }
}
