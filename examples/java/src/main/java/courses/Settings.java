package courses;

import com.zaxxer.hikari.HikariDataSource;
import java.io.IOException;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import org.springframework.core.env.Environment;

/** The variables of the README. Without an address or a database, the service provides its own. */
record Settings(String address, String secret, Path data, String database, Duration timeToPay) {
    static Settings of(Environment variables) throws IOException {
        String address = variables.getProperty("SIERRADB", "");
        String secret = variables.getProperty("SECRET", "");
        if (!address.isEmpty() && secret.isEmpty()) {
            throw new IllegalStateException("SIERRADB needs SECRET, which must be the same in all instances");
        }
        Path data = Files.createDirectories(Path.of(variables.getProperty("DATA", "data")).toAbsolutePath());
        double seconds = variables.getProperty("PAYMENT_SECONDS", Double.class, 600.0);
        return new Settings(address, secret.isEmpty() ? LocalStore.secretIn(data) : secret, data,
                variables.getProperty("DATABASE_URL", ""), Duration.ofMillis(Math.round(seconds * 1000)));
    }

    HikariDataSource openPool(int size) {
        HikariDataSource pool = new HikariDataSource();
        pool.setMaximumPoolSize(size);
        if (database.isEmpty()) {
            pool.setJdbcUrl("jdbc:h2:" + data.resolve("catalog") + ";DB_CLOSE_ON_EXIT=FALSE");
            return pool;
        }
        String authority = URI.create(database).getAuthority(); // getUserInfo is null for a host such as my_db
        int at = authority == null ? -1 : authority.lastIndexOf('@');
        pool.setJdbcUrl("jdbc:postgresql://" + database.replaceFirst("^\\w+://([^/]*@)?", ""));
        String[] login = (at < 0 ? System.getProperty("user.name") : authority.substring(0, at)).split(":", 2);
        pool.setUsername(login[0]);
        pool.setPassword(login.length > 1 ? login[1] : null);
        pool.addDataSourceProperty("logServerErrorDetail", "false"); // an error must not copy personal data into a log
        return pool;
    }
}
