import com.fasterxml.jackson.annotation.JsonAlias;
import com.fasterxml.jackson.annotation.JsonProperty;
import com.google.gson.Gson;
import java.math.BigDecimal;
import java.time.DayOfWeek;
import java.time.Duration;
import java.time.Instant;
import java.time.LocalDate;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BiConsumer;
import java.util.function.BiFunction;
import java.util.function.Supplier;
import org.json.JSONObject;
import sierradb.client.Aggregate;
import sierradb.client.Codec;
import sierradb.client.EventType;
import sierradb.client.NewEvent;
import sierradb.client.SierraDB;
import sierradb.client.jackson.Codecs;
import tools.jackson.databind.json.JsonMapper;

/** Ordinary event types and states in Java. README.md describes the arguments and the output. */
public final class Stored {
    private static final JsonMapper JACKSON = new JsonMapper();
    private static final Gson GSON = new Gson();

    private static SierraDB db;
    private static boolean writes;

    public record Line(@JsonAlias("article") String sku, long count) {
    }

    public record Order(UUID id, Instant at, LocalDate due, Duration grace, DayOfWeek day, List<Line> lines,
            Map<String, Long> fees, Optional<String> note) {
    }

    public record Invoice(BigDecimal net, byte[] photo) {
    }

    public record Untyped(Object count) {
    }

    /** It has no equals, and a cache that its getter fills. */
    public static final class Price {
        public long cents = 500;
        private String label;

        @JsonProperty(access = JsonProperty.Access.READ_ONLY)
        public String getLabel() {
            label = label == null ? cents + " cents" : label;
            return label;
        }
    }

    /** Jackson does not see its hash. */
    public static final class User {
        public String name = "Ann";
        private String hash;
    }

    public record Offer(Set<Price> prices) {
    }

    public record Stock(Map<String, Long> counts, Set<String> labels, List<Line> lines) {
        /** Does not depend on an order that 0.9.0 has lost. */
        @Override
        public String toString() {
            return new TreeMap<>(counts) + " " + new TreeSet<>(labels) + " " + lines;
        }

        void add(long n) {
            counts.merge("shelf" + (9 - n) % 3, n, Long::sum);
            labels.add("label" + (9 - n));
            lines.add(new Line("tea", n));
        }
    }

    public record Bids(TreeMap<Long, String> byPrice) {
    }

    private Stored() {
    }

    private static <T> Codec<T> jackson(Class<T> type) {
        return Codec.of(JACKSON::writeValueAsString, json -> JACKSON.readValue(json, type));
    }

    private static <T> Codec<T> gson(Class<T> type) {
        return Codec.of(GSON::toJson, json -> GSON.fromJson(json, type));
    }

    private static <T> void event(String name, Codec<T> codec, T data) {
        EventType<T> type = EventType.of(name, codec).unstored("hash");
        if (!writes) {
            db.read(name).map(type::read).forEach(read -> System.out.println("value " + name + " "
                    + (read instanceof JSONObject ? read : JACKSON.writeValueAsString(read))));
            return;
        }
        try {
            db.append(type.of(name, data));
        } catch (IllegalArgumentException refused) {
            System.out.println("refused " + name);
        }
    }

    private static <S> void state(String name, Codec<S> codec, Supplier<S> initial, BiFunction<S, Long, S> add) {
        AtomicInteger evolved = new AtomicInteger();
        Aggregate<S> aggregate = new Aggregate<>(initial, (state, e) -> {
            evolved.incrementAndGet();
            return add.apply(state, e.version());
        }).snapshots(name, 2, codec);
        for (int i = 0; writes && i < 5; i++) {
            db.decideStream(name, aggregate, state -> List.of(NewEvent.of(name, "Added")));
        }
        if (!writes) {
            System.out.println("value " + name + " " + db.load(name, aggregate).state());
            System.out.println("evolved " + name + " " + evolved);
        }
    }

    private static <S> BiFunction<S, Long, S> changing(BiConsumer<S, Long> change) {
        return (state, n) -> {
            change.accept(state, n);
            return state;
        };
    }

    public static void main(String[] args) {
        writes = args[1].equals("write");
        try (SierraDB connected = SierraDB.connect(args[0])) {
            db = connected;
            events();
            states();
        }
    }

    private static void events() {
        Order order = new Order(new UUID(1, 2), Instant.parse("2026-03-31T23:30:00.123Z"), LocalDate.of(2026, 4, 30),
                Duration.ofMinutes(90), DayOfWeek.MONDAY, List.of(new Line("<é>", 2)), Map.of("post", 5L),
                Optional.empty());
        User user = new User();
        user.hash = "a hash";
        event("Ordered", jackson(Order.class), order);
        event("Reordered", Codecs.codecOf(Order.class), order);
        event("Billed", jackson(Invoice.class), new Invoice(new BigDecimal("12.30"), new byte[] {0, -1}));
        event("Priced", Codecs.codecOf(Price.class), new Price());
        event("Offered", jackson(Offer.class), new Offer(Set.of(new Price(), new Price())));
        event("Registered", jackson(User.class), user);
        event("Listed", gson(Line.class), new Line("tea", 1L << 62));
        event("Noted", Codec.of(JSONObject::toString, JSONObject::new), new JSONObject().put("note", "tea"));
        event("Untyped", jackson(Untyped.class), new Untyped(5L));
    }

    private static void states() {
        Supplier<Stock> plain = () -> new Stock(new HashMap<>(), new HashSet<>(), new ArrayList<>());
        Supplier<Stock> linked = () -> new Stock(new LinkedHashMap<>(), new LinkedHashSet<>(), new ArrayList<>());
        state("balance-1", Codecs.codecOf(Long.class), () -> 0L, Long::sum);
        state("plain-1", Codecs.codecOf(Stock.class), plain, changing(Stock::add));
        state("linked-1", jackson(Stock.class), linked, changing(Stock::add));
        state("gson-1", gson(Stock.class), linked, changing(Stock::add));
        state("frozen-1", jackson(Stock.class), () -> new Stock(Map.of(), Set.of(), List.of()), (stock, n) ->
                new Stock(Collections.singletonMap("last", n), Collections.singleton("n" + n), stock.lines()));
        state("bids-1", jackson(Bids.class), () -> new Bids(new TreeMap<>()),
                changing((bids, n) -> bids.byPrice().put(9 - n, "Ada")));
    }
}
