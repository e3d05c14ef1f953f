package sierradb.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.time.Duration;
import java.util.List;
import java.util.OptionalLong;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledForJreRange;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.JRE;
import org.junit.jupiter.api.condition.OS;

/** Which node and which connections the client blames for a failure. */
class ConnectionsTest {
    private static final Options PATIENT = Options.defaults().patience(Servers.LONG);
    private static final String NEEDS_UPGRADE = "UNAVAILABLE bucket 0: bucket is unavailable: the command needs "
            + "format 8, and node 1 has not said that it reads that: start or upgrade it";

    @Test
    void allAddressesOfANameAreTried() throws IOException {
        try (Listener node = FakeNode.start(words -> FakeNode.encode(7))) {
            Pool pool = new Pool(List.of(withSecondAddress(node)), PATIENT);
            assertEquals(7, new Call(pool, new Command("ESVER", "s"), Call.Kind.SINGLE_TRY).run().number());
            pool.close();
        }
    }

    @Test
    @EnabledOnOs(OS.LINUX) // other systems have only one loopback address
    void anAddressThatAcceptsButDoesNotServeIsLeft() throws IOException {
        try (Listener node = FakeNode.start(words -> FakeNode.encode(7))) {
            Host host = withSecondAddress(node);
            try (ServerSocket broken = new ServerSocket(host.address().port(), 1, host.resolve().get(0))) {
                CompletableFuture<Void> tried = Listener.beside(() -> broken.accept().close());
                Pool pool = new Pool(List.of(host), PATIENT);
                assertEquals(7, pool.call(new Command("ESVER", "s")).number());
                tried.join();
                pool.close();
            }
        }
    }

    @Test
    @EnabledForJreRange(min = JRE.JAVA_21)
    void anInterruptedVirtualThreadCostsOnlyItsConnection() throws Exception {
        CountDownLatch together = new CountDownLatch(4);
        Semaphore arrived = new Semaphore(0);
        try (Listener node = FakeNode.start(words -> {
            if (words.get(1).equals("slow")) {
                arrived.release();
                return "";
            }
            together.countDown();
            together.await();
            return FakeNode.encode(7);
        }); Listener other = FakeNode.start(words -> FakeNode.encode(7))) {
            Pool pool = new Pool(List.of(host(node), host(other)), PATIENT);
            // These calls have the longest timeout, so that a busy machine causes no failover.
            Callable<Reply> read = () -> new Call(pool, new Command("ESVER", "s"), Call.Kind.LEASED).run();
            Stream.generate(() -> Listener.beside(read::call)).limit(4).toList().forEach(CompletableFuture::join);

            assertEquals(SierraException.INTERRUPTED,
                    interrupt(() -> pool.call(new Command("ESVER", "slow")), arrived).code());
            SierraException append =
                    interrupt(() -> new Append(List.of(NewEvent.of("slow", "N")), null).run(pool), arrived);
            assertInstanceOf(UnknownOutcomeException.class, append);
            assertEquals(SierraException.INTERRUPTED, ((SierraException) append.getCause()).code());

            assertEquals(7, read.call().number());
            assertEquals(List.of(4, 0), List.of(node.connections(), other.connections()));
            pool.close();
        }
    }

    @Test
    void aProgramThatStartsDuringAnOutageIsToldHowToWait() throws IOException {
        try (Listener loading = FakeNode.start(words -> FakeNode.error("LOADING the database is being opened"))) {
            for (String address : List.of(loading.address(), "127.0.0.1:" + Servers.freePort())) {
                try (SierraDB db = SierraDB.connect(address, Options.defaults().patience(Duration.ZERO))) {
                    String text = assertThrows(SierraException.class, () -> db.version("s")).getMessage();
                    assertTrue(text.contains("Options.patience"), text);
                }
            }
        }
    }

