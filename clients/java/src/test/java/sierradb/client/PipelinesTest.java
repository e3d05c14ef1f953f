package sierradb.client;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.net.Socket;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import redis.clients.jedis.util.RedisInputStream;

/** Concurrent calls that share connections. */
class PipelinesTest {
    private static final Options PATIENT = Options.defaults().patience(Servers.LONG);
    private static final int SEEDS = 3;
    private static final int CALLERS = 40;
    private static final int CALLS = 25;

    /** The seed fixes the faults of each command. The threads decide which commands share a connection. */
    @Test
    void eachCallGetsItsOwnOutcomeDespiteFaultsAndInterrupts() throws Exception {
        for (int seed = 0; seed < SEEDS; seed++) {
            FaultyStore store = new FaultyStore(seed);
            try (Listener first = new Listener(store::serve); Listener second = new Listener(store::serve);
                    SierraDB db = SierraDB.connect(first.address() + "," + second.address(), PATIENT)) {
                List<FutureTask<Void>> callers = new ArrayList<>();
                for (int caller = 0; caller < CALLERS; caller++) {
                    int from = caller * CALLS;
                    callers.add(new FutureTask<>(() -> IntStream.range(from, from + CALLS)
                            .forEach(number -> store.call(db, number)), null));
                    start(callers.get(caller), caller % 2 == 0);
                }
                for (FutureTask<Void> caller : callers) {
                    caller.get();
                }
            }
            assertEquals(Set.of(), store.mistakes, "seed " + seed);
            assertTrue(store.pipelined.get() > 0, "seed " + seed);
        }
    }

    @Test
    void aCallBehindAnInterruptedOneGetsItsOwnReplyOnTheSameConnection() throws Exception {
        for (boolean isVirtual : List.of(false, true)) {
            Semaphore arrived = new Semaphore(0);
            CountDownLatch proceed = new CountDownLatch(1);
            try (Listener node = FakeNode.start(words -> {
                arrived.release();
                proceed.await();
                return FakeNode.encode(words.get(1));
            })) {
                Pool pool = new Pool(List.of(ConnectionsTest.host(node)), PATIENT);
                Attempt first = new Attempt(new Command("ECHO", "first"), false, Call.TIMEOUT_MAX_MILLIS);
                Attempt second = new Attempt(new Command("ECHO", "second"), false, Call.TIMEOUT_MAX_MILLIS);
                CountDownLatch ended = new CountDownLatch(1);
                Pipeline pipeline = Pipeline.start(first, pool.lender(0), Deadline.after(Servers.LONG),
                        ended::countDown);
                assertFalse(pipeline.offer(second, pool.lender(1)));
                assertTrue(pipeline.offer(second, pool.lender(0)));
                arrived.acquire();
                assertEquals(SierraException.INTERRUPTED, interrupt(first::await, isVirtual).code());
                assertTrue(first.mayBeSent());
                proceed.countDown();
                assertEquals("second", second.await().text());
                ended.await();
                assertEquals("third", pool.call(new Command("ECHO", "third")).text());
                assertEquals(1, node.connections());
                pool.close();
            }
        }
    }

    @Test
    void anInterruptedCallIsSentOnlyIfItsCallerIsToldSo() throws Exception {
        Attempt waiting = new Attempt(new Command("PING"), false, Call.TIMEOUT_MAX_MILLIS);
        interrupt(waiting::await, false);
        assertFalse(waiting.mayBeSent());
        assertFalse(waiting.claim());

        Attempt claimed = new Attempt(new Command("PING"), false, Call.TIMEOUT_MAX_MILLIS);
        assertTrue(claimed.claim());
        interrupt(claimed::await, false);
        assertTrue(claimed.mayBeSent());
    }

