package sierradb.client.testing;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;
import java.util.jar.JarEntry;
import java.util.jar.JarOutputStream;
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
    void aUserWithoutAnAccountHasTheCacheInHome() {
        Map<String, String> environment = Map.of("HOME", "/variable");
        assertEquals(Path.of("/variable/.cache/sierradb"), ServerProgram.cache(environment, "?"));
        assertEquals(Path.of("/account/.cache/sierradb"), ServerProgram.cache(environment, "/account"));
        assertEquals(Path.of("/xdg/sierradb"), ServerProgram.cache(Map.of("XDG_CACHE_HOME", "/xdg"), "?"));
    }

    @Test
    void aDeniedStartFromTheCacheNamesTheVariable(@TempDir Path dir) throws IOException {
        // A script whose interpreter is not executable is denied like a program on a file system with noexec.
        String script = "#!" + Files.createFile(dir.resolve("interpreter")) + "\n";
        Path jar = dir.resolve("server.jar");
        try (JarOutputStream out = new JarOutputStream(Files.newOutputStream(jar))) {
            out.putNextEntry(new JarEntry("sierradb"));
            out.write(script.getBytes(StandardCharsets.UTF_8));
        }
        Map<String, String> environment = Map.of("XDG_CACHE_HOME", dir.toString());
        Path program = ServerProgram.extract(URI.create("jar:" + jar.toUri() + "!/sierradb").toURL(), environment);
        Exception denied = assertThrows(UncheckedIOException.class, () -> TemporaryServer.start(program, environment));
        assertTrue(denied.getMessage().contains("set XDG_CACHE_HOME"), denied.getMessage());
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
