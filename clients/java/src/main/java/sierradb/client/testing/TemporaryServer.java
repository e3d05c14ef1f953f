package sierradb.client.testing;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import sierradb.client.Options;
import sierradb.client.SierraDB;

/**
 * A server with a new, empty store on a free port of this machine. It stops and deletes its events at {@link #close()},
 * or when the JVM ends in any way. With JUnit, use {@link SierraDBExtension}.
 *
 * <p>The program is the one that the variable {@code SIERRA_SERVER} names, or that of the artifact {@code
 * sierradb-server}, or {@code sierradb} on the {@code PATH}.
 */
public final class TemporaryServer implements AutoCloseable {
    private static final long PATIENCE_SECONDS = 60; // for the server to start or to stop

    private final Process process;
    private final String address;
    private final List<SierraDB> clients = new CopyOnWriteArrayList<>();

    private TemporaryServer(Process process, String address) {
        this.process = process;
        this.address = address;
    }

    /**
     * Starts a server, and waits until it is ready.
     *
     * @param flags further arguments of {@code sierradb}
     * @throws IllegalStateException if there is no program, or with the server's log if it does not start
     */
    public static TemporaryServer start(String... flags) {
        return start(System.getenv(), flags);
    }

    static TemporaryServer start(Map<String, String> environment, String... flags) {
        return start(ServerProgram.find(environment), environment, flags);
    }

    static TemporaryServer start(Path program, Map<String, String> environment, String... flags) {
        List<String> command = new ArrayList<>(List.of(program.toString(), "--temporary", "--config", "/dev/null"));
        command.addAll(List.of(flags));
        ProcessBuilder builder = new ProcessBuilder(command);
        builder.environment().putAll(environment);
        builder.environment().keySet().removeIf(name -> name.startsWith("SIERRADB_") || name.startsWith("SIERRA_"));
        try {
            Process process = builder.start();
            CompletableFuture<Void> started = killUnlessCompleted(process);
            String address = process.inputReader(UTF_8).readLine();
            // The log is read only after a failure. A server never waits for a reader of its log.
            String log = address == null ? new String(process.getErrorStream().readAllBytes(), UTF_8) : "";
            started.complete(null);
            if (address == null) {
                throw new IllegalStateException(program + " did not start. Its log:\n" + log);
            }
            return new TemporaryServer(process, address);
        } catch (IOException e) {
            String remedy = program.startsWith(ServerProgram.cache(environment))
                    ? ": set XDG_CACHE_HOME to a directory whose file system allows programs to run (no noexec)" : "";
            throw new UncheckedIOException("can't start " + program + remedy, e);
        }
    }

    /** Returns the address of the server, as {@code 127.0.0.1:PORT}. */
    public String address() {
        return address;
    }

    /** Returns a client, which is closed with the server. */
    public SierraDB connect() {
        return connect(Options.defaults());
    }

    /** Returns a client with the given options, which is closed with the server. */
    public SierraDB connect(Options options) {
        SierraDB client = SierraDB.connect(address, options);
        clients.add(client);
        return client;
    }

    /** Closes the clients, and waits until the server has stopped and deleted its events. */
    @Override
    public void close() {
        try {
            clients.forEach(SierraDB::close);
        } finally {
            CompletableFuture<Void> stopped = killUnlessCompleted(process);
            process.destroy(); // sends SIGTERM, and closes the server's input
            process.onExit().join();
            stopped.complete(null);
        }
    }

    /** Kills a process unless the result is completed in time. The process's output stays readable. */
    private static CompletableFuture<Void> killUnlessCompleted(Process process) {
        CompletableFuture<Void> done = new CompletableFuture<Void>().orTimeout(PATIENCE_SECONDS, TimeUnit.SECONDS);
        done.exceptionally(timeout -> {
            process.toHandle().destroyForcibly();
            return null;
        });
        return done;
    }
}
