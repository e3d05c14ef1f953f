package sierradb.axon;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Path;
import java.util.concurrent.atomic.AtomicInteger;
import org.axonframework.conversion.json.JacksonConverter;
import org.axonframework.messaging.eventhandling.conversion.DelegatingEventConverter;
import org.axonframework.messaging.eventhandling.conversion.EventConverter;
import sierradb.client.Position;

/** A real node on a loopback port. The program is the one that SIERRADB names, or sierradb. */
final class Server implements AutoCloseable {
    static final EventConverter CONVERTER = new DelegatingEventConverter(new JacksonConverter());
    static final String PROGRAM = System.getenv().getOrDefault("SIERRADB", "sierradb");

    // Neither outgoing connections nor the other test suites use these, so a port stays free while its node is down.
    private static final AtomicInteger NEXT_PORT = new AtomicInteger(29_900);

    private final Path dir;
    private final String address = "127.0.0.1:" + freePort();
    private final Thread cleanup = new Thread(this::kill);
    private Path data;
    private volatile Process process;

    Server(Path dir) throws IOException {
        this.dir = dir;
        data = dir.resolve("data");
        Runtime.getRuntime().addShutdownHook(cleanup);
        start();
    }

    static String run(String... command) throws IOException {
        Process tool = new ProcessBuilder(command).redirectErrorStream(true).start();
        String output = new String(tool.getInputStream().readAllBytes(), UTF_8);
        assertEquals(0, tool.onExit().join().exitValue(), output);
        return output;
    }

    String address() {
        return address;
    }

    void restart() throws IOException {
        kill();
        start();
    }

    /** Takes a backup, and returns its folder. */
    Path backup() throws IOException {
        Path backup = dir.resolve("backup");
        run(PROGRAM, "backup", "--dir", data.toString(), backup.toString());
        return backup;
    }

    /** Fails if the files still have something that was erased up to a position. */
    void verifyErased(Position position) throws IOException {
        run(PROGRAM, "verify", "--dir", data.toString(), "--erased", position.toString());
    }

    /** Replaces the store with a backup, at the same address. */
    void restore(Path backup) throws IOException {
        kill();
        data = dir.resolve("restored");
        run(PROGRAM, "restore", backup.toString(), data.toString());
        start();
    }

    void start() throws IOException {
        process = new ProcessBuilder(PROGRAM, "--dir", data.toString(), "--client-address", address)
                .redirectErrorStream(true).redirectOutput(dir.resolve("log").toFile()).start();
        run(PROGRAM, "status", address, "--wait", "2m");
    }

    void kill() {
        process.destroyForcibly().onExit().join();
    }

    private static int freePort() {
        while (true) {
            try (ServerSocket probe =
                    new ServerSocket(NEXT_PORT.getAndIncrement(), 1, InetAddress.getLoopbackAddress())) {
                return probe.getLocalPort();
            } catch (IOException taken) {
                continue;
            }
        }
    }

    @Override
    public void close() {
        kill();
        Runtime.getRuntime().removeShutdownHook(cleanup);
    }
}
