package sierradb.client;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static sierradb.client.jackson.Codecs.codecOf;

import java.io.IOException;
import java.math.BigDecimal;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.TestFactory;

/** Runs clients/cases/event-types.json, with the codec that the README recommends. */
class EventTypeCasesTest {
    private static final String FILE = "event-types.json";

    record Paid(long cents) {
    }

    record InEuros(long euros) {
    }

    record InMills(long mills) {
    }

    record Noted(Optional<String> note) {
    }

    record Tipped(long cents, long tip, long fee) {
    }

    record Billed(List<Paid> lines) {
    }

    record Offered(List<Paid> lines, Map<String, Paid> prices, Optional<String> note) {
    }

    record Timed(Instant at) {
    }

    record Priced(BigDecimal amount) {
    }

    record Counted(long count) {
    }

    record Joined(UUID id) {
    }

    /** A type, and how the cases write its data as a text. */
    private record Declared<T>(EventType<T> type, Function<String, T> parse, Function<T, Object> print) {
        NewEvent of(String text) {
            return type.of("s", parse.apply(text));
        }

        String read(Event e) {
            return print.apply(type.read(e)).toString();
        }
    }

    private static final EventType<Paid> PAID = EventType.of("Paid", codecOf(Paid.class)).schema(2)
            .upcaster(1, codecOf(InEuros.class), old -> new Paid(old.euros() * 100))
            .upcaster(3, codecOf(InMills.class), next -> new Paid(next.mills() / 10));
    private static final EventType<Noted> NOTED = EventType.of("Noted", codecOf(Noted.class));
    private static final Map<String, Declared<?>> TYPES = Stream.<Declared<?>>of(
            new Declared<>(PAID, text -> new Paid(Long.parseLong(text)), Paid::cents),
            withNote(NOTED), withNote(EventType.of("Remarked", codecOf(Noted.class)).skippable("note")),
            new Declared<>(EventType.of("Tipped", codecOf(Tipped.class)).schema(2).skippable("tip", "fee"), text -> {
                long[] parts = Stream.of(text.split("\\+")).mapToLong(Long::parseLong).toArray();
                return new Tipped(parts[0], parts[1], parts[2]);
            }, data -> data.cents() + "+" + data.tip() + "+" + data.fee()),
            new Declared<>(EventType.of("Billed", codecOf(Billed.class)),
                    text -> new Billed(Stream.of(text.split("\\+")).filter(cents -> !cents.isEmpty())
                            .map(cents -> new Paid(Long.parseLong(cents))).toList()),
                    data -> data.lines().stream().map(line -> "" + line.cents()).collect(Collectors.joining("+"))),
            new Declared<>(EventType.of("Timed", codecOf(Timed.class)),
                    text -> new Timed(Instant.ofEpochMilli(Long.parseLong(text))), data -> data.at().toEpochMilli()),
            new Declared<>(EventType.of("Priced", codecOf(Priced.class)),
                    text -> new Priced(new BigDecimal(text)), Priced::amount),
            new Declared<>(EventType.of("Counted", codecOf(Counted.class)),
                    text -> new Counted(Long.parseLong(text)), Counted::count),
            new Declared<>(EventType.of("Joined", codecOf(Joined.class)).tags(data -> List.of("member:" + data.id())),
                    text -> new Joined(UUID.fromString(text)), Joined::id))
            .collect(Collectors.toMap(declared -> declared.type().name(), declared -> declared));

    @TestFactory
    Stream<DynamicTest> read() throws IOException {
        return Fields.cases(FILE, "read", "name", c -> {
            Declared<?> type = TYPES.get(c.text("type"));
            Event e = stored(c.has("event") ? c.text("event") : c.text("type"), c.text("payload"), c.text("metadata"));
            if (c.flag("unreadable")) {
                checkSecret(assertThrows(UnreadableException.class, () -> type.read(e)));
            } else {
                assertEquals(c.text("gives"), type.read(e));
            }
        });
    }

    /** Each case runs with a codec that reports unknown fields, with one that does not, and with upcasters of both. */
    @TestFactory
    Stream<DynamicTest> unknown() throws IOException {
        Codec<Offered> reporting = codecOf(Offered.class);
        Codec<Offered> custom = CopiedCodecs.codecOf(Offered.class);
        return Fields.cases(FILE, "unknown", "name", c -> {
            for (Codec<Offered> codec : List.of(reporting, custom)) {
                EventType<Offered> type =
                        EventType.of("Offered", codec).unread(c.texts("unread").toArray(String[]::new));
                checkUnknown(c, type);
                checkUnknown(c, type.schema(2).upcaster(1, codec, same -> same));
            }
        });
    }

