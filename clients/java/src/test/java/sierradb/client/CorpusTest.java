package sierradb.client;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static sierradb.client.jackson.Codecs.codecOf;

import com.fasterxml.jackson.annotation.JsonAlias;
import com.fasterxml.jackson.annotation.JsonAnyGetter;
import com.fasterxml.jackson.annotation.JsonAnySetter;
import com.fasterxml.jackson.annotation.JsonAutoDetect;
import com.fasterxml.jackson.annotation.JsonCreator;
import com.fasterxml.jackson.annotation.JsonFormat;
import com.fasterxml.jackson.annotation.JsonIgnore;
import com.fasterxml.jackson.annotation.JsonIgnoreProperties;
import com.fasterxml.jackson.annotation.JsonInclude;
import com.fasterxml.jackson.annotation.JsonProperty;
import com.fasterxml.jackson.annotation.JsonSubTypes;
import com.fasterxml.jackson.annotation.JsonTypeInfo;
import com.fasterxml.jackson.annotation.JsonUnwrapped;
import com.fasterxml.jackson.annotation.JsonValue;
import com.google.gson.Gson;
import com.google.gson.JsonArray;
import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import com.google.gson.annotations.SerializedName;
import java.math.BigDecimal;
import java.math.BigInteger;
import java.net.URI;
import java.time.DayOfWeek;
import java.time.Duration;
import java.time.Instant;
import java.time.LocalDate;
import java.time.LocalDateTime;
import java.time.LocalTime;
import java.time.OffsetDateTime;
import java.time.Period;
import java.time.Year;
import java.time.YearMonth;
import java.time.ZoneId;
import java.time.ZonedDateTime;
import java.util.ArrayList;
import java.util.Currency;
import java.util.Date;
import java.util.EnumMap;
import java.util.EnumSet;
import java.util.HashMap;
import java.util.LinkedList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.Set;
import java.util.SortedSet;
import java.util.TreeSet;
import java.util.UUID;
import java.util.stream.Stream;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.TestFactory;
import tools.jackson.core.JsonGenerator;
import tools.jackson.core.JsonParser;
import tools.jackson.databind.DeserializationContext;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.PropertyNamingStrategies;
import tools.jackson.databind.SerializationContext;
import tools.jackson.databind.ValueDeserializer;
import tools.jackson.databind.ValueSerializer;
import tools.jackson.databind.annotation.JsonDeserialize;
import tools.jackson.databind.annotation.JsonNaming;
import tools.jackson.databind.annotation.JsonSerialize;
import tools.jackson.databind.json.JsonMapper;

/**
 * Types as real programs have them. Each is written and read without an option, and a field that is added to any of its
 * objects either reaches the value or makes the event unreadable.
 */
class CorpusTest {
    private static final JsonMapper MAPPER = new JsonMapper();
    private static final Gson GSON = new Gson();
    private static final Instant NOW = Instant.parse("2026-03-31T23:30:00.123456789Z");
    private static final Line TEA = new Line("tea", 0);

    enum Size { SMALL, @JsonProperty("large") LARGE }

    record Empty() { }

    record Line(String sku, int count) { }

    record Scalars(boolean open, byte b, short s, int i, long l, float f, double d, char c, String text) { }

    record Amounts(BigDecimal net, BigDecimal round, BigInteger large, Currency currency) { }

    record Zoned(Instant at, OffsetDateTime offset, ZonedDateTime zoned, ZoneId zone) { }

    record Local(LocalDate day, LocalTime time, LocalDateTime both, YearMonth month, Year year) { }

    record Lengths(Duration grace, Period term) { }

    record Legacy(Date at, Locale locale, URI link, UUID id) { }

    record Choice(Size size, DayOfWeek day, EnumSet<Size> sizes, EnumMap<Size, Integer> stock) { }

    record Optionals(Optional<String> note, Optional<Line> line, OptionalInt seats, Optional<List<String>> tags) { }

    record Arrays(byte[] photo, int[] counts, Line[] lines, Optional<String> note) { }

    record Lists(List<List<Line>> pages, List<String> none, LinkedList<Long> queue) { }

    record Sets(Set<String> tags, Set<Line> lines, SortedSet<Integer> seats) { }

    record Maps(Map<String, Line> lines, Map<UUID, Integer> byId, Map<LocalDate, List<Line>> byDay) { }

    record Untyped(Map<String, Object> fields, JsonNode tree) { }

    record Tree(String name, List<Tree> children) { }

    record Box<T>(T content) { }

    record Boxed(Box<Line> box) { }

    record Renamed(@JsonProperty("order_id") String id, @JsonAlias("article") String sku) { }

    @JsonNaming(PropertyNamingStrategies.SnakeCaseStrategy.class)
    record Snake(String firstName, long graceMillis) { }

    @JsonInclude(JsonInclude.Include.NON_ABSENT)
    record Sparse(String name, Optional<String> note) { }

    @JsonIgnoreProperties(ignoreUnknown = true)
    record Tolerant(String name, List<Line> lines) { }

    record Formatted(@JsonFormat(pattern = "dd.MM.yyyy") LocalDate day) { }

