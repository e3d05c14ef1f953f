import com.sun.net.httpserver.HttpServer;
import java.net.InetSocketAddress;
import java.net.URI;
import java.sql.Connection;
import java.time.Duration;
import java.util.concurrent.Executors;
import javax.sql.DataSource;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.*;
import sierradb.client.*;
import sierradb.client.jackson.Codecs;

/** Runs the class Sales, which the test appends from the manual. With an address, it also serves requests. */
class Shop {
    public static void main(String[] args) throws Exception {
        var pool = new org.apache.tomcat.jdbc.pool.DataSource(); // it passes a connection on as it gets it back
        pool.setDriverClassName("org.postgresql.Driver");
        pool.setUrl("jdbc:postgresql://%s:%s/%s?autosave=always&cleanupSavepoints=true"
                .formatted(System.getenv("PGHOST"), System.getenv("PGPORT"), System.getenv("PGDATABASE")));
        pool.setUsername(System.getenv("PGUSER"));
        pool.setInitialSize(1);
        pool.setTestOnBorrow(true);
        SierraDB db = SierraDB.connect(System.getenv("EVENTS"));
        ReadModel sales = Sales.start(db, new TransactionAwareDataSourceProxy(pool));
        if (args.length > 0) {
            serve(URI.create("http://" + args[0]), db, sales, pool);
        }
    }

    private static void serve(URI address, SierraDB db, ReadModel sales, DataSource pool) throws Exception {
        var jdbc = new JdbcTemplate(pool);
        var transactions = new DataSourceTransactionManager(pool);
        HttpServer server = HttpServer.create(new InetSocketAddress(address.getHost(), address.getPort()), 0);
        server.setExecutor(Executors.newCachedThreadPool());
        server.createContext("/", exchange -> {
            try (exchange) {
                String stream = exchange.getRequestURI().getPath().substring(1);
                jdbc.update("INSERT INTO requests DEFAULT VALUES");
                var undone = transactions.getTransaction(null);
                jdbc.update("INSERT INTO requests DEFAULT VALUES");
                db.append(NewEvent.of(stream, "Paid", "{\"cents\": 1}"));
                sales.await(Duration.ofSeconds(60));
                String cents = jdbc.queryForObject("SELECT cents FROM totals WHERE stream = ?", String.class, stream);
                transactions.rollback(undone);
                exchange.sendResponseHeaders(200, cents.length());
                exchange.getResponseBody().write(cents.getBytes());
            } catch (Exception e) {
                e.printStackTrace();
            }
        });
        server.start();
    }
}
