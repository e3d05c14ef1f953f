package sierradb.client;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestFactory;

/** The order of appends with {@link Options#appendToLeaders}, at nodes whose clocks differ. */
class TicksTest {
    private static final Instant COMMITTED = Instant.parse("2026-01-01T00:00:00Z");
    private static final Map<String, Consumer<SierraDB>> CAUSES = Map.of(
            "append at the current node", db -> db.append(eventIn(0, "Cause")),
            "append at the leader", db -> db.append(eventIn(1, "Cause")),
            "append after a timeout", db -> db.append(causeWith("unknown")),
            "refusal", db -> assertThrows(SierraException.class, () -> db.append(causeWith("refused"))),
            "read", db -> db.version(streamIn(0)),
            "read at the leader", db -> db.version(streamIn(1)));
    private static final Map<String, Consumer<SierraDB>> EFFECTS = Map.of(
            "append at the current node", db -> db.append(eventIn(0, "Effect")),
            "append at the leader", db -> db.append(eventIn(1, "Effect")),
            "condition", db -> db.appendUnless(streamIn(1), Query.all(), 0, List.of(eventIn(1, "Effect"))),
            "repeatable command", db -> db.executeRepeatable("EAPPEND", "s", "Effect"),
            "raw command", db -> db.execute("EAPPEND", "s", "Effect"));

    @TestFactory
    Stream<DynamicTest> aCauseComesBeforeItsEffect() {
        return CAUSES.keySet().stream().flatMap(cause -> EFFECTS.keySet().stream()
                .map(effect -> DynamicTest.dynamicTest(cause + ", then " + effect, () -> {
                    try (Pair pair = new Pair()) {
                        pair.awaitRouting();
                        CAUSES.get(cause).accept(pair.db);
                        EFFECTS.get(effect).accept(pair.db);
                        pair.assertOrder();
                    }
                })));
    }

    @Test
    void aReadGoesToANodeThatHasTheStream() throws IOException, InterruptedException {
        for (boolean isMirrored : List.of(false, true)) {
            try (Pair pair = new Pair()) {
                pair.isMirrored = isMirrored;
                pair.awaitRouting();
                assertEquals(0, pair.db.version(streamIn(1) + "unknown").orElseThrow()); // which the leader fails
                assertEquals(0, pair.db.version(streamIn(1)).orElseThrow());
                assertEquals(isMirrored ? List.of(2, 0) : List.of(1, 2),
                        List.of(pair.count(0, "ESVER"), pair.count(1, "ESVER")));
            }
        }
    }

    @Test
    void readsAreRoutedByDefaultAndNeedNoTicks() throws IOException, InterruptedException {
        try (Pair pair = new Pair(false)) {
            Servers.waitFor(() -> pair.db.version(streamIn(1)).isPresent() && pair.count(1, "ESVER") > 0);
            pair.db.append(eventIn(1, "Effect"));
            assertEquals(0, pair.count(1, "EAPPEND") + pair.count(0, "ETICK") + pair.count(1, "ETICK"));
        }
    }

    /** The first nodes of a new cluster have all buckets only until the replicas have moved. */
    @Test
    void readsAreRoutedSoonAfterTheReplicasHaveMoved() throws IOException, InterruptedException {
        try (Pair pair = new Pair(false, 0)) {
            pair.isMirrored = true;
            pair.isMoving = true;
            Servers.waitFor(() -> pair.db.version(streamIn(1)).isPresent() && pair.count(0, "ECLUSTER") > 1);
            pair.isMirrored = false;
            pair.isMoving = false;
            Servers.waitFor(() -> pair.db.version(streamIn(1)).isPresent() && pair.count(1, "ESVER") > 0);
        }
    }

    /** A leader refuses events that are too new only in a read from a version. */
    @Test
    void aSearchByTimeStaysAtTheUsualNode() throws IOException, InterruptedException {
        Aggregate<Integer> before = new Aggregate<>(() -> 0, (count, e) -> count + 1).at(COMMITTED.minusSeconds(1));
        try (Pair pair = new Pair(false)) {
            Servers.waitFor(() -> pair.db.load(streamIn(1), before).state() == 0 && pair.count(1, "ESCAN") > 0);
            assertEquals(0, pair.count(1, "EREAD"));
        }
    }

