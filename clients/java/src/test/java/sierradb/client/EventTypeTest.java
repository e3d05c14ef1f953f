package sierradb.client;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static sierradb.client.jackson.Codecs.codecOf;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Collectors;
import javax.tools.Diagnostic;
import javax.tools.DiagnosticCollector;
import javax.tools.JavaCompiler;
import javax.tools.JavaFileObject;
import javax.tools.StandardJavaFileManager;
import javax.tools.ToolProvider;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;
import org.junit.jupiter.api.io.TempDir;

/** What the shared cases leave out, as far as it needs no server. */
class EventTypeTest {
    private static final EventType<Note> NOTED = EventType.of("Noted", codecOf(Note.class));

    // Each line that is marked must get an error, and no other line.
    private static final String MISTAKES = """
            import java.sql.Connection;
            import java.util.List;
            import sierradb.client.*;
            import static sierradb.client.jackson.Codecs.codecOf;

            class Mistaken {
                record Seat(int row) {}
                record Price(int cents) {}

                void use(SierraDB db, EventType<Seat> reserved) {
                    Evolver<Integer> count = Evolver.<Integer>of().on(reserved, (n, e) -> n + e.data().row());
                    new Cache<>(() -> 0, count);
                    db.load("s", new Aggregate<>(() -> 0, count).snapshots("n-1", 9, codecOf(Integer.class)).at(3));
                    db.group("g").work(JobHandler.of().on(reserved, (job, e) -> db.once(job).append()));
                    Projection.of(Projector.<Connection>of().on(reserved, (sql, e) -> sql.prepareStatement("")));
                    reserverd.of("s", new Seat(1)); // wrong: a misspelt type
                    reserved.of("s", new Price(1)); // wrong: the data of another type
                    reserved.of("s", new Seat()); // wrong: a missing field
                    reserved.of("s", "{}"); // wrong: JSON in place of data
                    EventType<Seat> t = EventType.of("T", codecOf(Price.class)); // wrong: the codec of another type
                    count.on("Reserved", (n, e) -> n); // wrong: a name in place of a type
                    count.ignore("Reserved"); // wrong: the same
                    count.on(reserved, (n, e) -> n + e.data().cents()); // wrong: the field of another type
                    count.on(reserved, (Integer n, Typed<Price> e) -> n); // wrong: the handler of another type
                    count.on(reserved, (n, e) -> { }); // wrong: no state is returned
                    count.on(reserved, (n, e) -> "taken"); // wrong: two kinds of state
                    new Aggregate<String>(() -> "", count); // wrong: the evolver of another state
                    new Aggregate<>(() -> 0, count).snapshots("n-1", 9, codecOf(Seat.class)); // wrong: another state
                    reserved.upcaster(2, codecOf(Seat.class), old -> new Price(1)); // wrong: leads to another type
                    reserved.tags(seat -> List.of(seat.course())); // wrong: a field that is not there
                    db.group("g").work(Projector.<Connection>of()); // wrong: a read model's cases in a worker
                    Projection.of(Projector.<Job>of()); // wrong: no connection
                }
            }
            """;

    record Note(String text) {
    }

    record Anything(Object value) {
    }

    record Image(byte[] bytes) {
    }

    @Test
    void typicalMistakesDoNotCompile(@TempDir Path dir) throws IOException {
        Path file = Files.writeString(dir.resolve("Mistaken.java"), MISTAKES);
        JavaCompiler javac = ToolProvider.getSystemJavaCompiler();
        DiagnosticCollector<JavaFileObject> errors = new DiagnosticCollector<>();
        try (StandardJavaFileManager files = javac.getStandardFileManager(errors, null, null)) {
            javac.getTask(null, files, errors, List.of("-proc:none", "-d", dir.toString()), null,
                    files.getJavaFileObjects(file)).call();
        }
        List<String> lines = MISTAKES.lines().toList();
        Set<String> marked = lines.stream().filter(line -> line.contains("// wrong"))
                .collect(Collectors.toCollection(TreeSet::new));
        assertEquals(marked, errors.getDiagnostics().stream().filter(e -> e.getKind() == Diagnostic.Kind.ERROR)
                .map(e -> lines.get((int) e.getLineNumber() - 1)).collect(Collectors.toCollection(TreeSet::new)));
    }

    @Test
    void aDecisionIsTestedWithoutAServer() {
        Evolver<String> notes = Evolver.<String>of().on(NOTED, (all, e) -> all + e.event().version() + e.data().text());
        List<Event> given = Event.given(NOTED.of("a", new Note("x")), NOTED.of("b", new Note("y")),
                NewEvent.of("b", Event.FORGOTTEN), NOTED.of("a", new Note("z")));
        assertEquals("0x0y1z", notes.fold("", given));
        assertEquals(NOTED.of("a", new Note("x")), NOTED.of("a", new Note("x")));
    }

