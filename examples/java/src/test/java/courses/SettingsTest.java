package courses;

import static org.junit.jupiter.api.Assertions.assertEquals;

import com.zaxxer.hikari.HikariDataSource;
import java.nio.file.Path;
import java.time.Duration;
import org.junit.jupiter.api.Test;

class SettingsTest {
    @Test
    void theUrlOfTheDatabaseHasTheLogin() {
        Settings settings = new Settings("", "", Path.of(""), "postgres://ada:p%40ss@my_db/shop", Duration.ZERO);
        try (HikariDataSource pool = settings.openPool(1)) {
            assertEquals("jdbc:postgresql://my_db/shop", pool.getJdbcUrl());
            assertEquals("ada", pool.getUsername());
            assertEquals("p@ss", pool.getPassword());
        }
    }

    @Test
    void theUrlNeedsNoHost() {
        try (HikariDataSource pool = new Settings("", "", Path.of(""), "postgres:///shop", Duration.ZERO).openPool(1)) {
            assertEquals("jdbc:postgresql:///shop", pool.getJdbcUrl());
            assertEquals(System.getProperty("user.name"), pool.getUsername());
        }
    }
}
