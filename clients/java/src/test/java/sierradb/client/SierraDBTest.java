package sierradb.client;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Base64;
import java.util.Collections;
import java.util.Iterator;
import java.util.List;
import java.util.OptionalLong;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;
import org.junit.jupiter.api.io.TempDir;

/** What the shared cases leave out. All tests use one server, and each has streams of its own. */
class SierraDBTest {
    private static Servers server;
    private final SierraDB db = server.connect();

    @BeforeAll
    static void start(@TempDir Path dir) throws IOException {
        server = new Servers(dir);
    }

    @AfterAll
    static void stop() {
        server.close();
    }

    @AfterEach
    void close() {
        db.close();
    }

    @Test
    void packedPagesHaveTheEventsThatGetReturns() {
        db.append(NewEvent.of("{forms}ü", "Größe", new byte[] {0, -1}).metadata("m").tags("a", "🍵"),
                NewEvent.of("{forms}b", "B"));
        db.append(Collections.nCopies(2500, NewEvent.of("{forms}c", "C", "payload")));
        Selection selection = Selection.all().prefixes("{forms}").withEventPositions().untilEnd();
        List<Event> packed = db.pages(selection, Position.START).stream().flatMap(p -> p.events().stream()).toList();
        assertEquals(2502, packed.size());
        assertEquals(List.of("Größe", "B"), names(packed.stream().limit(2)));
        for (int i : List.of(0, 1, 2, 2501)) {
            assertEquals(Judge.content(db.get(packed.get(i).id()).orElseThrow()), Judge.content(packed.get(i)));
        }
        assertEquals(packed.get(1),
                db.pages(selection, packed.get(0).position().orElseThrow()).iterator().next().events().get(0));
    }

    @Test
    void awaitReturnsOnlyAfterTheHandler() throws Exception {
        CountDownLatch proceed = new CountDownLatch(1);
        List<Event> model = new CopyOnWriteArrayList<>();
        Follower follower = db.follow(Selection.streams("awaited"), Position.START, page -> {
            proceed.await();
            model.addAll(page.events());
        });
        Commit commit = db.append(NewEvent.of("awaited", "A"));
        assertFalse(follower.await(commit.position(), Duration.ofMillis(20)));
        assertFalse(commit.position().awaitCheckpoint(() -> null, Duration.ofMillis(20)));
        proceed.countDown();
        assertTrue(follower.await(commit.position(), Servers.LONG));
        assertEquals(List.of("A"), names(model.stream()));
        assertTrue(commit.position().awaitCheckpoint(() -> follower.position().toString(), Servers.LONG));
    }

    @Test
    void awaitReturnsForPositionsThatTheFollowerNeverReaches() throws Exception {
        List<Event> model = new CopyOnWriteArrayList<>();
        Follower follower = db.follow(Selection.streams("never"), Position.LATEST, page -> model.addAll(page.events()));
        db.append(Collections.nCopies(1500, NewEvent.of("never", "A")));
        assertTrue(follower.await(db.end(), Servers.LONG));
        assertEquals(1500, model.size());
        assertTrue(follower.await(db.append(NewEvent.of("never-followed", "B")).position(), Servers.LONG));
        db.append(NewEvent.of("never", "C"));
        assertTrue(follower.await(Position.LATEST, Servers.LONG));
        assertEquals(1501, model.size());

        byte[] bytes = Base64.getUrlDecoder().decode(db.append(NewEvent.of("never", "D")).position().toString());
        bytes[4]++; // as a split of the buckets changes the store
        Position acrossSplit = Position.parse(Base64.getUrlEncoder().withoutPadding().encodeToString(bytes));
        assertTrue(follower.await(acrossSplit, Servers.LONG));
        assertEquals(1502, model.size());
    }

    @Test
    void aFollowerStopsAtThePageThatFails() {
        IOException failure = new IOException("the read model is down");
        Commit commit = db.append(NewEvent.of("failing", "A"));
        Follower follower = db.follow(Selection.streams("failing"), Position.START, page -> {
            throw failure;
        });
        assertEquals(failure,
                assertThrows(SierraException.class, () -> follower.await(commit.position(), Servers.LONG)).getCause());
        assertEquals(failure, assertThrows(ExecutionException.class, follower.done()::get).getCause());
        assertFalse(follower.position().reached(commit.position()));
    }

