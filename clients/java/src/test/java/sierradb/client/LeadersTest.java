package sierradb.client;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.net.URI;
import java.nio.file.Path;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestFactory;
import org.junit.jupiter.api.io.TempDir;

/** Appends with {@link Options#appendToLeaders}. */
class LeadersTest {
    private static final int STREAMS = 16;
    private static final Pattern APPENDS =
            Pattern.compile("(?i)command_duration_seconds_count\\{command=\"eappend\"} (\\d+)");

    @TestFactory
    Stream<DynamicTest> routes() throws IOException {
        return Fields.cases("routes.json", "stream", c -> {
            UUID key = c.uuid("key");
            assertEquals(Optional.of(key), Route.parseKey("{" + c.text("stream") + "}"));
            assertEquals(Optional.of(key), Route.parseKey(key.toString()));
            assertEquals(c.number("bucket"),
                    Route.bucketOf(key, (int) c.number("partitions"), (int) c.number("buckets")));
        });
    }

    @TestFactory
    Stream<DynamicTest> reportedAddresses() throws IOException {
        return Fields.cases("reported-addresses.json", "name", c -> {
            Address dialed = Address.parseAll((c.flag("verified") ? "rediss://" : "") + c.text("dialed")).get(0);
            Address remote = dialed.at(c.text("remote")).orElseThrow();
            assertEquals(c.flag("allowed"), dialed.allows(
                    dialed.at(c.text("other")).orElseThrow(), remote.ip().orElseThrow(), c.text("reported")));
        });
    }

    @Test
    void aSingleNodeGetsAllAppends(@TempDir Path dir) throws IOException, InterruptedException {
        try (Servers servers = new Servers(dir); Writer writer = new Writer(servers.address(0), "a-")) {
            writer.round();
            writer.awaitRouting(servers, 1);
        }
    }

    @Test
    void appendsGoToTheLeadersThatCanBeReached(@TempDir Path dir) throws IOException, InterruptedException {
        try (Servers servers = new Servers(dir, 3, List.of(), List.of());
                Writer writer = new Writer(servers.address(0), "a-")) {
            writer.awaitRouting(servers, 3);
            assertThrows(WrongVersionException.class,
                    () -> writer.db.append(NewEvent.of(writer.prefix + 0, "Routed").expected(Expected.EMPTY)));

            // One reported address leads to another store, and nothing answers at the other.
            try (Servers other = new Servers(dir);
                    Listener deaf = new Listener(socket -> socket.getInputStream().readAllBytes());
                    Proxy proxy = new Proxy(servers.port(0));
                    Writer misled = new Writer(proxy.address(), "b-")) {
                proxy.replaceInReplies(servers.address(0), proxy.address()); // or no reported address is tried
                proxy.replaceInReplies(servers.address(1), other.address(0));
                proxy.replaceInReplies(servers.address(2), deaf.address());
                Servers.waitFor(() -> {
                    misled.round();
                    return deaf.connections() > 1; // a whole refresh has passed
                });
                assertEquals(0, appendsAt(other, 0));
            }

            writer.awaitRouting(servers, 3);
            servers.kill(2);
            writer.round();
            writer.awaitRouting(servers, 2);
        }
    }

    /** Returns how often the clients of a node have sent it EAPPEND. */
    private static int appendsAt(Servers servers, int node) {
        try (InputStream in = URI.create("http://" + servers.address(node) + "/metrics").toURL().openStream()) {
            Matcher count = APPENDS.matcher(new String(in.readAllBytes(), UTF_8));
            return count.find() ? Integer.parseInt(count.group(1)) : 0;
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Appends to streams in all buckets, and checks by their versions that no event is lost or stored twice. */
    private static final class Writer implements AutoCloseable {
        private final String prefix;
        private final SierraDB db;
        private long rounds;

        Writer(String address, String prefix) {
            this.prefix = prefix;
            db = SierraDB.connect(address, Options.defaults().patience(Servers.LONG).appendToLeaders(true));
        }

        /** Appends once to each stream, and returns the partitions. */
        List<Integer> round() {
            List<Commit> commits = IntStream.range(0, STREAMS)
                    .mapToObj(i -> db.append(NewEvent.of(prefix + i, "Routed"))).toList();
            for (Commit commit : commits) {
                assertEquals(List.of(rounds), commit.versions());
            }
            rounds++;
            return commits.stream().map(Commit::partition).toList();
        }

        /** Appends until each of the first nodes gets exactly the appends of the buckets that it leads. */
        void awaitRouting(Servers servers, int nodes) throws InterruptedException {
            Servers.waitFor(() -> {
                List<ClusterState.Bucket> buckets = db.cluster().buckets();
                int[] before = IntStream.range(0, nodes).map(node -> appendsAt(servers, node)).toArray();
                List<Integer> leaders =
                        round().stream().map(p -> buckets.get(p % buckets.size()).leader().orElse(-1)).toList();
                return IntStream.range(0, nodes).allMatch(node -> leaders.contains(node)
                        && appendsAt(servers, node) - before[node] == Collections.frequency(leaders, node));
            });
        }

        @Override
        public void close() {
            db.close();
        }
    }
}