    @Test
    void dataThatWouldChangeIsRefusedWithoutBeingQuoted() {
        EventType<Anything> stored = EventType.of("Stored", codecOf(Anything.class));
        assertRefused("does not come back", () -> stored.of("s", new Anything(List.of("secret", 5L))));
        assertRefused("does not come back", () -> NOTED.of("s", new Note("secret \uD83C")));
        assertRefused("does not fit", () -> NOTED.of("s", new Note(null)));
        assertRefused("must return JSON",
                () -> EventType.of("Raw", Codec.<String>of(text -> text, text -> text)).of("s", "secret"));
        assertRefused("can't write", () -> EventType.of("Broken", Codec.<String>of(text -> {
            throw new IOException(text);
        }, text -> text)).of("s", "secret"));
        // An array has no equals that could show a change.
        assertEquals("{\"bytes\":\"AQ==\"}",
                EventType.of("Drawn", codecOf(Image.class)).of("s", new Image(new byte[] {1})).text());
    }

    @Test
    void aPayloadInAnotherEncodingIsUnreadable() {
        NewEvent latin = NewEvent.of("s", "Noted", "{\"text\":\"caf\u00e9\"}".getBytes(ISO_8859_1));
        assertThrows(UnreadableException.class, () -> NOTED.read(Event.given(latin).get(0)));
        Note replacement = new Note("\uFFFD");
        assertEquals(replacement, NOTED.read(Event.given(NOTED.of("s", replacement)).get(0)));
    }

    @Test
    void aVeryLongNumberInTheMetadataHidesNoSchema() {
        String number = "{\"n\":" + "7".repeat(2000);
        NewEvent later = NewEvent.of("s", "Noted", "{\"text\":\"a\"}").metadata(number + ",\"schema\":2}");
        assertThrows(UnreadableException.class, () -> NOTED.read(Event.given(later).get(0)));
        assertRefused("hundreds of digits", () -> NOTED.schema(2).of("s", new Note("a")).metadata(number + "}"));
    }

    @Test
    void wrongDefinitionsFail() {
        Codec<Note> codec = codecOf(Note.class);
        assertRefused("its own schema", () -> NOTED.upcaster(1, codec, old -> old));
        assertRefused("its own schema", () -> NOTED.upcaster(2, codec, old -> old).schema(2));
        assertRefused("two upcasters", () -> NOTED.upcaster(2, codec, old -> old).upcaster(2, codec, old -> old));
        assertRefused("name each field", () -> NOTED.skippable("text", "*"));
        assertRefused("from 1 on", () -> NOTED.schema(0));
        assertRefused("EventType.FORGOTTEN", () -> EventType.of("Forgotten", codec));
        assertRefused("two cases", () -> JobHandler.of().on(NOTED, (job, e) -> { }).ignore(NOTED));
        assertRefused("would select all", () -> Query.all().names(JobHandler.of().names()));
        assertRefused("would select all", () -> GroupSettings.defaults().names(JobHandler.of().names()));
        assertThrows(IllegalStateException.class, () -> Projection.of(Projector.of("s")));
    }

    @Test
    void theErrorOfACodecIsNotPrinted() {
        EventType<Long> type = EventType.of("Noted", Codec.of(String::valueOf, Long::valueOf));
        Event e = Event.given(NewEvent.of("s", "Noted", "\"secret\"")).get(0);
        UnreadableException error = assertThrows(UnreadableException.class, () -> type.read(e));
        assertFalse(Warnings.traceOf(error).contains("secret"));
        assertTrue(error.codecError().orElseThrow().getMessage().contains("secret"));
    }

    @Test
    void aNewEventKeepsItsBytesWhateverTheProgramDoesWithItsArrays() {
        byte[] reused = {1};
        NewEvent e = NewEvent.of("s", "Noted", reused).metadata(reused);
        reused[0]++;
        e.payload()[0]++;
        e.metadata()[0]++;
        assertEquals(NewEvent.of("s", "Noted", new byte[] {1}).metadata(new byte[] {1}), e);
    }

    @Test
    void theFieldsOfATypeEndTheMetadata() {
        NewEvent e = NOTED.schema(2).skippable("b", "a").of("s", new Note("")).metadata("{\"schema\":2,\"by\":null}");
        assertEquals("{\"by\":null,\"schema\":2,\"$skippable\":[\"a\",\"b\"]}", new String(e.metadata(), UTF_8));
        assertRefused("surrogate", () -> e.metadata("{\"by\":\"\\ud83c\"}"));
    }

    @Test
    void aProjectorForAFollowerSelectsAllTypesUnlessItIgnoresOthers() throws Exception {
        Projector<List<String>> notes = Projector.<List<String>>of().ignore(EventType.FORGOTTEN)
                .on(NOTED, (rows, e) -> rows.add(e.data().text()));
        List<Event> events = Event.given(NewEvent.of("snapshot-{a}", "Snapshot"), NewEvent.of("a", "Refunded"));
        assertEquals(Query.all(), notes.query());
        notes.apply(List.of(), events.get(0));
        assertThrows(UnreadableException.class, () -> notes.apply(List.of(), events.get(1)));
        notes.ignoreOthers().apply(List.of(), events.get(1));
    }

    private static void assertRefused(String part, Executable call) {
        String text = Warnings.traceOf(assertThrows(IllegalArgumentException.class, call));
        assertTrue(text.contains(part), text);
        assertFalse(text.contains("secret"), text);
    }
}
