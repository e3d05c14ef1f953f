package sierradb.client.testing;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Nested;
import org.junit.jupiter.api.RepeatedTest;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;
import sierradb.client.Expected;
import sierradb.client.NewEvent;
import sierradb.client.SierraDB;
import sierradb.client.SierraException;

/** .ci/server-packages tests the extension with the server's jar. */
class TemporaryServerTest {
    @Nested
    @ExtendWith(SierraDBExtension.class)
    class AServerForEachTest {
        @BeforeEach
        void begin(SierraDB db) {
            db.append(NewEvent.of("a", "Made").expected(Expected.EMPTY));
        }

        @RepeatedTest(2)
        void hasAStrictClient(SierraDB db) {
            assertEquals(1, db.read("a").count());
            assertThrows(SierraException.class, () -> db.append(NewEvent.of("a", "Made").tags(" blank")));
        }
    }

    @Nested
    class AServerForTheClass {
        @RegisterExtension
        static final SierraDBExtension SIERRADB = SierraDBExtension.withFlags("--set", "bucket.count=2");

        private static String shared;

        @BeforeAll
        static void begin(TemporaryServer server) {
            shared = server.address();
        }

        @RepeatedTest(2)
        void outlivesItsTests(TemporaryServer server, SierraDB db) {
            assertEquals(shared, server.address());
            assertEquals(2, db.cluster().buckets().size());
        }
    }

    @Test
    void readsNoSettingsAndLeavesNothing(@TempDir Path dir) {
        Map<String, String> environment = new HashMap<>(System.getenv());
        environment.putAll(Map.of("TMPDIR", dir.toString(), "SIERRADB_DIR", "events", "SIERRA_NODE_ZONE", "a"));
        try (TemporaryServer server = TemporaryServer.start(environment)) {
            assertEquals(0, server.connect().append(NewEvent.of("a", "Made")).version());
            assertEquals(1, dir.toFile().list().length);
        }
        assertEquals(0, dir.toFile().list().length);
    }

    @Test
    void aFailedStartNamesItsCause(@TempDir Path dir) {
        assertFails("dir can't be set with --temporary", System.getenv(), "--dir", dir.toString());
        assertFails("SIERRA_SERVER is \"missing\"", Map.of("SIERRA_SERVER", "missing"));
        assertFails("sierradb:sierradb-server with the classifier", Map.of("PATH", dir.toString()));
    }

    @Test
    void namesThePlatformsOfARelease() {
        assertEquals("linux-x86_64", ServerProgram.classifier("Linux", "amd64"));
        assertEquals("linux-aarch_64", ServerProgram.classifier("Linux", "aarch64"));
        assertEquals("osx-x86_64", ServerProgram.classifier("Mac OS X", "x86_64"));
        assertEquals("osx-aarch_64", ServerProgram.classifier("Mac OS X", "aarch64"));
    }

    private static void assertFails(String text, Map<String, String> environment, String... flags) {
        String message =
                assertThrows(IllegalStateException.class, () -> TemporaryServer.start(environment, flags)).getMessage();
        assertTrue(message.contains(text), message);
    }
}
