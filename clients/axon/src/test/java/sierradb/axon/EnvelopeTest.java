package sierradb.axon;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;

import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import org.axonframework.messaging.core.MessageType;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import sierradb.client.Event;

class EnvelopeTest {
    private static final UUID ID = UUID.randomUUID();
    private static final Instant TIME = Instant.ofEpochSecond(1000);

    @Test
    void theStoredFormDoesNotChange() {
        String stored = """
                {"identifier":"a-1","type":"$Paid","version":"2","timestamp":"1970-01-01T00:00:00.000000007Z",\
                "metadata":{"by":"ann","via":"web"},"nullPayload":true}""";
        Envelope envelope = new Envelope("a-1", new MessageType("$Paid", "2"), Instant.ofEpochSecond(0, 7),
                Map.of("via", "web", "by", "ann"), true);
        assertEquals(stored, new String(envelope.toJson(), UTF_8));
        assertEquals(envelope, Envelope.of(event("%24Paid", stored)));
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            ''                                                     | {}
            not JSON                                               | {}
            null                                                   | {}
            [1]                                                    | {}
            {"user":"ann","tries":2}                               | {tries=2, user=ann}
            {"fee":12.30,"rate":0.1234567890123456789}             | {fee=12.30, rate=0.1234567890123456789}
            {"type":"web","version":7,"timestamp":"noon"}          | {timestamp=noon, type=web, version=7}
            {"identifier":"","metadata":{"user":"ann","by":null}}  | {by=null, user=ann}
            """)
    void whatTheMetadataLacksComesFromTheEvent(String metadata, String entries) {
        Envelope got = Envelope.of(event("Imported", metadata));
        assertEquals(List.of(ID.toString(), new MessageType("Imported"), TIME, entries, false),
                List.of(got.identifier(), got.type(), got.time(), got.metadata().toString(), got.nullPayload()));
    }

    private static Event event(String name, String metadata) {
        return new Event(ID, "{school}axon", name, 0, TIME, new byte[0], metadata.getBytes(UTF_8), List.of(), ID, 0, 0,
                ID, Optional.empty(), Optional.empty(), Optional.empty());
    }
}