    @Test
    void anotherStoreIsLeftOnceItHasToldItsId() throws IOException, InterruptedException {
        try (Pair pair = new Pair(false)) {
            pair.isImpostor = true;
            Servers.waitFor(() -> pair.db.version(streamIn(1)).isPresent() && pair.count(1, "CLIENT") > 0
                    && pair.openAtLeader.get() == 0);
            assertEquals(0, pair.count(1, "ESVER"));
        }
    }

    @Test
    void appendsAloneAskForNoTick() throws IOException, InterruptedException {
        try (Pair pair = new Pair()) {
            pair.awaitRouting();
            IntStream.range(0, 100).forEach(i -> pair.db.append(eventIn(i % 2, "Plain")));
            // Each connection and each refresh of the leaders asks once.
            assertTrue(pair.count(0, "ETICK") + pair.count(1, "ETICK") < 25);
        }
    }

    @Test
    void aReplyReplacesOnlyTheTickThatWasNamed() {
        Ticks ticks = new Ticks();
        ticks.note(0, 1000);
        ticks.note(0, 7);
        assertEquals(1000, ticks.highest());
        ticks.note(1000, 5);
        assertEquals(7, ticks.highest());
    }

    @Test
    void fewAppendsAskForNoLeaders() throws IOException, InterruptedException {
        try (Pair pair = new Pair()) {
            for (int i = 1; i < 8; i++) { // a refresh needs four for each partition
                pair.db.append(eventIn(1, "Plain"));
            }
            Servers.waitFor(() -> Thread.getAllStackTraces().keySet().stream()
                    .noneMatch(thread -> thread.getName().equals("sierradb-leaders")));
            assertEquals(0, pair.count(0, "ECLUSTER"));
            pair.db.append(eventIn(1, "Plain"));
            Servers.waitFor(() -> pair.count(0, "ECLUSTER") == 1);
        }
    }

    /** The connections to the leaders may be why a node has no room for one that the client needs more. */
    @Test
    void aFailedDialGivesUpTheConnectionsToTheLeaders() throws IOException, InterruptedException {
        try (Pair pair = new Pair()) {
            pair.awaitRouting();
            pair.isFull = true;
            Listener.beside(() -> pair.db.execute("PING")); // which does not have the leaders refreshed
            Servers.waitFor(() -> pair.openAtLeader.get() == 0);
        }
    }

    private static String streamIn(int bucket) {
        return IntStream.iterate(0, i -> i + 1).mapToObj(i -> "{" + i + "}")
                .filter(stream -> Route.bucketOf(Route.keyOf(stream), 2, 2) == bucket).findFirst().orElseThrow();
    }

    private static NewEvent eventIn(int bucket, String name) {
        return NewEvent.of(streamIn(bucket), name);
    }

    /** The payload tells the nodes which error to answer. */
    private static NewEvent causeWith(String payload) {
        return NewEvent.of(streamIn(1), "Cause", payload.getBytes(UTF_8));
    }

    /**
     * Two nodes whose clocks never hear of each other. Node i leads bucket i, and the client's current node is 0. An
     * event with the name Cause gets a tick far above both clocks.
     */
    private static final class Pair implements AutoCloseable {
        private final List<Listener> nodes = new ArrayList<>();
        private final AtomicInteger openAtLeader = new AtomicInteger();
        private final SierraDB db;
        private final Map<String, Integer> commands = new HashMap<>(); // guarded by this, as are the ticks
        private final long[] clocks = new long[2];
        private long cause;
        private long effect;
        private volatile boolean isFull; // node 0 closes each connection
        private volatile boolean isMirrored; // node 0 has a replica of both buckets
        private volatile boolean isMoving; // the cluster is not settled
        private volatile boolean isImpostor; // node 1 belongs to another store

        Pair() throws IOException {
            this(true);
        }

        Pair(boolean routesAppends) throws IOException {
            this(routesAppends, LeaderTimes.DEFAULT.pauseMinSeconds());
        }