    @Test
    void aFollowerRetriesEachPageAsOftenAsItIsTold() {
        db.append(Collections.nCopies(Paged.PAGE + 1, NewEvent.of("retried", "A")));
        List<Long> firsts = new ArrayList<>();
        FollowerOptions options = FollowerOptions.defaults().tries(3).delay(Duration.ofMillis(1));
        Follower follower = db.follow(Selection.streams("retried").untilEnd(), Position.START, options, page -> {
            firsts.add(page.events().get(0).version());
            if (firsts.size() != 2) {
                throw new IOException("call " + firsts.size());
            }
        });
        assertEquals("call 5", assertThrows(ExecutionException.class, follower.done()::get).getCause().getMessage());
        assertEquals(List.of(0L, 0L, 1000L, 1000L, 1000L), firsts);
    }

    @Test
    void closeEndsTheDelayOfAFollower() throws InterruptedException {
        db.append(NewEvent.of("delayed", "A"));
        FollowerOptions options = FollowerOptions.defaults().tries(2).delay(Duration.ofDays(1));
        for (Consumer<Follower> close : List.<Consumer<Follower>>of(Follower::close, follower -> db.close())) {
            CountDownLatch failed = new CountDownLatch(1);
            Follower follower = db.follow(Selection.streams("delayed"), Position.START, options, page -> {
                failed.countDown();
                throw new IOException("the read model is down");
            });
            failed.await();
            close.accept(follower);
            assertInstanceOf(IOException.class,
                    assertThrows(ExecutionException.class, follower.done()::get).getCause());
        }
    }

    @Test
    void closeEndsALiveLoopButFailsOneThatShouldReachTheEnd() {
        Iterator<Page> live = db.pages(Selection.streams("closed"), Position.START).iterator();
        Iterator<Page> finite = db.pages(Selection.streams("closed").untilEnd(), Position.START).iterator();
        db.close();
        assertFalse(live.hasNext());
        assertEquals(SierraException.CLOSED, assertThrows(SierraException.class, finite::hasNext).code());
    }

    @Test
    void closeFailsAFollowerThatShouldReachTheEnd() {
        db.append(Collections.nCopies(Paged.PAGE + 1, NewEvent.of("unfinished", "N")));
        Follower follower = db.follow(Selection.streams("unfinished").untilEnd(), Position.START, page -> db.close());
        Throwable error = assertThrows(ExecutionException.class, follower.done()::get).getCause();
        assertEquals(SierraException.CLOSED, assertInstanceOf(SierraException.class, error).code());
    }

    @Test
    void closeLetsAHandlerFinishAndGivesTheOtherEventsBackUntried() throws Exception {
        db.append(Collections.nCopies(3, NewEvent.of("stop-1", "A")));
        CountDownLatch begun = new CountDownLatch(1);
        CountDownLatch proceed = new CountDownLatch(1);
        GroupSettings settings = GroupSettings.defaults().prefix("stop-").timeout(Duration.ofHours(1));
        Worker worker = db.group("stop").create(settings, Position.START).work(job -> {
            begun.countDown();
            proceed.await();
            db.append(NewEvent.of("stopped", "Handled"));
        });
        begun.await();
        worker.loop().requestStop();
        Future<Void> closed = Listener.beside(db::close);
        proceed.countDown();
        closed.get();
        try (SierraDB next = server.connect()) {
            assertEquals(OptionalLong.of(0), next.version("stopped"));
            BlockingQueue<Job> jobs = new LinkedBlockingQueue<>();
            next.group("stop").work(jobs::add);
            Job job = jobs.take();
            assertEquals(List.of(1L, 1), List.of(job.event().version(), job.tries()));
        }
    }

