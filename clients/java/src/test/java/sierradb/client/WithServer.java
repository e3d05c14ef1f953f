package sierradb.client;

import java.io.IOException;
import java.nio.file.Path;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.TestInfo;
import org.junit.jupiter.api.io.TempDir;

/** Gives each subclass a server with one bucket, and each of its tests a client. */
abstract class WithServer {
    private static final Map<Class<?>, Servers> BY_CLASS = new ConcurrentHashMap<>();

    private final SierraDB db = server().connect();

    @BeforeAll
    static void start(TestInfo tests, @TempDir Path dir) throws IOException {
        BY_CLASS.put(tests.getTestClass().orElseThrow(), new Servers(dir, "--set", "bucket.count=1"));
    }

    @AfterAll
    static void stop(TestInfo tests) {
        BY_CLASS.remove(tests.getTestClass().orElseThrow()).close();
    }

    Servers server() {
        return BY_CLASS.get(getClass());
    }

    SierraDB client() {
        return db;
    }

    @AfterEach
    void close() {
        db.close();
    }
}
