package sierradb.examples;

import java.util.Arrays;
import java.util.List;
import java.util.UUID;
import sierradb.client.Aggregate;
import sierradb.client.EventType;
import sierradb.client.Evolver;
import sierradb.client.NewEvent;
import sierradb.client.SierraDB;
import sierradb.client.jackson.Codecs;
import tools.jackson.databind.json.JsonMapper;

/**
 * Measures the cycle of dev/bench, which loads an aggregate, decides and appends, with and without event types. Its
 * argument is the address of a server.
 */
public final class CycleBenchmark {
    private static final int CYCLES = 15_000;
    private static final int EVENTS = 20;
    private static final Order ORDER = new Order("EUR", "x".repeat(200));

    record Order(String currency, String note) {
        int inEuros() {
            return currency.equals("EUR") ? 1 : 0;
        }
    }

    private CycleBenchmark() {
    }

    /** Prints the median time of a cycle. The two forms take turns, so that other load affects both alike. */
    public static void main(String[] args) {
        JsonMapper json = new JsonMapper();
        Aggregate<Integer> plain =
                new Aggregate<>(() -> 0, (n, e) -> n + json.readValue(e.text(), Order.class).inEuros());
        EventType<Order> recorded = EventType.of("Recorded", Codecs.codecOf(Order.class));
        Aggregate<Integer> typed =
                new Aggregate<>(() -> 0, Evolver.<Integer>of().on(recorded, (n, e) -> n + e.data().inEuros()));
        UUID run = UUID.randomUUID();
        double[] without = new double[CYCLES];
        double[] with = new double[CYCLES];
        try (SierraDB db = SierraDB.connect(args[0])) {
            for (int i = 0; i < CYCLES; i++) {
                String a = "plain-" + run + "-" + i / EVENTS;
                String b = "typed-" + run + "-" + i / EVENTS;
                without[i] = microseconds(() -> db.decideStream(a, plain,
                        n -> List.of(NewEvent.of(a, "Recorded", json.writeValueAsString(ORDER)))));
                with[i] = microseconds(() -> db.decideStream(b, typed, n -> List.of(recorded.of(b, ORDER))));
            }
        }
        System.out.printf("untyped %.0f us, typed %.0f us, ratio %.2f%n", median(without), median(with),
                median(with) / median(without));
    }

    private static double microseconds(Runnable cycle) {
        long began = System.nanoTime();
        cycle.run();
        return (System.nanoTime() - began) / 1e3;
    }

    private static double median(double[] times) {
        return Arrays.stream(times).sorted().toArray()[times.length / 2];
    }
}