    record Normalized(String email, List<String> tags) {
        Normalized {
            email = email.strip().toLowerCase(Locale.ROOT);
            tags = tags.stream().sorted().toList();
        }
    }

    record Generated(Optional<UUID> id, Optional<Instant> at, Optional<String> note) {
        Generated {
            id = id.or(() -> Optional.of(UUID.randomUUID()));
            at = at.or(() -> Optional.of(Instant.now()));
        }
    }

    record Computed(List<Line> lines) {
        @JsonProperty
        int total() {
            return lines.size();
        }

        public boolean isEmpty() {
            return lines.isEmpty();
        }
    }

    record Helped(int cents) {
        @JsonIgnore
        public boolean isFree() {
            return cents == 0;
        }
    }

    record Email(@JsonValue String text) { }

    record Contact(Email email, List<Email> others) { }

    record Flattened(String order, @JsonUnwrapped Line line) { }

    @JsonTypeInfo(use = JsonTypeInfo.Id.NAME, property = "kind")
    @JsonSubTypes({@JsonSubTypes.Type(value = Card.class, name = "card"), @JsonSubTypes.Type(Cash.class)})
    sealed interface Method { }

    record Card(String last4, int fee) implements Method { }

    record Cash(int cents) implements Method { }

    record Payments(List<Method> methods) { }

    @JsonTypeInfo(use = JsonTypeInfo.Id.DEDUCTION)
    @JsonSubTypes({@JsonSubTypes.Type(Circle.class), @JsonSubTypes.Type(Square.class)})
    interface Shape { }

    record Circle(int radius) implements Shape { }

    record Square(int side) implements Shape { }

    record Drawing(List<Shape> shapes) { }

    @JsonSerialize(using = MoneyWriter.class)
    @JsonDeserialize(using = MoneyReader.class)
    record Money(long cents) { }

    static final class MoneyWriter extends ValueSerializer<Money> {
        @Override
        public void serialize(Money money, JsonGenerator out, SerializationContext context) {
            out.writePOJO(Map.of("euros", BigDecimal.valueOf(money.cents(), 2)));
        }
    }

    static final class MoneyReader extends ValueDeserializer<Money> {
        @Override
        public Money deserialize(JsonParser parser, DeserializationContext context) {
            return new Money(Long.parseLong(context.readTree(parser).get("euros").asString().replace(".", "")));
        }
    }

    record Priced(Money price, List<Money> fees) { }

    static class Base {
        private long id = 7;

        public long getId() {
            return id;
        }

        public void setId(long id) {
            this.id = id;
        }
    }

    static final class Derived extends Base {
        private List<Line> lines = new ArrayList<>(List.of(TEA));

        public List<Line> getLines() {
            return lines;
        }

        public void setLines(List<Line> lines) {
            this.lines = lines;
        }
    }

    static final class Labelled extends Base {
        private String label;

        public String getLabel() {
            label = label == null ? "number " + getId() : label;
            return label;
        }
    }

    @JsonAutoDetect(fieldVisibility = JsonAutoDetect.Visibility.ANY)
    static final class Initialized {
        private UUID id = UUID.randomUUID();
        private Optional<String> note = Optional.empty();
        private transient int cache = id.hashCode();
    }

    static final class Immutable {
        private final String name;

        @JsonCreator
        Immutable(@JsonProperty("name") String name) {
            this.name = name;
        }

        public String getName() {
            return name;
        }
    }

    static final class Extensible extends Base {
        @JsonAnySetter
        @JsonAnyGetter
        private final Map<String, Object> more = new HashMap<>(Map.of("color", "red"));
    }

    static final class ForGson {
        @SerializedName(value = "user_name", alternate = "name")
        private String name = "<Ann>";
        private String absent;
        private Set<Line> lines = Set.of(TEA, new Line("cake", 1));
        private BigDecimal net = new BigDecimal("1.10");
    }

    private record Sample<T>(Codec<T> codec, T value) {
        @SuppressWarnings("unchecked")
        static <T> Sample<T> of(T value) {
            return new Sample<>(codecOf((Class<T>) value.getClass()), value);
        }

        static <T> Sample<T> inMapper(Class<T> type, T value) {
            return new Sample<>(Codec.of(MAPPER::writeValueAsString, json -> MAPPER.readValue(json, type)), value);
        }

        static <T> Sample<T> inGson(Class<T> type, T value) {
            return new Sample<>(Codec.of(GSON::toJson, json -> GSON.fromJson(json, type)), value);
        }
    }

