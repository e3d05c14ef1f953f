package sierradb.client;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.google.errorprone.annotations.CheckReturnValue;
import java.io.IOException;
import java.lang.reflect.Modifier;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;
import org.junit.jupiter.api.io.TempDir;

/** Likely mistakes, and strict calls. clients/cases has what all clients share. */
class StrictTest {
    private static final Options PATIENT = Options.defaults().patience(Servers.LONG);
    private static final Query SEAT = Query.all().prefixes("{s}").tags("seat");
    private static final List<NewEvent> SOLD = List.of(NewEvent.of("{s}log", "Sold"));
    private static final String STORED = FakeNode.encode(Map.of("events", List.of(Map.of("stream_version", 0)),
            "partition_id", 1, "first_partition_sequence", 0, "position", "A"));
    private static final String VERDICT = FakeNode.error("INVALIDARG STRICT: no new event matches; add the tag");
    private static final String LOST = "";

    private final List<List<String>> sent = new CopyOnWriteArrayList<>();

    @Test
    void forgetErasesTheSnapshotsThatAnOlderServerLeaves() throws IOException {
        String trimmed = FakeNode.encode(Map.of("first_version", 0, "trimmed", 0, "position", "A"));
        String stored = FakeNode.encode(
                Map.of("stream_version", 1, "partition_id", 1, "partition_sequence", 1, "position", "A"));
        try (Listener node = answering(trimmed, stored, trimmed, trimmed, stored, FakeNode.error("NOPERM no right"));
                SierraDB db = SierraDB.connect(node.address(), PATIENT)) {
            assertFails("NOPERM", () -> db.forget(StreamId.of("s"), Servers.LONG));
            assertEquals(List.of("ETRIM", "snapshot-{s}"), sent.get(5).subList(0, 2));
        }
    }

    @Test
    void aDryRunWarnsOfGroupsThatWouldMissEvents() throws IOException {
        String reply = FakeNode.encode(Map.of("streams", 0, "events", 0, "matched", 0, "examples", List.of(),
                "overrules", List.of(), "overruled_by", List.of(), "complete", 1, "missed_by", List.of("end-trial")));
        try (Warnings warnings = new Warnings();
                Listener node = answering(reply);
                SierraDB db = SierraDB.connect(node.address(), PATIENT)) {
            db.dryRun(Policy.ofPrefix("trial-").maxAge(Duration.ofDays(14)));
            assertTrue(warnings.texts().get(0).contains("end-trial"));
        }
    }

    @Test
    void aDryRunNamesStreamsAndPolicies(@TempDir Path dir) throws IOException {
        try (Servers server = new Servers(dir); SierraDB db = server.connect()) {
            db.append(Collections.nCopies(3, NewEvent.of("cart-10", "Added")));
            Policy single = Policy.ofStream("cart-1").maxAge(Duration.ofDays(1));
            db.keep(single);
            assertEquals(List.of(new PolicyState(single, true, List.of())), db.policies());
            assertEquals(new DryRun(1, 2, 1, List.of("cart-10"), List.of("cart-1"), List.of(), true),
                    db.dryRun(Policy.ofPrefix("cart-").maxLength(1)));
            db.keep(Policy.ofPrefix("log-").maxLength(1));
            assertEquals(List.of("log-"), db.dryRun(Policy.ofPrefix("log-audit-").maxLength(5)).overruledBy());
        }
    }

    @Test
    void aQueryReplacesTheFilterOfASelection(@TempDir Path dir) throws IOException {
        try (Servers server = new Servers(dir); SierraDB db = server.connect()) {
            db.append(NewEvent.of("{a}1", "Sold").tags("seat"), NewEvent.of("{a}2", "Held"));
            db.append(NewEvent.of("{b}1", "Held").tags("seat"));
            Selection tenant = Selection.all().prefixes("{a}");
            Query seat = Query.all().tags("seat");
            assertEquals(List.of("{a}1"), streams(db, tenant.matching(seat.prefixes("{a}"))));
            assertEquals(List.of("{a}1"), streams(db, Selection.all().matching(seat).prefixes("{a}")));
            for (Selection earlier : List.of(tenant, Selection.all().names("Sold"))) {
                assertEquals(List.of("{a}1", "{b}1"), streams(db, earlier.matching(seat).lenient()));
                assertFails("into one query", () -> streams(db, earlier.matching(seat)));
            }
        }
    }

