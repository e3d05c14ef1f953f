package sierradb.axon;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static sierradb.axon.EngineTest.append;
import static sierradb.axon.EngineTest.event;

import java.io.IOException;
import java.nio.file.Path;
import java.util.Optional;
import org.axonframework.eventsourcing.eventstore.AppendCondition;
import org.axonframework.eventsourcing.eventstore.EventStorageEngine;
import org.axonframework.eventsourcing.eventstore.EventStoreException;
import org.axonframework.messaging.core.MessageStream;
import org.axonframework.messaging.eventhandling.EventMessage;
import org.axonframework.messaging.eventhandling.processing.streaming.token.GlobalSequenceTrackingToken;
import org.axonframework.messaging.eventhandling.processing.streaming.token.TrackingToken;
import org.axonframework.messaging.eventstreaming.EventCriteria;
import org.axonframework.messaging.eventstreaming.StreamingCondition;
import org.axonframework.messaging.eventstreaming.Tag;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import sierradb.client.SierraDB;

/** Which tokens a stream refuses as being from before a restore. */
class StaleTokenTest {
    private static final Tag SEAT = Tag.of("seat", "1");

    private Server server;
    private SierraDB db;
    private EventStorageEngine engine;

    @BeforeEach
    void start(@TempDir Path dir) throws IOException {
        server = new Server(dir);
        db = SierraDB.connect(server.address());
        engine = new SierraDBEventStorageEngine(db, "school", Server.CONVERTER);
    }

    @AfterEach
    void stop() {
        db.close();
        server.close();
    }

    @Test
    void aTokenBeyondTheEndStaysRefusedWhenNewEventsPassIt() {
        append(engine, AppendCondition.none(), event("First"));
        GlobalSequenceTrackingToken end = (GlobalSequenceTrackingToken) engine.latestToken(null).join();
        assertEquals(Optional.empty(), errorOfStreamFrom(end));
        assertTrue(errorOfStreamFrom(end.next()).orElseThrow().getMessage().contains("delete the processor's rows"));
        append(engine, AppendCondition.none(), event("Skipped"), event("Third"));
        assertInstanceOf(EventStoreException.class, errorOfStreamFrom(end.next()).orElseThrow());
        assertEquals(Optional.empty(), errorOfStreamFrom(end));
    }

    @Test
    void aRefusedTokenStaysValidForOtherCriteria() {
        TrackingToken token = new GlobalSequenceTrackingToken(1);
        assertTrue(errorOfStreamFrom(token).isPresent());
        append(engine, AppendCondition.none(), event("First"), event("Second", SEAT));
        MessageStream<EventMessage> other =
                engine.stream(StreamingCondition.conditionFor(token, EventCriteria.havingTags(SEAT)), null);
        assertEquals("Second", other.next().orElseThrow().message().type().name());
        assertTrue(errorOfStreamFrom(token).orElseThrow().getMessage().contains("If only another processor had it"));
    }

    @Test
    void aTokenAfterDeletedEventsIsValid() {
        append(engine, AppendCondition.none(), event("First"), event("Second"));
        TrackingToken end = engine.latestToken(null).join();
        db.delete("{school}axon");
        assertEquals(Optional.empty(), errorOfStreamFrom(end));
    }

    private Optional<Throwable> errorOfStreamFrom(TrackingToken token) {
        MessageStream<EventMessage> stream = engine.stream(StreamingCondition.startingFrom(token), null);
        stream.peek();
        return stream.error();
    }
}
