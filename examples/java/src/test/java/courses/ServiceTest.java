package courses;

import static org.junit.jupiter.api.Assertions.assertEquals;

import courses.Catalog.CourseRow;
import java.util.List;
import java.util.UUID;
import org.junit.jupiter.api.RepeatedTest;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.boot.test.context.TestConfiguration;
import org.springframework.boot.test.web.server.LocalServerPort;
import org.springframework.context.annotation.Bean;
import org.springframework.test.annotation.DirtiesContext;
import org.springframework.web.client.RestClient;
import sierradb.client.SierraDB;
import sierradb.client.testing.TemporaryServer;

/**
 * Each test gets a new Spring context with an empty store. The SQL database outlasts them, as a developer's PostgreSQL
 * would, so reset.sql empties the read model before it starts.
 */
@SpringBootTest(webEnvironment = SpringBootTest.WebEnvironment.RANDOM_PORT, properties = {
        "DATA=target/data", "DATABASE_URL=", "SECRET=a secret of the tests",
        "spring.sql.init.data-locations=classpath:reset.sql", "spring.main.allow-bean-definition-overriding=true"})
@DirtiesContext(classMode = DirtiesContext.ClassMode.AFTER_EACH_TEST_METHOD)
class ServiceTest {
    /** As a bean, the server stops after the read model and the workers that use it. */
    @TestConfiguration(proxyBeanMethods = false)
    static class EmptyStore {
        @Bean
        TemporaryServer server() {
            return TemporaryServer.start();
        }

        /** Replaces the application's bean of this name. */
        @Bean
        SierraDB db(TemporaryServer server) {
            return server.connect();
        }
    }

    @RepeatedTest(2)
    void listsOnlyItsOwnCourse(@LocalServerPort int port) {
        RestClient service = RestClient.create("http://127.0.0.1:" + port);
        String key = UUID.randomUUID().toString();
        service.post().uri("/courses").header("Idempotency-Key", key).body(new Events.Offer("Knots", 1, 1500))
                .retrieve().toBodilessEntity();

        CourseRow[] listed = service.get().uri("/courses").retrieve().body(CourseRow[].class);

        assertEquals(List.of(new CourseRow(key, "Knots", 1, 1500, 0)), List.of(listed));
    }
}
