package sierradb.client;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.google.gson.Gson;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;

/** Once, aggregates and workers: the mistakes of this language. Each test has streams of its own. */
class HandlersTest extends WithServer {
    private static final Aggregate<Integer> COUNT = new Aggregate<>(() -> 0, (count, e) -> count + 1);

    private final SierraDB db = client();

    /** A state whose class does not compare values. */
    private static final class Counter {
        private int count;

        Counter add(Event e) {
            count++;
            return this;
        }
    }

    private record Invoice(List<String> lines) {
    }

    private record Customer(Invoice open, List<Invoice> all) {
        static Customer of(Invoice open) {
            return new Customer(open, List.of(open));
        }

        Customer add(Event e) {
            open.lines().add(e.name());
            return this;
        }
    }

    @Test
    void wrongArgumentsAreRefused() {
        assertFails("Strictness.LENIENT", () -> Options.defaults().strict(true).strict(false));
        Aggregate<String> last = new Aggregate<>(() -> "None", (name, e) -> e.name());
        assertFails("Instant.ofEpochSecond", () -> new LaterException(Instant.ofEpochMilli(1_790_000_000)));
        assertFails("a millisecond", () -> db.group("g").createDelayed(GroupSettings.defaults(), Duration.ZERO));
        assertFails("revision must be", () -> COUNT.snapshots("", 1, String::valueOf, Integer::valueOf));
        assertFails("every must be", () -> COUNT.snapshots("count-1", 0, String::valueOf, Integer::valueOf));
        assertFails("must return JSON", () -> last.snapshots("last-1", 1, name -> name, json -> json));
        assertFails("does not come back", () -> last.snapshots("last-1", 1, Json::quote, json -> json));
        assertFails("needs equals", () -> new Aggregate<>(Counter::new, Counter::add)
                .snapshots("counter-1", 1, counter -> "{}", json -> new Counter()));
        assertEquals(Duration.ofDays(24).toMillis(), new LaterException(Instant.MAX).delayMillis());
    }

    @Test
    void onlyWhatOtherClientsTakeForJsonGetsALineage() {
        for (String text : List.of("{a:1}", "{\"a\":TRUE}", "{\"a\":\"\n\"}", "{\"a\":\"\\'\"}", "{}{}", "\uFEFF{}",
                "{\"a\":1,}", "{\"a\":01}", "{\"a\":e}", "{\"a\":[,]}", "{\"a\":\"\\u12\"}", " ", "{")) {
            assertEquals(Optional.empty(), Json.parse(text.getBytes(UTF_8)), text);
        }
        String large = "{\"a\":[" + "true,-1.5e+3,".repeat(50_000) + "\"" + "🍵\\n".repeat(50_000) + "\"]}";
        assertTrue(Json.parseObject(large.getBytes(UTF_8)).isPresent());
        byte[] halfAPair = "{\"$correlationId\":\"\\ud800🍵\"}".getBytes(UTF_8);
        assertEquals("\uFFFD🍵", Lineage.of(UUID.randomUUID(), halfAPair).correlation());
    }

    @Test
    void aSharedInitialStateIsNoticed() {
        db.append(NewEvent.of("shared", "Made"));
        List<Event> list = new ArrayList<>();
        assertFails("has changed", () -> db.load("shared", new Aggregate<>(() -> list, (events, e) -> {
            events.add(e);
            return events;
        })));
        try (Warnings warnings = new Warnings()) {
            assertEquals(1, db.load("shared", new Aggregate<>(Counter::new, Counter::add)).state().count);
            assertEquals("None", db.load("shared", new Aggregate<>(() -> "None", (same, e) -> same)).state());
            assertWarned(warnings);
            Counter counter = new Counter();
            assertFails("has changed", () -> db.load("shared", new Aggregate<>(() -> counter, Counter::add)));
        }
    }

    @Test
    void aSnapshotThatWouldChangeTheStateIsNeitherWrittenNorUsed() {
        db.append(Collections.nCopies(2, NewEvent.of("lossy", "Made")));
        try (Warnings warnings = new Warnings()) {
            db.decideStream("lossy", COUNT.snapshots("count-1", 1, count -> "0", Integer::valueOf), n -> List.of());
            assertEquals(OptionalLong.empty(), db.version("snapshot-{lossy}"));
            db.decideStream("lossy", COUNT.snapshots("count-1", 1, n -> "[" + n + "]", json -> json.charAt(1) - '0'),
                    n -> List.of());
            assertEquals(2, db.load("lossy", COUNT.snapshots("count-1", 1, String::valueOf, Integer::valueOf)).state());
            assertWarned(warnings, "can't be written", "can't be read");
        }
    }

