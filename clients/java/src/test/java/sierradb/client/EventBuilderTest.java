package sierradb.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;

import java.time.Instant;
import java.util.Arrays;
import java.util.List;
import java.util.UUID;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import sierradb.client.testing.SierraDBExtension;

/** What a test without a server needs: events that it can build and compare. */
class EventBuilderTest {
    private static NewEvent joined() {
        return NewEvent.of("{school}log", "Joined", "{}").metadata("m").tags("course:1");
    }

    @Test
    void newEventsAreEqualIfAllFieldsAre() {
        assertEquals(joined(), joined());
        assertEquals(joined().hashCode(), joined().hashCode());
        for (NewEvent other : List.of(NewEvent.of("other", "Joined", "{}").metadata("m").tags("course:1"),
                NewEvent.of("{school}log", "Left", "{}").metadata("m").tags("course:1"),
                NewEvent.of("{school}log", "Joined", "[]").metadata("m").tags("course:1"), joined().metadata("n"),
                joined().tags("student:7"), joined().expected(Expected.EMPTY), joined().id(UUID.randomUUID()),
                joined().partitionKey(UUID.randomUUID()), joined().time(Instant.EPOCH))) {
            assertNotEquals(joined(), other);
        }
    }

    @Test
    @ExtendWith(SierraDBExtension.class)
    void buildsWhatANodeReturns(SierraDB db) {
        NewEvent content = joined().id(UUID.randomUUID()).time(Instant.parse("2026-01-02T03:04:05.678999Z"));
        db.append(joined());
        Commit commit = db.append(content);
        Event built = Event.builder(content).version(1).sequence(1).partition(commit.partition()).build();
        assertEquals(fields(db.get(content.id()).orElseThrow()), fields(built));
    }

    private static List<Object> fields(Event e) {
        return List.of(e.id(), e.stream(), e.name(), e.version(), e.time(), e.text(), Arrays.toString(e.metadata()),
                e.tags(), e.partitionKey(), e.partition(), e.sequence(), e.transaction(), e.position());
    }
}
