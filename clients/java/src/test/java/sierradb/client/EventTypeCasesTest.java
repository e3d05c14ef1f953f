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
            new Declared<>(NOTED, text -> new Noted(Optional.of(text).filter(note -> !note.equals("none"))),
                    data -> data.note().orElse("none")),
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

    @TestFactory
    Stream<DynamicTest> unknown() throws IOException {
        return Fields.cases(FILE, "unknown", "name", c -> {
            EventType<Offered> type =
                    EventType.of("Offered", codecOf(Offered.class)).unread(c.texts("unread").toArray(String[]::new));
            String known = "{\"lines\":[{\"cents\":1}],\"prices\":{\"secret\":{\"cents\":2}}}";
            try (Warnings warnings = new Warnings()) {
                List.of(known, c.text("payload"), c.text("payload"))
                        .forEach(payload -> type.read(stored("Offered", payload, "")));
                assertFalse(warnings.texts().toString().contains("secret"));
                assertEquals(c.texts("warns"), warnings.texts().stream()
                        .map(text -> text.replaceAll(".* has the field (\\S+), .*", "$1")).toList());
            }
        });
    }

    @TestFactory
    Stream<DynamicTest> newEvents() throws IOException {
        return Fields.cases(FILE, "new", "name", c -> {
            Declared<?> type = TYPES.get(c.text("type"));
            NewEvent made = type.of(c.text("value"));
            if (c.flag("refused")) {
                assertThrows(IllegalArgumentException.class, () -> made.metadata(c.text("metadata")));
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
            assertEquals(c.text("worker"), outcome(seen -> worker(forgotten, seen).handle(new Job(e, 1, "", "g"))));
            assertEquals(c.text("projection"), outcome(seen -> projector(forgotten).apply(seen, e)));
        });
    }

    @TestFactory
    Stream<DynamicTest> names() throws IOException {
        return Fields.cases(FILE, "names", "forgotten", c -> {
            String forgotten = c.text("forgotten");
            assertEquals(c.texts("names"), worker(forgotten, null).names());
            assertEquals(c.texts("filter"),
                    projector(forgotten).query().selectedNames().orElseThrow().stream().sorted().toList());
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

    private static void checkSecret(UnreadableException e) {
        assertFalse(e.toString().contains("secret"), e.toString());
    }

    private static Event stored(String name, String payload, String metadata) {
        return Event.given(NewEvent.of("s", name, payload).metadata(metadata)).get(0);
    }
}
