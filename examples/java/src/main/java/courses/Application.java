package courses;

import com.zaxxer.hikari.HikariDataSource;
import java.io.IOException;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import org.slf4j.LoggerFactory;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.annotation.Bean;
import org.springframework.core.env.Environment;
import org.springframework.jdbc.core.simple.JdbcClient;
import sierradb.client.SierraDB;

/** Starts the service. At its end, Spring answers the last request, and then closes each bean before those it uses. */
@SpringBootApplication(proxyBeanMethods = false)
public class Application {
    /** Runs until it gets a signal, or until its read model or a worker has failed. */
    public static void main(String[] args) {
        Environment started = SpringApplication.run(Application.class, args).getEnvironment();
        System.out.println("listening on http://127.0.0.1:" + started.getProperty("local.server.port"));
    }

    /** A read model or a worker ends with an error only if no retry can cure that. */
    static void stopAtFailureOf(CompletableFuture<Void> done) {
        done.exceptionallyAsync(failure -> { // the shutdown waits for the thread that has failed
            LoggerFactory.getLogger(Application.class).error("the service stops", failure);
            System.exit(1);
            return null;
        });
    }

    @Bean
    Settings settings(Environment variables) throws IOException {
        return Settings.of(variables);
    }

    @Bean
    LocalStore localStore(Settings settings) {
        return new LocalStore(settings.data());
    }

    @Bean
    SierraDB db(Settings settings, LocalStore local) throws IOException, InterruptedException {
        String address = settings.address().isEmpty() ? local.start() : settings.address();
        SierraDB db = SierraDB.connect(address);
        db.waitForCluster(Duration.ofMinutes(1));
        return db;
    }

    @Bean
    HikariDataSource dataSource(Settings settings) {
        HikariDataSource pool = settings.openPool(10);
        Catalog.createCheckpoints(JdbcClient.create(pool)); // before Spring runs schema.sql
        return pool;
    }
}