    @Test
    void aCallThatNeedsAnUpgradeStaysAtItsNode() throws IOException {
        AtomicInteger tries = new AtomicInteger();
        try (Listener first = FakeNode.start(
                words -> tries.incrementAndGet() < 3 ? FakeNode.error(NEEDS_UPGRADE) : FakeNode.encode(7));
                Listener second = FakeNode.start(words -> FakeNode.encode(8));
                SierraDB db = SierraDB.connect(first.address() + "," + second.address(), PATIENT)) {
            assertEquals(OptionalLong.of(7), db.version("s"));
            assertEquals(0, second.connections());
        }
    }

    @Test
    void aServerThatIsTooOldGetsNoCommand() throws IOException {
        for (String version : List.of("0.1.0", "0.9.0", "0.10.3", "0.11.0", "0.100.0", "1.0.0")) {
            AtomicInteger commands = new AtomicInteger();
            FakeNode.Script counting = words -> FakeNode.encode(commands.incrementAndGet());
            try (Listener node = new Listener(socket -> FakeNode.serve(socket, FakeNode.hello(version, "x"), counting));
                    SierraDB db = SierraDB.connect(node.address(), PATIENT)) {
                if (List.of("0.11.0", "0.100.0", "1.0.0").contains(version)) {
                    assertEquals(OptionalLong.of(1), db.version("s"));
                } else {
                    SierraException e = assertThrows(SierraException.class, () -> db.version("s"));
                    assertEquals(SierraException.NOPROTO, e.code());
                    assertTrue(e.text().endsWith("upgrade the servers first"), e.text());
                    assertEquals(0, commands.get());
                }
            }
        }
    }

    @Test
    void onlyAServerThatKnowsUncheckedGetsThatWord() throws IOException {
        for (String version : List.of("0.11.0", "0.12.0")) {
            FakeNode.Script echo = words -> "-NOPERM " + words.get(3) + "\r\n";
            try (Listener node = new Listener(socket -> FakeNode.serve(socket, FakeNode.hello(version, "x"), echo));
                    SierraDB db = SierraDB.connect(node.address(), PATIENT)) {
                List<NewEvent> sold = List.of(NewEvent.of("{s}log", "Sold"));
                SierraException e = assertThrows(SierraException.class,
                        () -> db.appendUnless("{s}", Query.all(), 0, sold, Strictness.LENIENT));
                assertEquals(version.equals("0.11.0") ? "FROM" : "UNCHECKED", e.text());
            }
        }
    }

    /** During an upgrade, the node that refuses a word may be another than the one that has stored the events. */
    @Test
    void aSyntaxErrorProvesNothingAboutALostTry() throws IOException {
        AtomicInteger tries = new AtomicInteger();
        String syntax = FakeNode.error("SYNTAX unknown option TAG");
        NewEvent event = NewEvent.of("s", "N").tags("t");
        try (Listener first = FakeNode.start(words -> tries.incrementAndGet() == 1 ? null : syntax);
                Listener second = FakeNode.start(words -> syntax);
                SierraDB db = SierraDB.connect(first.address() + "," + second.address(), PATIENT)) {
            assertThrows(UnknownOutcomeException.class, () -> db.append(event));
            assertEquals(SierraException.SYNTAX, assertThrows(SierraException.class, () -> db.append(event)).code());
        }
    }

    static Host host(Listener node) {
        return new Host(Address.parseAll(node.address()).get(0), InetAddress::getAllByName);
    }

    /** Returns a host whose first IP address is another one than that of the node. */
    private static Host withSecondAddress(Listener node) {
        return new Host(host(node).address(),
                name -> new InetAddress[] {InetAddress.getByName("127.0.0.2"), InetAddress.getByName(name)});
    }

    /** Runs a call in a virtual thread, interrupts that when its command has arrived, and returns its error. */
    private static SierraException interrupt(Callable<?> call, Semaphore arrived) throws Exception {
        FutureTask<?> task = new FutureTask<>(call);
        // The tests are compiled for Java 17.
        Thread thread = (Thread) Thread.class.getMethod("startVirtualThread", Runnable.class).invoke(null, task);
        arrived.acquire();
        thread.interrupt();
        return assertInstanceOf(SierraException.class, assertThrows(ExecutionException.class, task::get).getCause());
    }
}