    @Test
    void aSnapshotSplitsNoMutableObject() {
        Gson gson = new Gson();
        Aggregate<Customer> mutable = new Aggregate<>(() -> Customer.of(new Invoice(new ArrayList<>())), Customer::add)
                .snapshots("mutable-1", 1, gson::toJson, json -> gson.fromJson(json, Customer.class));
        try (Warnings warnings = new Warnings()) {
            for (int i = 0; i < 3; i++) {
                db.decideStream("split", mutable, state -> List.of(NewEvent.of("split", "Added")));
            }
            assertEquals(3, db.load("split", mutable).state().all().get(0).lines().size());
            assertWarned(warnings, "holds one object twice");
        }
        Customer constant = Customer.of(new Invoice(List.of("Added")));
        Aggregate<Customer> immutable = new Aggregate<>(() -> constant, (state, e) -> constant)
                .snapshots("immutable-1", 1, gson::toJson, json -> gson.fromJson(json, Customer.class));
        db.decideStream("split", immutable, state -> List.of());
        assertEquals(OptionalLong.of(0), db.version("snapshot-{split}"));
    }

    @Test
    void whatDoesNotMeanWhatItSeemsToIsAFailedTry() {
        db.append(Collections.nCopies(4, NewEvent.of("seems", "Placed")));
        List<Job> jobs = new ArrayList<>();
        NewEvent bill = NewEvent.of("late", "Billed");
        List<Handler<Job>> handlers = List.of(job -> new LaterException(Duration.ofHours(1)),
                job -> db.once(job.event().id()).append(bill), job -> db.once(job.event().id()).lenient().append(bill),
                jobs::add);
        Group group = db.group("seems").onPark(OnPark.OVERTAKE)
                .create(GroupSettings.defaults().prefix("seems").tries(1), Position.START);
        group.workUntilEnd(job -> handlers.get((int) job.event().version()).handle(job));
        String reasons = group.parked().map(p -> p.event().version() + " " + p.reason()).toList().toString();
        assertTrue(reasons.matches("\\[0 .*throw the exception.*, 1 .*the id of a job.*the job itself]"), reasons);
        assertFails("after its handler has returned", () -> db.once(jobs.get(0)).append(bill));
        assertEquals(1, db.read("late").count());
    }

    @Test
    void aWorkerWaitsForACallInAnotherThreadAndTakesItsFailure() {
        db.append(NewEvent.of("aside", "Placed"));
        Group group = group("aside");
        group.workUntilEnd(job -> {
            Thread worker = Thread.currentThread();
            CompletableFuture<Void> begun = new CompletableFuture<>();
            Listener.beside(() -> db.once(job).decideStream("aside", events -> {
                begun.complete(null);
                while (List.of(worker.getStackTrace()).stream().noneMatch(f -> f.getMethodName().equals("end"))
                        || worker.getState() != Thread.State.WAITING) {
                    Thread.yield();
                }
                throw new IllegalStateException("no funds");
            }));
            begun.join();
        });
        assertTrue(group.parked().findFirst().orElseThrow().reason().startsWith("CompletionException at "));
    }

    @Test
    void aCallThatHasFailedInAnotherThreadFailsTheTryUnlessItsStepSucceeds() {
        NewEvent bill = NewEvent.of("bill-forgotten", "Billed");
        Group group = group("forgotten");
        for (boolean repeats : List.of(true, false)) {
            assertEquals(0, group.parked().count());
            db.append(NewEvent.of("forgotten", "Placed"));
            group.workUntilEnd(job -> {
                Thread other = new Thread(() ->
                        assertFails("WRONGVER", () -> db.once(job).append(bill.expected(Expected.version(7)))));
                other.start();
                other.join();
                if (repeats) {
                    db.once(job).append(bill);
                }
            });
        }
        assertTrue(group.parked().findFirst().orElseThrow().reason().contains("has failed in another thread"));
    }

    @Test
    void aStepStaysTakenAfterAnUnknownOutcome() throws IOException {
        try (Listener node = FakeNode.start(words -> FakeNode.error("TIMEOUT no majority"));
                SierraDB client = SierraDB.connect(node.address(), Options.defaults().patience(Duration.ZERO))) {
            Once once = client.once(UUID.randomUUID());
            assertFails("UNKNOWN", () -> once.append(NewEvent.of("a", "Placed")));
            assertFails("is taken by an earlier call", () -> once.append(NewEvent.of("a", "Rejected")));
        }
    }

    @Test
    void aLaterExceptionCountsThroughAFuture() {
        db.append(NewEvent.of("future", "Placed"));
        AtomicInteger calls = new AtomicInteger();
        group("future").workUntilEnd(job -> {
            if (calls.incrementAndGet() == 1) {
                CompletableFuture.failedFuture(new LaterException(Duration.ZERO)).get();
            }
        });
        assertEquals(2, calls.get());
    }

