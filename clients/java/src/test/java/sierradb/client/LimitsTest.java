package sierradb.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.io.IOException;
import java.net.InetAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Iterator;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Limits of connections, spreading over the nodes, and raw commands. */
class LimitsTest {
    private static final Options PATIENT = Options.defaults().patience(Servers.LONG);

    @TempDir
    private Path dir;

    private Servers limitedTo(int limit) throws IOException {
        String hash = Servers.tool(List.of("password", dir.resolve("password").toString()));
        Path users = Files.writeString(dir.resolve("users"),
                "default read=* write=* admin=yes\napp %s read=* write=* connections=%d\n".formatted(hash, limit));
        return new Servers(dir, "--users", users.toString());
    }

    private String urlOf(Servers servers) throws IOException {
        return "redis://app:" + Files.readString(dir.resolve("password")).strip() + "@" + servers.addresses();
    }

    @Test
    void callsShareTheConnectionsWithALoop() throws IOException, InterruptedException {
        try (Servers servers = limitedTo(4); SierraDB admin = servers.connect()) {
            Pool pool = new Pool(Spread.hostsOf(urlOf(servers) + "?spread=true", PATIENT), PATIENT);
            AtomicBoolean enough = new AtomicBoolean();
            List<CompletableFuture<Void>> writers = IntStream.range(0, 30).mapToObj(n -> Listener.beside(() -> {
                while (!enough.get()) {
                    pool.execute(new Command("EAPPEND", "s-" + n, "Written"), Call.Kind.AT_MOST_ONCE);
                }
            })).toList();
            Servers.waitFor(() -> IntStream.range(0, 30).allMatch(n -> admin.version("s-" + n).isPresent()));
            Pool loop = pool.dedicated();
            assertEquals("PONG", new Call(loop, new Command("PING"), Call.Kind.ENDLESS).run().text());
            enough.set(true);
            writers.forEach(CompletableFuture::join);
            loop.close();
            pool.close();
        }
    }

    @Test
    void aWorkerKeepsItsLeaseWithOneConnection() throws IOException {
        try (Servers servers = limitedTo(1); SierraDB admin = servers.connect()) {
            admin.execute("EGROUP", "CREATE", "g", "FROM", "0");
            admin.append(NewEvent.of("s", "Ordered"));
            Pool reading = new Pool(Spread.hostsOf(urlOf(servers), PATIENT), PATIENT);
            List<Job> jobs = reading.call(new Command("EGREAD", "g", "w").block(60_000)).get("events")
                    .list(leased -> new Job(leased, "g"));
            reading.beginLeases();
            WorkerOptions options = WorkerOptions.defaults().concurrency(2);
            Leases leases = new Leases(reading, "g", options, Call.Kind.LEASED, new HeldJobs(options));
            List<String> receipts = jobs.stream().map(Job::receipt).toList();
            assertEquals(1, receipts.size());
            Reply extended = leases.ask(new Command("EGEXTEND", "g", receipts));
            assertEquals(receipts, extended.get("receipts").list(Reply::text));
            assertEquals(1, leases.tell(new Command("EGACK", "g", receipts)).number());
            leases.close();
        }
    }

    @Test
    void aNodeThatIsFullIsLeft() throws IOException {
        try (Servers full = new Servers(dir, "--set", "limits.connections=1"); SierraDB holder = full.connect();
                Listener other = shop(":7\r\n");
                SierraDB db = SierraDB.connect(full.addresses() + "," + other.address(), PATIENT)) {
            holder.version("s");
            assertEquals(7, db.execute("SHOP.ORDER").number());
        }
    }

    @Test
    void allIdleConnectionsButOneExpire() throws InterruptedException {
        Host host = Spread.hostsOf("localhost", PATIENT).get(0);
        List<Connection> all = Stream.generate(() -> new Connection(host, new Ticks(), 0)).limit(3).toList();
        List<Connection> expired = new CopyOnWriteArrayList<>();
        Idle idle = new Idle(Duration.ofMillis(1), 1, expired::add);
        all.forEach(idle::put);
        Servers.waitFor(() -> expired.size() == 2);
        assertEquals(all.subList(2, 3), idle.takeAll());
    }

    /** Returns a node that gives these replies to SHOP.ORDER. Null closes the connection. */
    private static Listener shop(String... replies) throws IOException {
        Iterator<String> left = Stream.of(replies).iterator();
        return FakeNode.start(words -> words.contains("SHOP.ORDER") ? left.next() : "+PONG\r\n");
    }

    @Test
    void aRawCommandReportsAnUnknownOutcome() throws IOException {
        try (Listener node = shop(null, "-TIMEOUT late\r\n", "-SOLDOUT sorry\r\n");
                SierraDB db = SierraDB.connect(node.address(), PATIENT)) {
            for (String code : List.of("CONNECTION", "TIMEOUT")) {
                assertEquals(code, assertThrows(UnknownOutcomeException.class, () -> db.execute("SHOP.ORDER")).code());
            }
            SierraException refusal = assertThrows(SierraException.class, () -> db.execute("SHOP.ORDER"));
            assertFalse(refusal instanceof UnknownOutcomeException);
        }
    }

    @Test
    void aRepeatableCommandIsRetried() throws IOException {
        try (Listener node = shop(null, "-DBOPFAILED broken\r\n", ":7\r\n", null, "-SOLDOUT sorry\r\n");
                SierraDB db = SierraDB.connect(node.address(), PATIENT)) {
            assertThrows(UnknownOutcomeException.class, () -> db.executeRepeatable("SHOP.ORDER"));
            assertEquals(7, db.executeRepeatable("SHOP.ORDER").number());
            assertEquals("UNKNOWN",
                    assertThrows(UnknownOutcomeException.class, () -> db.executeRepeatable("SHOP.ORDER")).code());
        }
    }

    private static List<String> order(List<String> nodes, String query) {
        return Spread.hostsOf(String.join(",", nodes) + query, PATIENT).stream()
                .map(host -> host.address().toString()).toList();
    }

    @Test
    void theClientsOfAProcessAgreeOnARandomOrder() {
        List<String> listed = IntStream.rangeClosed(1, 20).mapToObj(port -> "db:" + port).toList();
        List<String> spread = order(listed, "?spread=true");
        assertEquals(listed, order(listed, ""));
        assertNotEquals(listed, spread);
        assertEquals(spread, order(listed.stream().sorted().toList(), "?spread=true"));
    }

    @Test
    void aClientStaysWithOneAddressOfANameUntilThatFails() throws IOException {
        List<InetAddress> ips = new ArrayList<>();
        Host.Resolver growing = name -> {
            ips.add(InetAddress.getByName("127.0.0." + (ips.size() + 1)));
            Collections.shuffle(ips);
            return ips.toArray(InetAddress[]::new);
        };
        Host host = new Host(Address.parseAll("db").get(0), growing, true);
        InetAddress first = host.resolve().get(0);
        for (int i = 0; i < 20; i++) {
            assertEquals(first, host.resolve().get(0));
        }
        host.noteFailure(first);
        assertNotEquals(first, host.resolve().get(0));
    }
}