        /** The client gives up no leader for being slow, and its longest pause outlasts the test. */
        Pair(boolean routesAppends, int pauseMinSeconds) throws IOException {
            for (int node : List.of(0, 1)) {
                Map<String, Object> hello = FakeNode.hello("0.12.0", id(node));
                nodes.add(new Listener(socket -> {
                    openAtLeader.addAndGet(node);
                    try {
                        FakeNode.serve(socket, hello, words -> node == 0 && isFull ? null : answer(node, words));
                    } finally {
                        openAtLeader.addAndGet(-node);
                    }
                }));
            }
            Options options = Options.defaults().patience(Servers.LONG).appendToLeaders(routesAppends)
                    .leaderTimes(new LeaderTimes((int) Servers.LONG.toMillis(), pauseMinSeconds, 3600));
            db = SierraDB.connect(nodes.get(0).address(), options);
        }

        private static String id(int node) {
            return new UUID(1, node).toString();
        }

        void awaitRouting() throws InterruptedException {
            Servers.waitFor(() -> {
                db.append(eventIn(1, "First"));
                return count(1, "EAPPEND") > 0;
            });
        }

        synchronized int count(int node, String command) {
            return commands.getOrDefault(node + command, 0);
        }

        synchronized void assertOrder() {
            assertTrue(effect > cause, "the effect has the tick " + effect + ", and its cause " + cause);
        }

        private synchronized String answer(int node, List<String> words) {
            String name = words.get(0);
            commands.merge(node + name, 1, Integer::sum);
            int at = words.indexOf("AFTER_TICK");
            if (at >= 0 && (name.equals("EAPPEND") ? at < 3 : at != 1)) {
                return FakeNode.error("SYNTAX unexpected AFTER_TICK");
            }
            clocks[node] = Math.max(clocks[node], at < 0 ? 0 : Long.parseLong(words.get(at + 1))) + 1;
            if (name.equals("ESVER") || words.contains("Cause")) {
                cause = Math.max(clocks[0], clocks[1]) + 1_000_000;
                clocks[node] = cause;
                if (name.equals("ESVER")) { // or node 1 would refuse the read
                    clocks[0] = cause;
                }
            } else if (words.contains("Effect")) {
                effect = clocks[node];
            }
            if (words.contains("refused") || (node == 1 && words.toString().contains("unknown"))) {
                return FakeNode.error(words.contains("refused") ? "IDCONFLICT taken" : "DBOPFAILED unknown outcome");
            }
            return FakeNode.encode(switch (name) {
                case "ECLUSTER" -> state();
                case "CLIENT" -> isImpostor ? id(5) : id(node);
                case "ESVER" -> 0;
                case "ESCAN", "EREAD" -> page(words.get(1));
                default -> Map.of("partition_id", 0, "partition_sequence", 0, "first_partition_sequence", 0,
                        "stream_version", 0, "events", List.of(Map.of("stream_version", 0)), "tick", clocks[node],
                        "position", "A");
            });
        }

        private static Map<String, Object> page(String stream) {
            Map<String, Object> event = FakeNode.event(stream, 0);
            event.put("commit_time", COMMITTED.toEpochMilli());
            return Map.of("has_more", 0, "events", List.of(event));
        }

        private Map<String, Object> state() {
            return Map.of("node", 0, "factor", 1, "settled", isMoving ? 0 : 1, "waiting", List.of(),
                    "nodes", Stream.of(0, 1).map(i -> Map.of("node", i, "state", "up", "node_id", id(i),
                            "address", nodes.get(i).address(), "leads", 1, "role", "active", "copies", 1, "bytes", 0))
                            .toList(),
                    "buckets", Stream.of(0, 1).map(i -> Map.of("bucket", i, "state", "ok", "leader", i, "term", 1,
                            "replicas", List.of(Map.of("node", isMirrored ? 0 : i, "state", "ok")))).toList());
        }

        @Override
        public void close() throws IOException {
            db.close();
            for (Listener node : nodes) {
                node.close();
            }
        }
    }
}
