package sierradb.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static sierradb.client.jackson.Codecs.codecOf;

import java.io.IOException;
import java.time.Instant;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;

/** What the shared cases leave out of the calls that make a group a job system. */
class JobsTest extends WithServer {
    record Renewal(int months) {
    }

    private static final EventType<Renewal> RENEWED = EventType.of("Renewed", codecOf(Renewal.class));
    private static final Instant DUE = Instant.ofEpochMilli(4_102_444_800_000L);

    @Test
    void aTypedEventHasItsDueTimeInWholeMilliseconds() {
        NewEvent renewal = RENEWED.of("plan-1", new Renewal(1)).due(DUE.minusNanos(999_999));
        UUID request = UUID.randomUUID();
        client().once(request).append(renewal);
        client().once(request).append(renewal);
        assertEquals(List.of(Optional.of(DUE)), client().read("plan-1").map(Event::due).toList());
        assertEquals(Optional.of(DUE), Event.given(renewal).get(0).due());
        assertEquals(SierraException.IDCONFLICT, assertThrows(SierraException.class,
                () -> client().once(request).append(renewal.due(DUE.plusMillis(1)))).code());
    }

    @Test
    void aDueTimeOutOfRangeIsRefused() {
        for (Instant due : List.of(Instant.MIN, Instant.ofEpochMilli(-1), Instant.EPOCH, Instant.MAX)) {
            assertEquals(SierraException.INVALIDARG, assertThrows(SierraException.class,
                    () -> client().append(NewEvent.of("s", "N"), NewEvent.of("s", "N").due(due))).code());
        }
    }

    @Test
    void aMoveIsNotRepeatedAfterAnUnknownOutcome() throws IOException {
        for (String reply : Arrays.asList(FakeNode.error("TIMEOUT the group may have moved"), null)) {
            AtomicInteger moves = new AtomicInteger();
            try (Listener node = FakeNode.start(words -> {
                if (!words.contains("MOVE")) {
                    return FakeNode.encode("PONG");
                }
                return moves.incrementAndGet() == 1 ? reply : FakeNode.encode("OK");
            }); SierraDB db = SierraDB.connect(node.address())) {
                assertThrows(UnknownOutcomeException.class, () -> db.group("g").move(GroupMove.to(Position.START)));
                assertEquals(1, moves.get());
            }
        }
    }

    @Test
    void aServerOfTheLastReleaseGetsNoDueTime() throws IOException {
        List<String> received = new CopyOnWriteArrayList<>();
        try (Listener node = FakeNode.start(words -> {
            received.addAll(words);
            return FakeNode.error("SYNTAX unexpected");
        }); SierraDB db = SierraDB.connect(node.address())) {
            SierraException refusal = assertThrows(SierraException.class,
                    () -> db.append(NewEvent.of("s", "N").due(DUE), NewEvent.of("s", "N")));
            assertTrue(refusal.getMessage().startsWith("INVALIDARG due times need store format 8"), refusal::toString);
            assertEquals(List.of(), received.stream().filter("DUE"::equals).toList());
        }
    }
}