    @Test
    void theLateReplyToACallThatHasTimedOutGoesToNoOther() throws IOException {
        CountDownLatch proceed = new CountDownLatch(1);
        try (Listener node = FakeNode.start(words -> {
            proceed.await();
            return FakeNode.encode(words.get(1));
        })) {
            Pool pool = new Pool(List.of(ConnectionsTest.host(node)), PATIENT);
            pool.giveBack(0, pool.take(0, Call.TIMEOUT_MAX_MILLIS));
            Attempt hasty = new Attempt(new Command("ECHO", "first"), false, 50);
            Attempt patient = new Attempt(new Command("ECHO", "second"), false, Call.TIMEOUT_MAX_MILLIS);
            boolean joined = Pipeline.start(hasty, pool.lender(0), Deadline.after(Servers.LONG), () -> { })
                    .offer(patient, pool.lender(0));
            assertEquals(SierraException.CONNECTION, assertThrows(SierraException.class, hasty::await).code());
            proceed.countDown();
            if (joined) { // on a busy machine, the first call may have timed out before
                assertEquals(SierraException.CONNECTION, assertThrows(SierraException.class, patient::await).code());
            }
            pool.close();
        }
    }

    @Test
    void callsThatHangHoldUpNoLaterCallAndEndWithTheClient() throws Exception {
        Semaphore arrived = new Semaphore(0);
        try (Listener node = FakeNode.start(words -> {
            if (words.contains("Hangs")) {
                arrived.release();
                return "";
            }
            return words.get(0).equals("ESVER") ? FakeNode.encode(7) : FaultyStore.commit(7);
        })) {
            SierraDB db = SierraDB.connect(node.address(), PATIENT);
            int count = 3 * Pipelines.ALONE_MAX;
            List<CompletableFuture<Void>> hanging = IntStream.range(0, count)
                    .mapToObj(i -> Listener.beside(() -> db.append(NewEvent.of("s", "Hangs")))).toList();
            arrived.acquire(count);
            assertEquals(7, db.version("s").orElseThrow());
            Servers.waitFor(Deadline.after(Pipelines.TAKES_CALLS_FOR)::passed);
            assertEquals(7, db.append(NewEvent.of("s", "Passes")).version());
            db.close();
            for (CompletableFuture<Void> append : hanging) {
                assertInstanceOf(UnknownOutcomeException.class,
                        assertThrows(ExecutionException.class, append::get).getCause());
            }
        }
    }

    @Test
    void pipelinesKeepToTheLimitOfConnections() throws IOException {
        int limit = Pipelines.ALONE_MAX + 1;
        try (Listener node = FakeNode.start(words -> FakeNode.encode(7));
                SierraDB db = SierraDB.connect(node.address(), PATIENT.maxConnections(limit))) {
            IntStream.range(0, CALLERS).mapToObj(caller -> Listener.beside(() -> {
                for (int i = 0; i < CALLS; i++) {
                    assertEquals(7, caller == 0 ? db.execute("SHOP.COUNT").number() : db.version("s").orElseThrow());
                }
            })).toList().forEach(CompletableFuture::join);
            assertTrue(node.connections() <= limit);
        }
    }

    private static SierraException interrupt(Callable<?> call, boolean isVirtual) throws Exception {
        FutureTask<?> task = new FutureTask<>(call);
        start(task, isVirtual).interrupt();
        return assertInstanceOf(SierraException.class, assertThrows(ExecutionException.class, task::get).getCause());
    }

    /** The tests are compiled for Java 17, where all threads are those of the platform. */
    private static Thread start(Runnable task, boolean isVirtual) throws ReflectiveOperationException {
        if (isVirtual && Runtime.version().feature() >= 21) {
            return (Thread) Thread.class.getMethod("startVirtualThread", Runnable.class).invoke(null, task);
        }
        Thread thread = new Thread(task);
        thread.start();
        return thread;
    }

    private static final class Input extends RedisInputStream {
        Input(Socket socket) throws IOException {
            super(socket.getInputStream());
        }

