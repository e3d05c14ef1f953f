package sierradb.client;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BooleanSupplier;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/** The real nodes of a store, on loopback ports. The program is the one that SIERRADB names, or sierradb. */
final class Servers implements AutoCloseable {
    /** How long a test waits for what must happen. */
    static final Duration LONG = Duration.ofMinutes(2);

    private static final String PROGRAM = System.getenv().getOrDefault("SIERRADB", "sierradb");
    // Neither outgoing connections nor the other test suites use these, so a port stays free while its node is down.
    private static final int FIRST_PORT = 29_000;
    private static final int PORTS = 900;
    private static final AtomicInteger NEXT_PORT = new AtomicInteger();

    private final List<Integer> ports = new ArrayList<>();
    private final List<List<String>> commands = new ArrayList<>();
    private final Map<Integer, Process> processes = new ConcurrentHashMap<>();
    private final Thread cleanup = new Thread(() -> processes.values().forEach(Process::destroyForcibly));
    private final Path dir;

    /** Starts the nodes, and waits until they are ready. Flags are for the nodes, and login for the status tool. */
    Servers(Path dir, int nodes, List<String> flags, List<String> login) throws IOException {
        this.dir = Files.createTempDirectory(dir, "store");
        List<String> peers = Stream.generate(() -> "127.0.0.1:" + freePort()).limit(nodes > 1 ? nodes : 0).toList();
        Runtime.getRuntime().addShutdownHook(cleanup);
        for (int i = 0; i < nodes; i++) {
            ports.add(freePort());
            List<String> command = new ArrayList<>(List.of(PROGRAM, "--dir", this.dir.resolve("node" + i).toString(),
                    "--client-address", address(i), "--log", "error"));
            if (nodes > 1) {
                Collections.addAll(command, "--node-count", "" + nodes, "--node-index", "" + i, "--cluster-address",
                        peers.get(i), "--join", String.join(",", peers), "--set", "cluster.name=" + peers.get(0));
            }
            command.addAll(flags);
            commands.add(command);
            start(i);
        }
        if (nodes == 1 && login.isEmpty()) { // the default user may lack the rights that the status tool needs
            try (SierraDB db = connect()) {
                db.waitForCluster(LONG);
            }
            return;
        }
        for (int i = 0; i < nodes; i++) {
            tool(Query.concat(List.of("status", address(i), "--wait", "2m"), login.toArray(String[]::new)));
        }
    }

    Servers(Path dir, String... flags) throws IOException {
        this(dir, 1, List.of(flags), List.of());
    }

    /** Runs a tool of the server, and returns its output. */
    static String tool(List<String> arguments) throws IOException {
        return run(Query.concat(List.of(PROGRAM), arguments.toArray(String[]::new)));
    }

    static String run(List<String> command) throws IOException {
        Process process = new ProcessBuilder(command).redirectErrorStream(true).start();
        String output = new String(process.getInputStream().readAllBytes(), UTF_8);
        assertEquals(0, process.onExit().join().exitValue(), command + ": " + output);
        return output.strip();
    }

    static void waitFor(BooleanSupplier condition) throws InterruptedException {
        assertTrue(Deadline.after(LONG).poll(condition::getAsBoolean, holds -> holds, 20), "waited in vain");
    }

    static int freePort() {
        while (true) {
            int port = FIRST_PORT + NEXT_PORT.getAndIncrement() % PORTS;
            try (ServerSocket probe = new ServerSocket(port, 1, InetAddress.getLoopbackAddress())) {
                return probe.getLocalPort();
            } catch (IOException taken) {
                continue;
            }
        }
    }

    int port(int node) {
        return ports.get(node);
    }

    String address(int node) {
        return "127.0.0.1:" + port(node);
    }

    String addresses() {
        return IntStream.range(0, ports.size()).mapToObj(this::address).collect(Collectors.joining(","));
    }

    /** Returns a strict client that outlasts a busy machine. */
    SierraDB connect() {
        return SierraDB.connect(addresses(), Options.defaults().patience(LONG));
    }

    void start(int node) throws IOException {
        processes.put(node, new ProcessBuilder(commands.get(node)).redirectErrorStream(true)
                .redirectOutput(ProcessBuilder.Redirect.appendTo(dir.resolve(node + ".log").toFile())).start());
    }

    void kill(int node) {
        processes.get(node).destroyForcibly().onExit().join();
    }

    void backUp() throws IOException {
        tool(List.of("backup", "--dir", dir.resolve("node0").toString(), dir.resolve("backup").toString()));
    }

    /** Returns whether the files of a single server lack all that was erased up to a position. */
    boolean verifiesErased(Position position) throws IOException {
        return new ProcessBuilder(PROGRAM, "verify", "--dir", dir.resolve("node0").toString(), "--erased",
                position.toString()).redirectOutput(ProcessBuilder.Redirect.DISCARD).start().onExit().join()
                .exitValue() == 0;
    }

    /** Replaces the store of a single server by its backup. */
    void restore() throws IOException {
        kill(0);
        Files.move(dir.resolve("node0"), Files.createTempDirectory(dir, "lost").resolve("node0"));
        tool(List.of("restore", dir.resolve("backup").toString(), dir.resolve("node0").toString()));
        start(0);
    }

    @Override
    public void close() {
        processes.keySet().forEach(this::kill);
        Runtime.getRuntime().removeShutdownHook(cleanup);
    }
}