    private static Stream<Sample<?>> samples() {
        Lists lists = new Lists(List.of(List.of(TEA), List.of()), List.of(), new LinkedList<>(List.of(1L)));
        Sets sets = new Sets(Set.of("b", "a", "c"), Set.of(TEA, new Line("cake", 2)), new TreeSet<>(Set.of(2, 1)));
        Payments payments = new Payments(List.of(new Card("1234", 0), new Cash(5)));
        Stream<Sample<?>> declared = Stream.of(new Empty(), TEA, 5L, "a text", Size.LARGE, lists, sets, payments,
                new Scalars(false, (byte) -1, (short) 0, 0, Long.MIN_VALUE, 0.1f, 1e-9, 'x', ""),
                new Amounts(new BigDecimal("1.10"), new BigDecimal("1E+3"), BigInteger.TEN.pow(30),
                        Currency.getInstance("EUR")),
                new Zoned(NOW, OffsetDateTime.parse("2026-03-31T23:30-04:00"), NOW.atZone(ZoneId.of("Europe/Berlin")),
                        ZoneId.of("Asia/Tokyo")),
                new Local(LocalDate.EPOCH, LocalTime.NOON, LocalDateTime.of(2026, 3, 31, 0, 0), YearMonth.of(2026, 3),
                        Year.of(2026)),
                new Lengths(Duration.ofMinutes(90), Period.ofMonths(14)),
                new Legacy(new Date(1500), Locale.GERMANY, URI.create("urn:a:b"), new UUID(1, 2)),
                new Choice(Size.LARGE, DayOfWeek.MONDAY, EnumSet.noneOf(Size.class),
                        new EnumMap<>(Map.of(Size.SMALL, 0))),
                new Optionals(Optional.empty(), Optional.empty(), OptionalInt.empty(), Optional.empty()),
                new Optionals(Optional.of(""), Optional.of(TEA), OptionalInt.of(0), Optional.of(List.of())),
                new Arrays(new byte[0], new int[] {0}, new Line[] {TEA}, Optional.empty()),
                new Maps(Map.of("a@b.example", TEA), Map.of(new UUID(1, 2), 0), Map.of(LocalDate.EPOCH, List.of(TEA))),
                new Untyped(Map.of("a", List.of(1, "b", Map.of("c", 0.5))), MAPPER.readTree("{\"d\":[true]}")),
                new Tree("root", List.of(new Tree("leaf", List.of()))), new Boxed(new Box<>(TEA)),
                new Renamed("7", "tea"), new Snake("Ann", 0), new Sparse("Ann", Optional.empty()),
                new Tolerant("Ann", List.of(TEA)), new Formatted(LocalDate.EPOCH),
                new Normalized(" Ann@Example.com", List.of("b", "a")),
                new Generated(Optional.empty(), Optional.empty(), Optional.empty()), new Computed(List.of(TEA)),
                new Helped(0), new Contact(new Email("a@b.example"), List.of()), new Flattened("7", TEA),
                new Drawing(List.of(new Circle(1), new Square(0))), new Priced(new Money(110), List.of(new Money(0))),
                new Base(), new Derived(), new Labelled(), new Initialized(), new Immutable("Ann"), new Extensible())
                .map(Sample::of);
        return Stream.concat(declared, Stream.of(new Sample<>(codecOf(Method.class), new Cash(0)),
                Sample.inMapper(Sets.class, sets), Sample.inMapper(Payments.class, payments),
                Sample.inMapper(Derived.class, new Derived()), Sample.inGson(ForGson.class, new ForGson()),
                Sample.inGson(Lists.class, lists),
                Sample.inGson(JsonObject.class, GSON.toJsonTree(TEA).getAsJsonObject())));
    }

    @TestFactory
    Stream<DynamicTest> types() {
        return samples().map(sample ->
                DynamicTest.dynamicTest(sample.value().getClass().getSimpleName(), () -> check(sample)));
    }

    private static <T> void check(Sample<T> sample) {
        EventType<T> type = EventType.of("Made", sample.codec());
        String json = type.of("s", sample.value()).text();
        assertEquals(Optional.empty(), Difference.between(sample.value(), type.read(stored(json)), Set.of()), json);
        // White space keeps a reader from taking the text for its own.
        assertDoesNotThrow(() -> type.read(stored(json + " ")), json);
        JsonElement tree = GSON.fromJson(json, JsonElement.class);
        for (JsonObject object : objectsIn(tree).toList()) {
            for (String value : List.of("0", "\"\"", "false", "[]", "{}", "{\"a\":1}")) {
                object.add("added", GSON.fromJson(value, JsonElement.class));
                checkAdded(type, sample.codec(), tree.toString());
            }
            object.remove("added");
        }
    }

    /** A map takes the field as a key, or refuses its value. */
    private static <T> void checkAdded(EventType<T> type, Codec<T> codec, String json) {
        try {
            assertTrue(codec.encode(type.read(stored(json))).contains("\"added\""), json);
        } catch (UnreadableException e) {
            if (e.codecError().isEmpty()) {
                assertTrue(e.getMessage().contains("has the field added,"), e.getMessage());
                assertDoesNotThrow(() -> type.unread("added").read(stored(json)), json);
            }
        }
    }

    private static Stream<JsonObject> objectsIn(JsonElement value) {
        if (value instanceof JsonObject object) {
            return Stream.concat(Stream.of(object), object.asMap().values().stream().flatMap(CorpusTest::objectsIn));
        }
        return value instanceof JsonArray list ? list.asList().stream().flatMap(CorpusTest::objectsIn) : Stream.empty();
    }

    private static Event stored(String json) {
        return Event.given(NewEvent.of("s", "Made", json)).get(0);
    }
}