    @Test
    void aLikelyMistakeIsRefused(@TempDir Path dir) throws IOException {
        List<Handler<SierraDB>> mistakes = List.of(
                db -> streams(db, Selection.all().prefixes("{a}").matching(Query.all().prefixes("{b}"))),
                db -> streams(db, Selection.all().matching(Query.all().tags("a").or().tags("b")).names("Sold")),
                db -> db.append(NewEvent.of("t", "Sold").time(Instant.ofEpochMilli(1_790_000_000))),
                db -> db.find("{s}", Query.all().prefixes("log-{t}")),
                db -> db.decide("{s}", Query.all().prefixes("s"), events -> List.of()),
                db -> streams(db, Selection.all().names("A,B").prefixes("a")),
                db -> db.find("{s}", Query.all().names("A", "Order*")),
                db -> streams(db, Selection.all().prefixes("a,b").names("Sold")),
                db -> db.append(NewEvent.of("t", "Sold").tags("seat ")),
                db -> db.readPartition(Partition.of(0), Range.all(), Query.all().names("A,B")).close(),
                StrictTest::dropExpected,
                StrictTest::loopTwice,
                db -> db.read("order-*").close(),
                db -> db.read("s", Range.from(2).until(0)).close(),
                db -> assertEquals(0, db.read("s", Range.from(5).until(9).backwards()).count()));
        try (Servers server = new Servers(dir); SierraDB db = server.connect()) {
            assertFails("use Options", () -> SierraDB.connect(server.addresses() + "?ssl=true"));
            mistakes.forEach(mistake -> assertFails("INVALIDARG STRICT:", () -> mistake.handle(db)));
        }
    }

    @Test
    void aCallCanSayThatALikelyMistakeIsIntended(@TempDir Path dir) throws IOException {
        try (Warnings warnings = new Warnings(); Servers server = new Servers(dir); SierraDB db = server.connect()) {
            db.append(NewEvent.of("{s}*", "A,B"));
            assertFails("no wildcard", () -> streams(db, Selection.streams("a", "{s}*")));
            assertEquals(1, db.read(StreamId.of("{s}*"), Range.all()).count());
            assertEquals(List.of("{s}*"), streams(db, Selection.all().names("A,B").lenient().prefixes("{s}")));
            assertEquals(1, db.find("{s}", Query.all().names("A,B"), 0, 9, Strictness.LENIENT).events().size());
            assertEquals(1, db.find("{log-{s}}", Query.all().prefixes("{s}", "{")).events().size());
            db.append(List.of(NewEvent.of("t", "Sold").tags("seat ")), Strictness.LENIENT);
            assertEquals(List.of(), streams(db, Selection.all().prefixes("a,b").lenient().names("Sold")));
            Policy all = Policy.ofAllStreams().maxLength(9);
            db.keep(all);
            assertEquals(List.of(new PolicyState(all, true, List.of())), db.policies());
            assertEquals(List.of(), warnings.texts());
        }
    }

    @Test
    void aPrefixMustGoWithAPartitionThatIsGivenByAHashTag(@TempDir Path dir) throws IOException {
        try (Servers server = new Servers(dir); SierraDB db = server.connect()) {
            db.append(SOLD);
            Partition other = Partition.ofStream("{t}");
            assertFails("another key in braces", () -> streams(db, Selection.partitions(other).prefixes("{s}")));
            assertFails("another key in braces", () -> db.readPartition(other, Range.all(), SEAT));
            assertEquals(List.of("{s}log"),
                    streams(db, Selection.partitions(other, Partition.ofStream("s")).prefixes("{s}")));
            assertDoesNotThrow(() -> streams(db, Selection.partitions(Partition.of(3)).prefixes("{s}")));
        }
    }

    @Test
    void anEventMayBeAppendedWithAndWithoutAnExpectedVersion(@TempDir Path dir) throws IOException {
        try (Servers server = new Servers(dir); SierraDB db = server.connect()) {
            NewEvent sold = NewEvent.of("s", "Sold");
            db.append(sold, sold.expected(Expected.EXISTS));
            db.append(sold.expected(Expected.EXISTS).tags("seat"));
            db.append(sold);
            NewEvent ofAnotherThread = CompletableFuture.supplyAsync(() -> sold.expected(Expected.EXISTS)).join();
            db.append(sold);
            assertEquals(List.of(5L), db.append(ofAnotherThread).versions());
        }
    }

    @Test
    void aPolicySaysThatATryWithoutAReplyMayHaveSetIt() throws IOException {
        String refusal = FakeNode.error("NOPERM the user may not delete");
        Policy policy = Policy.ofPrefix("log-").maxLength(2);
        try (Listener node = answering(LOST, refusal, refusal);
                SierraDB db = SierraDB.connect(node.address(), PATIENT)) {
            assertFails("NOPERM the user may not delete; the policy may have been set", () -> db.keep(policy));
            assertEquals("NOPERM the user may not delete",
                    assertThrows(SierraException.class, () -> db.keep(policy)).getMessage());
        }
    }