        boolean hasMore() {
            return count < limit;
        }
    }

    /** Answers each command with the number that is its stream id, unless it meets a fault at its first try. */
    private static final class FaultyStore {
        private final int seed;
        private final Set<String> mistakes = ConcurrentHashMap.newKeySet();
        private final AtomicInteger pipelined = new AtomicInteger();
        private final Map<Integer, List<String>> received = new ConcurrentHashMap<>();
        private final Map<Integer, Thread> waiting = new ConcurrentHashMap<>();

        FaultyStore(int seed) {
            this.seed = seed;
        }

        static String commit(int number) {
            return FakeNode.encode(Map.of("partition_id", 0, "partition_sequence", 0, "stream_version", number,
                    "position", "A", "tick", 1));
        }

        void call(SierraDB db, int number) {
            String stream = "" + number;
            int kind = new Random(31L * number + seed).nextInt(100_000) % 10;
            waiting.put(number, Thread.currentThread());
            try {
                assertEquals(number, kind == 0 ? db.execute("RAW", stream).number()
                        : kind < 5 ? db.version(stream).orElseThrow() : db.append(NewEvent.of(stream, "N")).version());
            } catch (SierraException e) {
                boolean isOwn = e.getMessage().contains("refused " + number + ".")
                        || Thread.currentThread().isInterrupted()
                        || (kind == 0 && e instanceof UnknownOutcomeException);
                assertTrue(isOwn, () -> "seed " + seed + ", call " + number + ": " + e);
            } finally {
                waiting.remove(number);
                Thread.interrupted();
            }
        }

        void serve(Socket socket) throws IOException, InterruptedException {
            Input in = new Input(socket);
            AtomicReference<String> earlier = new AtomicReference<>(); // a command that the next one has not waited for
            FakeNode.serve(socket, in, FakeNode.hello("0.11.0", "x"), words -> {
                String before = earlier.getAndSet(in.hasMore() ? words.get(0) : null);
                if (before != null) {
                    pipelined.incrementAndGet();
                    if (!before.equals(words.get(0)) || before.equals("RAW")) {
                        mistakes.add(words.get(0) + " has shared a connection with " + before);
                    }
                }
                if (words.size() == 1 || words.get(0).equals("ETICK")) {
                    return commit(0);
                }
                if (words.get(0).equals("ECLUSTER")) {
                    return FakeNode.error("NOPERM no right");
                }
                return answer(socket, words);
            });
        }

        private String answer(Socket socket, List<String> words) {
            int number = Integer.parseInt(words.get(1));
            boolean isAppend = words.get(0).equals("EAPPEND");
            String reply = isAppend ? commit(number) : FakeNode.encode(number);
            List<String> earlier = received.putIfAbsent(number, words);
            if (earlier != null) {
                int id = words.indexOf("EVENT_ID") + 1;
                if (words.get(0).equals("RAW") || !earlier.get(id).equals(words.get(id))) {
                    mistakes.add("took effect twice: " + words);
                }
                return reply;
            }
            return switch (new Random(37L * number + seed).nextInt(100_000) % 50) {
                case 0 -> null;
                case 1 -> cut(socket, reply);
                case 2 -> FakeNode.error("NOPERM refused " + number + ".");
                case 3 -> words.get(0).equals("RAW") ? reply : FakeNode.error("UNAVAILABLE no leader is known");
                case 4 -> isAppend ? reply.replace(FakeNode.encode("A"), FakeNode.encode("A".repeat(200_000))) : reply;
                case 5, 6 -> {
                    waiting.computeIfPresent(number, (same, caller) -> {
                        caller.interrupt();
                        return null;
                    });
                    yield reply;
                }
                default -> reply;
            };
        }

        private static String cut(Socket socket, String reply) {
            assertDoesNotThrow(() -> socket.getOutputStream().write(reply.getBytes(UTF_8), 0, reply.length() - 3));
            return null;
        }
    }
}
