package sierradb.client;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;

import com.google.gson.Gson;
import com.google.gson.GsonBuilder;
import com.google.gson.JsonElement;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;

/** Compares what a step of the shared cases has done with what it should. */
final class Judge {
    private static final Gson GSON = new GsonBuilder().serializeNulls().create();

    private Judge() {
    }

    static void result(Fields step, Object got) {
        JsonElement gives = step.get("gives");
        if (got instanceof Event e) {
            event(new Fields(gives), e);
        } else if (got instanceof List<?> list && !list.isEmpty() && list.get(0) instanceof Event) {
            List<Fields> wanted = step.list("gives", Fields::new);
            assertEquals(wanted.size(), list.size(), list::toString);
            for (int i = 0; i < list.size(); i++) {
                event(wanted.get(i), (Event) list.get(i));
            }
            long transactions = list.stream().map(e -> ((Event) e).transaction()).distinct().count();
            assertEquals(step.number("transactions", transactions), transactions);
        } else {
            assertEquals(gives, GSON.toJsonTree(got instanceof OptionalLong n ? orNull(n) : got));
        }
    }

    static void error(Fields step, SierraException e) {
        assertEquals(step.text("fails"), e.code(), e::getMessage);
        assertEquals(step.get("current"),
                GSON.toJsonTree(e instanceof WrongVersionException w ? orNull(w.current()) : null));
        assertEquals(step.get("sequence"),
                GSON.toJsonTree(e instanceof MatchedException m ? orNull(m.sequence()) : null));
    }

    /** Returns all that an event has, apart from its position. */
    static List<Object> content(Event e) {
        return List.of(e.id(), e.stream(), e.name(), e.version(), e.time(), ByteBuffer.wrap(e.payload()),
                ByteBuffer.wrap(e.metadata()), e.tags(), e.partitionKey(), e.partition(), e.sequence(),
                e.transaction(), e.due(), e.commitTime());
    }

    private static void event(Fields want, Event e) {
        Map<String, Object> fields = Map.of("id", e.id(), "stream", e.stream(), "name", e.name(),
                "version", e.version(), "time", e.time().toEpochMilli(), "key", e.partitionKey(),
                "partition", e.partition(), "sequence", e.sequence());
        fields.forEach((name, got) -> {
            if (want.has(name)) {
                assertEquals(want.text(name), got.toString(), name);
            }
        });
        Map.of("payload", e.payload(), "metadata", e.metadata(), "data", e.payload()).forEach((name, got) -> {
            if (want.has(name)) {
                assertArrayEquals(Fields.bytes(want.get(name)), got, name);
            }
        });
        if (want.has("tags")) {
            assertEquals(want.texts("tags"), e.tags());
        }
        if (want.has("due")) {
            assertEquals(want.get("due"), GSON.toJsonTree(e.due().map(Instant::toEpochMilli).orElse(null)));
        }
        if (want.flag("committed")) {
            assertEquals(0, Duration.between(e.commitTime().orElseThrow(), Instant.now()).toHours());
        }
        want.checkAllRead();
    }

    static Long orNull(OptionalLong number) {
        return number.isPresent() ? number.getAsLong() : null;
    }
}
