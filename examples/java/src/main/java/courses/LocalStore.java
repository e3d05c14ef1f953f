package courses;

import java.io.File;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.security.SecureRandom;
import java.util.HexFormat;
import java.util.Optional;
import java.util.stream.Stream;

/** What the service provides for itself if it is not given a store: a server and a secret. */
final class LocalStore implements AutoCloseable {
    // The inner shell stops the server when its input closes, and so also if this process is killed. In a process
    // group of their own, both outlive Ctrl-C until the requests have ended.
    private static final String UNTIL_END_OF_INPUT =
            "trap '' INT; set -m; sh -c '\"$@\" & read -r _; kill $!; wait' sh \"$@\" & set +m; wait";

    private final Path data;
    private Process server;

    LocalStore(Path data) {
        this.data = data;
    }

    /** Returns the address of a new server that keeps its events in the service's directory. */
    String start() throws IOException, InterruptedException {
        String address;
        try (ServerSocket free = new ServerSocket(0, 1, InetAddress.getByName("127.0.0.1"))) {
            address = "127.0.0.1:" + free.getLocalPort();
        }
        server = new ProcessBuilder("bash", "-c", UNTIL_END_OF_INPUT, "bash", program().toString(),
                "--dir", data.resolve("events").toString(), "--client-address", address, "--log", "warn")
                .inheritIO().redirectInput(ProcessBuilder.Redirect.PIPE).start();
        return address;
    }

    private Path program() throws IOException, InterruptedException {
        Optional<Path> installed = Stream.of(System.getenv("PATH").split(File.pathSeparator))
                .map(folder -> Path.of(folder, "sierradb")).filter(Files::isRegularFile).findFirst();
        if (installed.isPresent()) {
            return installed.get();
        }
        Path built = data.resolve("sierradb");
        ProcessBuilder go = new ProcessBuilder("go", "-C", "../..", "build", "-o", built.toString(), "./cmd/sierradb");
        if (go.inheritIO().start().waitFor() != 0) {
            throw new IOException("can't build the server: put sierradb on the PATH, or set SIERRADB");
        }
        return built;
    }

    static String secretIn(Path data) throws IOException {
        Path file = data.resolve("secret");
        if (!Files.exists(file)) {
            byte[] secret = new byte[32];
            new SecureRandom().nextBytes(secret);
            Path draft = Files.createTempFile(data, "secret", ""); // a crash must not leave an empty secret
            Files.writeString(draft, HexFormat.of().formatHex(secret), StandardOpenOption.SYNC);
            Files.move(draft, file, StandardCopyOption.ATOMIC_MOVE);
        }
        return Files.readString(file).strip();
    }

    @Override
    public void close() throws IOException {
        if (server != null) {
            server.getOutputStream().close();
            server.onExit().join();
        }
    }
}
