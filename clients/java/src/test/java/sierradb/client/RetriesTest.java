package sierradb.client;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class RetriesTest {
    private static final NewEvent EVENT = NewEvent.of("s", "N");
    private static final String LOST = "";

    @Test
    void theErrorOfAnAppendSaysWhetherItMayBeStored() throws IOException {
        String wrongVersion = "WRONGVER current stream version is 5 but expected another";
        assertEquals("DISKFULL", outcome(EVENT, "BUSY queue", "DISKFULL no space"));
        assertEquals("UNKNOWN", outcome(EVENT, LOST, "DISKFULL no space"));
        assertEquals("UNKNOWN", outcome(EVENT, "TIMEOUT late", "NOPERM no right"));
        assertEquals("UNKNOWN", outcome(EVENT, "DBOPFAILED disk", "READONLY disk"));
        assertEquals("IDCONFLICT", outcome(EVENT, LOST, "IDCONFLICT other content"));
        assertEquals("WRONGVER", outcome(EVENT.expected(Expected.version(4)), LOST, wrongVersion));
        assertEquals("UNKNOWN", outcome(EVENT.expected(Expected.version(6)), LOST, wrongVersion));
    }

    @Test
    void anUnknownOutcomeHasTheEventsThatSettleIt() throws IOException {
        Set<List<String>> sent = ConcurrentHashMap.newKeySet();
        try (Listener node = FakeNode.start(words -> sent.add(words) ? null : FakeNode.error("DISKFULL no space"));
                SierraDB db = SierraDB.connect(node.address())) {
            UnknownOutcomeException unknown = assertThrows(UnknownOutcomeException.class, () -> db.append(EVENT));
            assertEquals("DISKFULL", assertThrows(SierraException.class, () -> db.append(unknown.events())).code());
            assertEquals(1, sent.size());
        }
    }

    @Test
    void onlyTheConnectionWithLeasesOutlastsAFailover() throws IOException {
        List<Connection> used = new ArrayList<>();
        Call.Exchange noting = (connection, command, timeout) -> {
            used.add(connection);
            return connection.exchange(command, timeout);
        };
        String refusal = FakeNode.error("UNAVAILABLE no leader is known");
        String done = FakeNode.encode(1);
        Queue<String> replies = new LinkedBlockingQueue<>(List.of(done, refusal, refusal, refusal, done));
        try (Listener node = FakeNode.start(words -> replies.poll())) {
            Pool pool = new Pool(List.of(ConnectionsTest.host(node)), Options.defaults());
            pool.call(new Command("EGREAD"));
            pool.beginLeases();
            new Call(pool, new Command("EGACK"), Call.Kind.LEASED, noting).run();
            assertEquals(List.of(false, true, true, false), used.stream().map(Connection::isClosed).toList());
            pool.endLeasesExcept(Set.of());
            assertTrue(used.get(0).isClosed());
            pool.close();
        }
    }

    @Test
    void aNodeThatHangsIsLeft() throws IOException {
        CountDownLatch never = new CountDownLatch(1);
        try (Listener hung = new Listener(socket -> never.await());
                Listener good = FakeNode.start(words -> FakeNode.encode(7));
                SierraDB db = SierraDB.connect(hung.address() + "," + good.address())) {
            assertEquals(OptionalLong.of(7), db.version("s"));
        }
    }

    @Test
    void aLargeAppendToANodeThatReadsNothingEnds() throws IOException {
        CountDownLatch never = new CountDownLatch(1);
        try (Listener node = new Listener(socket -> {
            socket.getOutputStream().write(FakeNode.encode(FakeNode.hello("0.11.0", "x")).getBytes(UTF_8));
            never.await();
        }); SierraDB db = SierraDB.connect(node.address(), Options.defaults().patience(Duration.ZERO))) {
            assertThrows(SierraException.class, () -> db.append(NewEvent.of("s", "N", new byte[64 << 20])));
        }
    }

    @Test
    void nodesThatAreAwayAreAllNamedAndHaveStoredNothing() {
        List<String> addresses = Stream.generate(() -> "127.0.0.1:" + Servers.freePort()).limit(3).toList();
        try (SierraDB db = SierraDB.connect(String.join(",", addresses))) {
            SierraException e = assertThrows(SierraException.class, () -> db.append(EVENT));
            assertEquals(SierraException.CONNECTION, e.code());
            assertTrue(addresses.stream().allMatch(e.getMessage()::contains), e::getMessage);
        }
    }

    @Test
    void aPatienceThatIsSetAlsoCoversTheFirstContact() throws IOException {
        Deadline up = Deadline.after(Options.defaults().firstContact().multipliedBy(2));
        try (Listener node = new Listener(socket -> {
            if (up.passed()) {
                FakeNode.serve(socket, words -> FakeNode.encode(7));
            }
        }); SierraDB db = SierraDB.connect(node.address(), Options.defaults().patience(Servers.LONG))) {
            assertEquals(OptionalLong.of(7), db.version("s"));
        }
    }

    @Test
    void aRefusalIsFinalOnlyFromAllNodes() throws IOException {
        try (Listener refusing = FakeNode.start(words -> FakeNode.error("DENIED use TLS"));
                Listener good = FakeNode.start(words -> FakeNode.encode(7));
                SierraDB both = SierraDB.connect(refusing.address() + "," + good.address());
                SierraDB one = SierraDB.connect(refusing.address())) {
            assertEquals(OptionalLong.of(7), both.version("s"));
            assertEquals("DENIED", assertThrows(SierraException.class, () -> one.version("s")).code());
        }
    }

    @Test
    void aDropWhoseReplyIsLostSucceeds() throws IOException {
        AtomicBoolean dropped = new AtomicBoolean();
        try (Listener node = FakeNode.start(words -> dropped.getAndSet(true) ? FakeNode.error("NOTFOUND group") : null);
                SierraDB db = SierraDB.connect(node.address())) {
            db.group("g").drop();
            assertEquals("NOTFOUND", assertThrows(SierraException.class, db.group("g")::drop).code());
        }
    }

    @Test
    void closeEndsAnAppendThatWaitsForItsReply() throws Exception {
        CountDownLatch arrived = new CountDownLatch(1);
        try (Listener node = FakeNode.start(words -> {
            arrived.countDown();
            return "";
        })) {
            SierraDB db = SierraDB.connect(node.address());
            Future<Void> append = Listener.beside(() -> db.append(EVENT));
            arrived.await();
            db.close();
            assertInstanceOf(UnknownOutcomeException.class,
                    assertThrows(ExecutionException.class, append::get).getCause());
        }
    }

    @Test
    void anInterruptedThreadSendsNothingAndStaysInterrupted() throws IOException {
        try (Listener node = FakeNode.start(words -> null); SierraDB db = SierraDB.connect(node.address())) {
            Thread.currentThread().interrupt();
            String code = assertThrows(SierraException.class, () -> db.append(EVENT)).code();
            assertTrue(Thread.interrupted());
            assertEquals(SierraException.INTERRUPTED, code);
            assertEquals(0, node.connections());
        }
    }

    @Test
    void threadsShareALimitedNumberOfConnections() throws IOException {
        try (Listener node = FakeNode.start(words -> FakeNode.encode(7));
                SierraDB db = SierraDB.connect(node.address(),
                        Options.defaults().maxConnections(3).patience(Servers.LONG))) {
            Stream.generate(() -> Listener.beside(() -> assertEquals(OptionalLong.of(7), db.version("s")))).limit(100)
                    .toList().forEach(CompletableFuture::join);
            assertTrue(node.connections() <= 3);
        }
    }

    /** Returns the code with which an append fails if its tries get these errors. */
    private static String outcome(NewEvent event, String... errors) throws IOException {
        Queue<String> left = new LinkedBlockingQueue<>(List.of(errors));
        try (Listener node = FakeNode.start(words -> Optional.of(left.remove()).filter(e -> !e.equals(LOST))
                .map(FakeNode::error).orElse(null));
                SierraDB db = SierraDB.connect(node.address())) {
            String code = assertThrows(SierraException.class, () -> db.append(event)).code();
            assertEquals(List.of(), List.copyOf(left));
            return code;
        }
    }
}
