package sierradb.client;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.math.BigDecimal;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.UUID;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestFactory;
import org.junit.jupiter.api.io.TempDir;

/** Runs clients/cases/values.json. The client takes times only as instants, which always have a zone. */
class ValuesTest {
    private static final String FILE = "values.json";
    private static Servers server;
    private static SierraDB db;

    @BeforeAll
    static void start(@TempDir Path dir) throws IOException {
        server = new Servers(dir, "--set", "bucket.count=1");
        db = server.connect();
    }

    @AfterAll
    static void stop() {
        db.close();
        server.close();
    }

    @TestFactory
    Stream<DynamicTest> times() throws IOException {
        return Fields.cases(FILE, "times", "text", c -> {
            Instant time = Instant.parse(c.text("text"));
            NewEvent e = NewEvent.of(UUID.randomUUID().toString(), "Timed").time(time);
            if (!c.has("milliseconds")) {
                assertThrows(SierraException.class, () -> db.append(e));
                assertTrue(db.version(e.stream()).isEmpty());
                return;
            }
            Instant stored = storedAs(e).time();
            assertEquals(Instant.ofEpochMilli(c.number("milliseconds")), stored);
            assertEquals("time " + c.number("milliseconds"), Position.since(time).toString());
            assertEquals(Position.since(time), Position.since(stored));
        });
    }

    /** The only JSON that the client itself rewrites is metadata, for the schema and for the lineage. */
    @TestFactory
    Stream<DynamicTest> numbers() throws IOException {
        EventType<String> type = EventType.of("Number", Codec.<String>of(json -> json, json -> json)).schema(2);
        return Fields.cases(FILE, "numbers", "json", c -> {
            String json = "{\"n\":" + c.text("json") + "}";
            String stream = UUID.randomUUID().toString();
            db.once(UUID.randomUUID()).append(type.of(stream, json).metadata(json));
            Event e = db.read(stream).findFirst().orElseThrow();
            assertEquals(json, e.text());
            String metadata = new String(e.metadata(), UTF_8);
            assertTrue(metadata.startsWith(json.replace("}", ",\"schema\":2,")), metadata);
            BigDecimal read = Json.parseObject(e.payload()).orElseThrow().get("n").getAsBigDecimal();
            if (c.has("whole")) {
                assertEquals(c.text("whole"), read.toPlainString());
            } else {
                assertEquals(Double.parseDouble(c.text("float")), read.doubleValue());
            }
        });
    }

    @TestFactory
    Stream<DynamicTest> payloads() throws IOException {
        return Fields.cases(FILE, "payloads", "name", c -> {
            String text = c.text("before") + c.text("repeat").repeat((int) c.number("times", 0)) + c.text("after");
            byte[] payload = text.getBytes(UTF_8);
            assertArrayEquals(payload, storedAs(NewEvent.of(UUID.randomUUID().toString(), "Saved", text)).payload());
            assertEquals(c.flag("is_json"), Json.parse(payload).isPresent());
        });
    }

    @Test
    void aTextThatUtf8CannotHoldIsRefused() {
        NewEvent cut = NewEvent.of("cut", "Noted", "tea \uD83C\uDF75".substring(0, 5));
        assertTrue(assertThrows(SierraException.class, () -> db.append(cut)).getMessage().contains("surrogate"));
        assertEquals(0, db.append(List.of(cut), Strictness.LENIENT).version());
    }

    @Test
    void anErrorOfTheServerKeepsItsText() {
        NewEvent e = NewEvent.of("sipari\u015f-\uD83C\uDF75", "Noted").expected(Expected.EXISTS);
        String text = assertThrows(WrongVersionException.class, () -> db.append(e)).getMessage();
        assertTrue(text.contains(e.stream()), text);
    }

    private static Event storedAs(NewEvent e) {
        db.append(e);
        return db.read(e.stream()).findFirst().orElseThrow();
    }
}
