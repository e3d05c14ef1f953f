import static java.nio.charset.StandardCharsets.UTF_8;
import static sierradb.client.jackson.Codecs.codecOf;

import java.io.PrintStream;
import java.math.BigDecimal;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import sierradb.client.Aggregate;
import sierradb.client.EventType;
import sierradb.client.Evolver;
import sierradb.client.Options;
import sierradb.client.SierraDB;

/** The program of event_types_test.go in Java. */
public final class Payments {
    record Greeting(String sender) {
    }

    record Payment(String by, Instant at, BigDecimal amount, UUID id, long count, Optional<String> note) {
    }

    static final EventType<Greeting> GREETED = EventType.of("Paid", codecOf(Greeting.class));
    static final EventType<Payment> PAID = EventType.of("Paid", codecOf(Payment.class)).schema(2)
            .upcaster(1, codecOf(Greeting.class), old ->
                    new Payment(old.sender(), Instant.EPOCH, BigDecimal.ZERO, new UUID(0, 0), 0, Optional.of("old")))
            .tags(p -> List.of("payment:" + p.id()));

    public static void main(String[] args) {
        String stream = args[1];
        try (SierraDB db = SierraDB.connect(args[0], Options.defaults().patience(Duration.ofMinutes(1)))) {
            if (args[2].equals("write")) {
                Payment payment = new Payment("java é🍵", Instant.parse("2026-03-01T14:30:00.123456789Z"),
                        new BigDecimal("12.30"), UUID.fromString("550e8400-e29b-41d4-a716-446655440000"),
                        (1L << 62) + 1, Optional.empty());
                db.once(UUID.randomUUID()).append(GREETED.of(stream, new Greeting("java")), PAID.of(stream, payment));
                return;
            }
            Evolver<String> lines = Evolver.<String>of().on(PAID, (text, e) -> {
                Payment p = e.data();
                return text + "%s %s %s %s %s %s %s\n".formatted(p.by(), p.at().toEpochMilli(), p.amount(), p.id(),
                        p.count(), p.note().orElse("none"), e.event().tags().size());
            });
            new PrintStream(System.out, true, UTF_8).print(db.load(stream, new Aggregate<>(() -> "", lines)).state());
        }
    }
}
