package sierradb.client;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeFalse;

import java.io.IOException;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.TestFactory;

/** The cases for workers that all clients share. clients/cases/README.md explains them. */
class WorkerCasesTest {
    private static final List<String> LISTS = List.of("handled", "acked", "released", "postponed", "parked", "told",
            "reasons");

    @TestFactory
    Stream<DynamicTest> workers() throws IOException {
        return Fields.cases("workers.json", "name", c -> {
            assumeFalse(c.flag("returns_events"), "a handler has no result in Java");
            WorkerOptions options = WorkerOptions.defaults().renewal(Duration.ofMillis(10));
            options = c.has("delay") ? options.delay(Duration.ofMillis(c.number("delay"))) : options;
            options = c.has("max_lease") ? options.maxLease(Duration.ofMillis(c.number("max_lease"))) : options;
            Scene scene = new Scene(c);
            boolean getsSlow = !c.has("max_lease") && c.has("released") && !scene.pauses;
            options = options.concurrency(scene.concurrency)
                    .slowIf(waited -> getsSlow && scene.blocked && scene.hasGot("handled"));
            try (Warnings warnings = new Warnings();
                    Listener node = FakeNode.start(scene::answer);
                    SierraDB db = SierraDB.connect(node.address(),
                            Options.defaults().logErrorTexts(c.flag("log_error_texts")))) {
                Future<Void> done = db.group("g").lenient().work(options, scene::handle).done();
                Throwable end = assertThrows(ExecutionException.class,
                        () -> done.get(Servers.LONG.toSeconds(), TimeUnit.SECONDS));
                assertEquals("NOTFOUND the case is over", end.getCause().getMessage());
                List<String> texts = warnings.texts().stream().filter(text -> !text.endsWith("maxLease")).toList();
                assertEquals(scene.pauseFails ? 1 : 0, texts.size(), texts::toString);
                String log = warnings.printed();
                assertEquals(c.flag("log_error_texts"), log.contains("secret"), log);
                scene.reasons.forEach(reason -> assertTrue(log.contains(reason), reason));
            }
            for (String list : LISTS) {
                assertEquals(c.numbers(list), scene.got.get(list).stream().sorted().toList(), list);
            }
            if (scene.concurrency == 1) {
                assertEquals(c.numbers("handled"), scene.got.get("handled"));
            }
            assertEquals(c.number("delayed", -1), scene.delayed);
            assertEquals(c.number("paused", -1), scene.paused);
        });
    }

    /** The node and the handler of one case. */
    private static final class Scene {
        private final Map<String, List<Long>> got = new HashMap<>();
        private final Map<String, List<Long>> wanted = new HashMap<>();
        private final Map<String, Long> lastVersions = new ConcurrentHashMap<>();
        private final Set<String> running = ConcurrentHashMap.newKeySet();
        private final int concurrency;
        private final List<Long> together;
        private final CountDownLatch begun;
        private final List<String> reasons = new CopyOnWriteArrayList<>();
        private final String streams;
        private final String error;
        private final long times;
        private final long tries;
        private final long groupTries;
        private final long slow;
        private final List<Long> fails;
        private final List<Long> loses;
        private final boolean silent;
        private final boolean parks;
        private final boolean panics;
        private final Duration later;
        private final boolean pauses;
        private final boolean pauseFails;
        private final AtomicBoolean releaseFails;
        private final String awaited;
        private final AtomicBoolean slowAck;
        private final AtomicBoolean dealt = new AtomicBoolean();
        private final CountDownLatch heard = new CountDownLatch(1);
        private final Semaphore extended = new Semaphore(0);
        private volatile boolean blocked;
        private volatile boolean over;
        private volatile long delayed = -1;
        private volatile long paused = -1;

        Scene(Fields c) {
            LISTS.forEach(list -> got.put(list, new CopyOnWriteArrayList<>()));
            LISTS.forEach(list -> wanted.put(list, c.numbers(list)));
            concurrency = (int) c.number("concurrency", 1);
            together = c.numbers("together");
            begun = new CountDownLatch(together.size());
            streams = c.text("streams");
            error = c.has("error") ? c.text("error") : "secret";
            times = c.number("times", 1);
            tries = c.number("tries", 1);
            groupTries = c.number("group_tries", 1000);
            slow = c.number("slow", -1);
            fails = c.numbers("fails");
            loses = c.numbers("loses");
            silent = c.flag("silent");
            parks = c.flag("parks");
            panics = c.flag("panics");
            later = c.has("later") ? Duration.ofMillis(c.number("later")) : null;
            pauses = c.flag("pauses");
            pauseFails = c.flag("pause_fails");
            releaseFails = new AtomicBoolean(c.flag("release_fails"));
            c.get("returns"); // a handler has no result in Java, so it throws its failure in these cases, too
            awaited = c.has("told") ? "" : c.has("released") ? "EGRELEASE" : "EGEXTEND";
            slowAck = new AtomicBoolean(c.flag("slow_ack"));
        }

        boolean hasGot(String list) {
            return got.get(list).containsAll(wanted.get(list));
        }

        /** An AssertionError stops the worker. */
        void handle(Job job) throws Exception {
            Event e = job.event();
            assertTrue(running.add(e.stream()) && running.size() <= concurrency, running::toString);
            assertTrue(lastVersions.getOrDefault(e.stream(), -1L) < e.version(), e::toString);
            Long earlier = lastVersions.put(e.stream(), e.version());
            assertTrue(groupTries > 1 || earlier == null || got.get("acked").contains(earlier), e::toString);
            try {
                act(job, e.version());
            } finally {
                running.remove(e.stream());
            }
        }