    private static void checkUnknown(Fields c, EventType<Offered> type) {
        Event e = stored("Offered", c.text("payload"), c.text("metadata"));
        try (Warnings warnings = new Warnings()) {
            type.read(stored("Offered", "{\"lines\":[{\"cents\":1}],\"prices\":{\"secret\":{\"cents\":2}}}", ""));
            for (int i = 0; i < 2; i++) {
                if (c.has("field")) {
                    UnreadableException error = assertThrows(UnreadableException.class, () -> type.read(e));
                    checkSecret(error);
                    Stream.of("has the field " + c.text("field") + ",", "unread", "skippable")
                            .forEach(part -> assertTrue(error.getMessage().contains(part), error.getMessage()));
                } else {
                    assertEquals(1, type.read(e).lines().get(0).cents());
                }
            }
            if (!c.has("field") && c.text("metadata").contains("\"$skippable\":[")) {
                assertThrows(UnreadableException.class, () -> type.read(stored("Offered", c.text("payload"), "")));
            }
            assertEquals("", warnings.printed());
        }
    }

    private static Declared<Noted> withNote(EventType<Noted> type) {
        return new Declared<>(type, text -> new Noted(Optional.of(text).filter(note -> !note.equals("none"))),
                data -> data.note().orElse("none"));
    }

    @TestFactory
    Stream<DynamicTest> newEvents() throws IOException {
        return Fields.cases(FILE, "new", "name", c -> {
            Declared<?> type = TYPES.get(c.text("type"));
            NewEvent made = type.of(c.text("value"));
            if (c.flag("refused")) {
                checkSecret(assertThrows(IllegalArgumentException.class, () -> made.metadata(c.text("metadata"))));
                return;
            }
            Event e = Event.given(c.has("metadata") ? made.metadata(c.text("metadata")) : made).get(0);
            assertTrue(c.texts("payloads").contains(e.text()), e.text());
            assertEquals(c.has("stored"), e.metadata().length > 0);
            assertEquals(Json.parse(c.text("stored").getBytes(UTF_8)), Json.parse(e.metadata()));
            assertEquals(c.texts("tags"), e.tags());
            for (String payload : c.texts("payloads")) {
                assertEquals(c.text("value"), type.read(stored(e.name(), payload, c.text("stored"))));
            }
        });
    }

    @TestFactory
    Stream<DynamicTest> readers() throws IOException {
        return Fields.cases(FILE, "readers", "name", c -> {
            Event e = stored(c.text("event"), c.text("payload"), c.text("metadata"));
            String forgotten = c.text("forgotten");
            assertEquals(c.text("evolver"), outcome(seen -> seen.set(evolver(forgotten).apply(seen.get(), e))));
            Job job = new Job(e, 1, "", "", "g");
            assertEquals(c.text("worker"), outcome(seen -> worker(forgotten, seen).handle(job)));
            assertEquals(c.text("projection"), outcome(seen -> projector(forgotten).apply(seen, e)));
        });
    }

    @TestFactory
    Stream<DynamicTest> names() throws IOException {
        return Fields.cases(FILE, "names", "forgotten", c -> {
            String forgotten = c.text("forgotten");
            assertEquals(c.texts("names"), worker(forgotten, null).names());
            assertEquals(c.texts("filter"),
                    projector(forgotten).ignoreOthers().query().selectedNames().orElseThrow().stream().sorted()
                            .toList());
        });
    }

    private static Evolver<String> evolver(String forgotten) {
        Evolver<String> reader = Evolver.<String>of().on(PAID, (state, e) -> "" + e.data().cents()).ignore(NOTED);
        return switch (forgotten) {
            case "on" -> reader.on(EventType.FORGOTTEN, (state, e) -> "forgotten");
            case "ignore" -> reader.ignore(EventType.FORGOTTEN);
            default -> reader;
        };
    }

    private static JobHandler worker(String forgotten, AtomicReference<String> seen) {
        JobHandler reader = JobHandler.of().on(PAID, (job, e) -> seen.set("" + e.data().cents())).ignore(NOTED);
        return switch (forgotten) {
            case "on" -> reader.on(EventType.FORGOTTEN, (job, e) -> seen.set("forgotten"));
            case "ignore" -> reader.ignore(EventType.FORGOTTEN);
            default -> reader;
        };
    }

    private static Projector<AtomicReference<String>> projector(String forgotten) {
        var reader = Projector.<AtomicReference<String>>of("s")
                .on(PAID, (seen, e) -> seen.set("" + e.data().cents())).ignore(NOTED);
        return switch (forgotten) {
            case "on" -> reader.on(EventType.FORGOTTEN, (seen, e) -> seen.set("forgotten"));
            case "ignore" -> reader.ignore(EventType.FORGOTTEN);
            default -> reader;
        };
    }

    private static String outcome(Handler<AtomicReference<String>> reader) throws Exception {
        AtomicReference<String> seen = new AtomicReference<>("skipped");
        try {
            reader.handle(seen);
            return seen.get();
        } catch (UnreadableException e) {
            checkSecret(e);
            return "unreadable";
        } catch (IllegalStateException e) {
            return "refused";
        }
    }

    private static void checkSecret(Throwable e) {
        assertFalse(Warnings.traceOf(e).contains("secret"), Warnings.traceOf(e));
    }

    private static Event stored(String name, String payload, String metadata) {
        return Event.given(NewEvent.of("s", name, payload).metadata(metadata)).get(0);
    }
}