    @Test
    void aHookThatSkipsTheHandlerLosesNoEventAndCloseIsNotTheEnd() {
        List.of("hook-a", "hook-b").forEach(stream -> db.append(NewEvent.of(stream, "Placed")));
        Tracing skipping = new Tracing() {
            @Override
            public Optional<TraceContext> current() {
                return Optional.empty();
            }

            @Override
            public void wrap(String group, Job job, Optional<TraceContext> parent, Handler<Job> handler) {
            }
        };
        Group group = group("hook");
        try (SierraDB traced = SierraDB.connect(server().addresses(), Options.defaults().tracing(skipping))) {
            traced.group("hook").workUntilEnd(Job::event);
        }
        assertEquals(2, group.replayAll());
        assertFails("CLOSED", () -> group.workUntilEnd(job -> db.close()));
    }

    @Test
    void anotherWorkerGetsTheStreamsThatWaitBehindASlowEvent() {
        List.of("slow-a", "slow-a", "slow-b").forEach(stream -> db.append(NewEvent.of(stream, "Placed")));
        List<String> done = new CopyOnWriteArrayList<>();
        Group group = group("slow");
        group.workUntilEnd(job -> {
            if (done.isEmpty()) {
                Worker second = group.work(other -> done.add("second: " + other.event() + "/" + other.tries()));
                Servers.waitFor(() -> !done.isEmpty());
                second.close();
            }
            assertFalse(job.isLeaseLost());
            done.add(job.event() + "/" + job.tries());
        });
        assertEquals(List.of("second: Placed slow-b@0/1", "Placed slow-a@0/1", "Placed slow-a@1/1"), done);
    }

    @Test
    void aStoppedWorkerStartsNoFurtherJobAndCostsNoTry() {
        List.of("stop-a", "stop-a", "stop-b").forEach(stream -> db.append(NewEvent.of(stream, "Placed")));
        Group group = db.group("stop").create(GroupSettings.defaults().prefix("stop-").tries(1), Position.START);
        List<String> done = new CopyOnWriteArrayList<>();
        for (int workers = 1; workers <= 3; workers++) {
            CompletableFuture<Worker> worker = new CompletableFuture<>();
            worker.complete(group.work(job -> {
                worker.join().close();
                done.add(job.event() + "/" + job.tries());
            }));
            worker.join().done().join();
            assertEquals(workers, done.size());
        }
        assertEquals(List.of("Placed stop-a@0/1", "Placed stop-a@1/1", "Placed stop-b@0/1"),
                done.stream().sorted().toList());
        assertEquals(0, group.parked().count());
    }

    @Test
    void aWorkerEndsIfItsGroupIsDroppedDuringAJob() {
        db.append(NewEvent.of("dropped-a", "Placed"));
        Group group = group("dropped");
        assertFails("NOTFOUND", () -> group.work(job -> group.drop()).join());
    }

    @Test
    void aConflictOfAnotherAppendInADeciderIsNoRepeat() {
        NewEvent taken = NewEvent.of("conflict", "First").id(UUID.randomUUID());
        db.append(taken);
        assertFails("IDCONFLICT", () -> db.once(UUID.randomUUID()).decideStream("conflict", events -> {
            db.append(taken.metadata("other"));
            return List.of();
        }));
    }

    @Test
    void waitForClusterOutlastsThePatienceAndAStateShowsFullBuckets() throws IOException {
        AtomicInteger tries = new AtomicInteger();
        try (Listener node = FakeNode.start(words -> tries.incrementAndGet() < 5 ? FakeNode.error("LOADING wait")
                : FakeNode.encode(Map.of("full_buckets", 4)));
                SierraDB client = SierraDB.connect(node.address(), Options.defaults().patience(Duration.ZERO))) {
            client.waitForCluster(Servers.LONG);
            assertEquals(4, client.group("g").fullBuckets());
        }
    }

    private Group group(String prefix) {
        return db.group(prefix).create(GroupSettings.defaults().prefix(prefix).tries(1), Position.START);
    }

    private static void assertWarned(Warnings warnings, String... parts) {
        List<String> texts = warnings.texts();
        assertEquals(parts.length, texts.size(), texts::toString);
        for (int i = 0; i < parts.length; i++) {
            assertTrue(texts.get(i).contains(parts[i]), texts.get(i));
        }
    }

    private static void assertFails(String part, Executable call) {
        String text = assertThrows(RuntimeException.class, call).getMessage();
        assertTrue(text.contains(part), text);
    }
}