        private void act(Job job, long index) throws Exception {
            got.get("handled").add(index);
            if (index == slow) {
                blocked = true;
            }
            if (together.contains(index)) {
                begun.countDown();
                assertTrue(begun.await(Servers.LONG.toSeconds(), TimeUnit.SECONDS));
            }
            if (fails.contains(index)) {
                throw failure(error.repeat((int) times));
            }
            if (index == slow) {
                Servers.waitFor(() -> awaited.isEmpty() ? job.isLeaseLost() : heard.getCount() == 0);
                heard.countDown();
            }
            if (job.isLeaseLost()) {
                got.get("told").add(index);
            }
        }

        /** An exception that no handler declares is the nearest thing to a panic. An Error stops the worker. */
        private Exception failure(String text) {
            if (later != null) {
                return pauses ? LaterException.forGroup(later) : new LaterException(later);
            }
            if (parks) {
                return new ParkException(text, new IOException("secret"));
            }
            return panics ? new NullPointerException(text) : new IOException(text);
        }

        String answer(List<String> words) throws InterruptedException {
            if (words.get(0).equals("PING")) {
                return FakeNode.encode("PONG");
            }
            List<String> arguments = words.subList(2, words.size());
            String reply = switch (words.get(0)) {
                case "EGROUP" -> words.get(1).equals("PAUSE") ? pause(arguments)
                        : FakeNode.encode(List.of(Map.of("group", "g", "prefix", "", "timeout_ms", 1, "tries", 1)));
                case "EGREAD" -> groupTries > 1 || Long.parseLong(arguments.get(2)) <= concurrency ? deal()
                        : FakeNode.error("INVALIDARG too many jobs: " + words);
                case "EGEXTEND" -> extend(arguments);
                case "EGACK" -> acknowledge(arguments);
                case "EGRELEASE" -> release(arguments);
                case "EGFAIL" -> fail(arguments);
                default -> FakeNode.error("SYNTAX unexpected " + words);
            };
            if (blocked && words.get(0).equals(awaited) && !reply.startsWith("-")) {
                heard.countDown();
            }
            return reply;
        }

        private String deal() throws InterruptedException {
            if (dealt.getAndSet(true)) {
                if (concurrency > 1) { // such a worker reads while it has jobs, and nothing may wait for this reply
                    Servers.waitFor(() -> LISTS.stream().allMatch(this::hasGot));
                }
                over = true;
                extended.release();
                return FakeNode.error("NOTFOUND the case is over");
            }
            return FakeNode.encode(Map.of("events", IntStream.range(0, streams.length()).mapToObj(i -> {
                Map<String, Object> e = FakeNode.event(streams.substring(i, i + 1), i);
                e.putAll(Map.of("receipt", "" + i, "tries", tries));
                return e;
            }).toList()));
        }

        private String extend(List<String> receipts) throws InterruptedException {
            extended.release();
            if (blocked && silent) {
                heard.await();
            }
            return FakeNode.encode(Map.of("timeout_ms", silent ? 30 : 3_600_000, "tries", groupTries, "receipts",
                    receipts.stream().filter(r -> !blocked || !loses.contains(Long.valueOf(r))).toList()));
        }

        private String acknowledge(List<String> receipts) throws InterruptedException {
            if (slowAck.getAndSet(false)) {
                extended.drainPermits();
                extended.acquire(over ? 0 : 1);
            }
            return noteNew("acked", receipts);
        }

        private String pause(List<String> words) {
            paused = Long.parseLong(words.get(words.indexOf("FOR") + 1));
            return pauseFails ? FakeNode.error("UNAVAILABLE a pause needs format 8: send ECLUSTER UPGRADE")
                    : FakeNode.encode("OK");
        }

        private String release(List<String> words) {
            if (pauses && paused < 0) {
                return FakeNode.error("INVALIDARG a job is released before the pause");
            }
            if (!words.get(0).equals("DELAY")) {
                return releaseFails.getAndSet(false) ? FakeNode.error("ERR try again") : noteNew("released", words);
            }
            delayed = Long.parseLong(words.get(1));
            return note("postponed", words.subList(2, words.size()));
        }

        private String fail(List<String> words) {
            if (words.get(1).equals("PARK")) {
                note("parked", words.subList(0, 1));
            } else {
                delayed = Long.parseLong(words.get(2));
            }
            String reason = words.get(words.size() - 1);
            reasons.add(reason);
            boolean valid = words.contains("REASON") && reason.getBytes(UTF_8).length <= 1024
                    && (parks ? reason.endsWith(error) : reason.matches("\\S+ at \\S+") && !reason.contains(error));
            return valid ? note("reasons", words.subList(0, 1)) : FakeNode.error("INVALIDARG " + reason);
        }

        private synchronized String noteNew(String list, List<String> receipts) {
            return note(list, receipts.stream().filter(r -> !got.get(list).contains(Long.valueOf(r))).toList());
        }

        private String note(String list, List<String> receipts) {
            receipts.forEach(receipt -> got.get(list).add(Long.valueOf(receipt)));
            return FakeNode.encode(1);
        }
    }
}