    @Test
    void aHandlerParksItsEventOrStopsItsWorker() {
        db.append(NewEvent.of("park-1", "Hopeless"), NewEvent.of("park-1", "Fatal"));
        Group group = db.group("park").onPark(OnPark.OVERTAKE)
                .create(GroupSettings.defaults().prefix("park-"), Position.START);
        Worker worker = group.work(WorkerOptions.defaults().delay(Duration.ofHours(1)), job -> {
            if (job.event().name().equals("Fatal")) {
                throw new StackOverflowError();
            }
            throw new ParkException("no address");
        });
        assertInstanceOf(StackOverflowError.class,
                assertThrows(ExecutionException.class, worker.done()::get).getCause());
        assertEquals(List.of("ParkException: no address"), group.parked().map(ParkedEvent::reason).toList());
        assertEquals(1, group.state().delayed());
    }

    @Test
    void aLoopThatCanNeverWorkFailsAtOnce() {
        assertEquals("NOTFOUND",
                assertThrows(SierraException.class, () -> db.group("missing").work(Job::event)).code());
        Position foreign = Position.parse("AQAAAAEAAAEa-_--AQ");
        assertEquals("WRONGPOS",
                assertThrows(SierraException.class, () -> db.follow(Selection.all(), foreign, Page::events)).code());
    }

    @Test
    void longListsAreReadInPages() {
        db.append(IntStream.range(0, 1100).mapToObj(i -> NewEvent.of("{lists}" + i, "A")).toList());
        assertEquals(1100, db.streams("{lists}").map(StreamInfo::id).distinct().count());
        Range lastThree = Range.all().backwards().limit(3);
        Partition partition = Partition.ofStream("{lists}");
        List<Event> last = db.readPartition(partition, lastThree, Query.all()).toList();
        assertEquals(last.get(0).sequence() - 2, last.get(2).sequence());
        Query mine = Query.all().prefixes("{lists}");
        Found first = db.find("{lists}", mine, 0, 1050);
        assertEquals(1050, first.events().size());
        assertEquals(50, db.find("{lists}", mine, first.nextSequence(), 1050).events().size());
    }

    @Test
    void whatANodeWouldMisreadIsRefused() {
        long limit = db.execute("HELLO").get("max_argument_bytes").number();
        NewEvent large = NewEvent.of("refused", "Large", new byte[(int) limit + 1]);
        assertEquals("TOOLARGE", assertThrows(SierraException.class, () -> db.append(large)).code());
        NewEvent halfAPair = NewEvent.of("refused", "A").tags("🍵".substring(0, 1));
        assertEquals("INVALIDARG", assertThrows(SierraException.class, () -> db.append(halfAPair)).code());
        assertEquals(OptionalLong.empty(), db.version("refused"));
    }

    @Test
    void aPrefixThatEndsWithAStarIsRefusedButSuchAStreamIsRead() {
        for (Executable call : List.<Executable>of(() -> Selection.all().prefixes("a-", "star-*"),
                () -> new Query(List.of("star-*"), List.of()), () -> db.streams("star-*"))) {
            assertEquals("INVALIDARG a * is no wildcard in the prefix \"star-*\": leave it out",
                    assertThrows(SierraException.class, call).getMessage());
        }
        db.append(NewEvent.of("{star}a*", "A"), NewEvent.of("{star}ab", "Other"), NewEvent.of("{star}b", "B"));
        assertEquals(List.of("A", "B"), names(db.pages(Selection.streams("{star}a*", "{star}b").lenient().untilEnd(),
                Position.START).stream().flatMap(page -> page.events().stream())));
    }

    @Test
    void aRawCommandLeavesNothingOnASharedConnection() {
        assertEquals("OK", db.execute("MULTI").text());
        db.execute("ESUB", "raw");
        assertEquals(0, db.execute("EAPPEND", "raw", "A", "PAYLOAD", new byte[] {-1}).get("stream_version").number());
        assertArrayEquals(new byte[] {-1}, db.read("raw").findFirst().orElseThrow().payload());
    }

    private static List<String> names(Stream<Event> events) {
        return events.map(Event::name).toList();
    }
}