    @Test
    void doubtfulSettingsOfAGroupAreRefusedUnlessItIsLenient(@TempDir Path dir) throws IOException {
        try (Servers server = new Servers(dir); SierraDB db = server.connect()) {
            Duration brief = Duration.ofMillis(300);
            GroupSettings settings = GroupSettings.defaults().prefix("a-");
            WorkerOptions options = WorkerOptions.defaults().maxLease(brief);
            Group group = db.group("g");
            assertFails("a second call", () -> settings.prefix("b-"));
            assertFails("a comma", () -> group.create(settings.names("A,B"), Position.START));
            assertFails("timeout is less", () -> group.create(settings.timeout(brief), Position.START));
            assertEquals(Map.of(), db.groups());
            group.lenient().create(settings.names("A,B").timeout(brief), Position.START).work(options, job -> { })
                    .close();
            assertFails("maxLease is less", () -> group.work(options, job -> { }));
        }
    }

    @Test
    void aServerOfTheLastReleaseGetsNoWordThatItLacks() throws IOException {
        String refusal = FakeNode.error("NOPERM no right");
        try (Listener node = answering(refusal, refusal); SierraDB db = SierraDB.connect(node.address(), PATIENT)) {
            assertFails("NOPERM", () -> db.decide("{s}", SEAT, events -> SOLD));
            assertFails("NOPERM", () -> db.appendUnless("{s}", SEAT, 0, SOLD, Strictness.LENIENT));
            assertEquals(List.of("EPREAD {s} FROM 0 PREFIX {s} TAG seat PACKED COUNT 1000", "UNLESS PREFIX"),
                    List.of(String.join(" ", sent.get(0)), String.join(" ", sent.get(1).subList(2, 4))));
        }
    }

    @Test
    void aRefusalThatOnlyAnOperatorCanEndIsNotRetried() throws IOException {
        String refusal = FakeNode.error("UNAVAILABLE the policy needs format 8: send ECLUSTER UPGRADE");
        try (Listener node = answering(refusal, "+OK\r\n");
                SierraDB db = SierraDB.connect(node.address(), PATIENT)) {
            assertFails("ECLUSTER UPGRADE", () -> db.keep(Policy.ofStream("log-1").maxLength(2)));
        }
    }

    @Test
    void aNullTagIsNamed() {
        assertEquals("a tag, name or prefix is null",
                assertThrows(NullPointerException.class, () -> SEAT.tags("room", (String) null)).getMessage());
    }

    @Test
    void everyMethodThatReturnsAChangedCopyIsMarked() throws IOException, ClassNotFoundException {
        List<Path> sources;
        try (Stream<Path> files = Files.list(Path.of("src/main/java/sierradb/client"))) {
            sources = files.filter(file -> Files.isRegularFile(file) && !file.endsWith("package-info.java")).toList();
        }
        for (Path source : sources) {
            Class<?> type = Class.forName("sierradb.client." + source.getFileName().toString().replace(".java", ""));
            boolean copies = Stream.of(type.getMethods()).filter(m -> !m.isAnnotationPresent(CheckReturnValue.class))
                    .anyMatch(m -> m.getReturnType() == type && !Modifier.isStatic(m.getModifiers()));
            // Group.create, ReadModel.start and an EventBuilder return the same object, and Reply.get a part of it.
            if (copies && !List.of(Group.class, ReadModel.class, EventBuilder.class, Reply.class).contains(type)) {
                assertTrue(type.isAnnotationPresent(CheckReturnValue.class), type::getName);
            }
        }
    }

    private Listener answering(String... replies) throws IOException {
        Queue<String> left = new LinkedBlockingQueue<>(List.of(replies));
        return FakeNode.start(words -> {
            sent.add(words);
            String reply = left.remove();
            return reply.equals(LOST) ? null : reply;
        });
    }

    private static void dropExpected(SierraDB db) {
        NewEvent sold = NewEvent.of("t", "Sold");
        sold.expected(Expected.EMPTY);
        db.append(sold.tags("seat"));
    }

    private static void loopTwice(SierraDB db) {
        try (Pages pages = db.pages(Selection.all().untilEnd(), Position.START)) {
            pages.forEach(page -> { });
            assertEquals(0, pages.stream().count());
        }
    }

    private static List<String> streams(SierraDB db, Selection selection) {
        try (Pages pages = db.pages(selection.untilEnd(), Position.START)) {
            return pages.stream().flatMap(page -> page.events().stream()).map(Event::stream).toList();
        }
    }

    private static void assertFails(String part, Executable call) {
        String text = assertThrows(SierraException.class, call).getMessage();
        assertTrue(text.contains(part), text);
    }
}
