package sierradb.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static sierradb.client.jackson.Codecs.codecOf;

import com.fasterxml.jackson.annotation.JsonAlias;
import com.fasterxml.jackson.annotation.JsonAutoDetect;
import com.fasterxml.jackson.annotation.JsonBackReference;
import com.fasterxml.jackson.annotation.JsonFormat;
import com.fasterxml.jackson.annotation.JsonManagedReference;
import com.fasterxml.jackson.annotation.JsonProperty;
import com.fasterxml.jackson.annotation.JsonSubTypes;
import com.fasterxml.jackson.annotation.JsonTypeInfo;
import com.google.gson.Gson;
import com.google.gson.JsonObject;
import java.math.BigDecimal;
import java.time.DayOfWeek;
import java.time.Duration;
import java.time.Instant;
import java.time.LocalDate;
import java.time.LocalDateTime;
import java.time.LocalTime;
import java.time.OffsetDateTime;
import java.time.Period;
import java.time.YearMonth;
import java.time.ZonedDateTime;
import java.util.AbstractList;
import java.util.ArrayList;
import java.util.Calendar;
import java.util.Date;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** Reading is a function of the stored event: the client's codecs refuse a guess, and a loss gets a warning. */
class CodecsTest extends WithServer {
    @JsonTypeInfo(use = JsonTypeInfo.Id.NAME, property = "kind")
    @JsonSubTypes(@JsonSubTypes.Type(value = Cash.class, name = "cash"))
    interface Method {
    }

    @JsonAutoDetect(fieldVisibility = JsonAutoDetect.Visibility.ANY)
    static final class Cash implements Method {
        @JsonAlias("amount")
        private long cents;
        private Optional<UUID> receipt = Optional.of(UUID.randomUUID());
    }

    record Paid(Map<String, Method> methods) {
    }

    record Held(DayOfWeek day, Duration grace, List<OffsetDateTime> times) {
    }

    enum Room {
        @JsonAlias("Double room")
        DOUBLE
    }

    /** Its equals leaves out a field that JSON leaves out, too. */
    static final class Tally {
        private long count;

        @Override
        public boolean equals(Object other) {
            return other instanceof Tally;
        }

        @Override
        public int hashCode() {
            return 0;
        }
    }

    /** Its getter fails in a decoded copy. */
    static final class Titled {
        private List<String> catalog;

        @JsonProperty(access = JsonProperty.Access.READ_ONLY)
        public String getTitle() {
            return catalog.get(0);
        }
    }

    /** It has no equals. */
    static final class Price {
        @JsonProperty
        private long cents = 500;
        private String label;

        String label() {
            label = label == null ? cents + " cents" : label;
            return label;
        }
    }

    /** Its getter and its hashCode fill caches. */
    static final class Basket {
        @JsonProperty
        private long items;
        private Long total;
        private int hash;

        @JsonProperty(access = JsonProperty.Access.READ_ONLY)
        public long getTotal() {
            total = total == null ? items * 5 : total;
            return total;
        }

        static Basket of(long items) {
            Basket basket = new Basket();
            basket.items = items;
            assertEquals(items + 31, basket.hashCode());
            return basket;
        }

        @Override
        public boolean equals(Object other) {
            return other instanceof Basket basket && items == basket.items;
        }

        @Override
        public int hashCode() {
            hash = hash == 0 ? Long.hashCode(items) + 31 : hash;
            return hash;
        }
    }

    /** Each of its members knows all others. */
    record Club(List<Club> members) {
        static Club of(int size) {
            List<Club> members = new ArrayList<>();
            while (members.size() < size) {
                members.add(new Club(members));
            }
            return new Club(members);
        }

        @Override
        public boolean equals(Object other) {
            return other instanceof Club club && members.size() == club.members.size();
        }

        @Override
        public int hashCode() {
            return members.size();
        }
    }

    static final class Cart extends ArrayList<String> {
        private static final long serialVersionUID = 1;

        private String coupon;
    }

    static final class Part {
        @JsonManagedReference
        private List<Part> parts = new ArrayList<>();
        @JsonBackReference
        private Part whole;
    }

    @Test
    void aListMayLoseItsOwnFieldsAndAPartMayKnowItsWhole() {
        Part whole = new Part();
        whole.parts.add(new Part());
        whole.parts.get(0).whole = whole;
        Cart cart = new Cart();
        cart.coupon = "secret";
        try (Warnings warnings = new Warnings()) {
            assertFalse(EventType.of("Built", codecOf(Part.class)).of("s", whole).text().contains("whole"));
            assertEquals("[]", EventType.of("Filled", codecOf(Cart.class)).of("s", cart).text());
            assertEquals(1, warnings.texts().size());
            assertTrue(warnings.texts().get(0).startsWith("data.coupon of a new Filled"));
        }
    }

    @Test
    void aCacheGetsAtMostOneWarning() {
        Price price = new Price();
        assertEquals("500 cents", price.label());
        EventType<Price> priced = EventType.of("Paid", CopiedCodecs.codecOf(Price.class));
        for (int i = 0; i < 10; i++) { // each gets a warning
            priced.read(stored("{'cents':1,'new" + i + "':1}"));
        }
        try (Warnings warnings = new Warnings()) {
            assertEquals(priced.of("s", price).text(), priced.of("s", price).text());
            assertEquals(1, warnings.texts().size());
            assertTrue(warnings.texts().get(0).startsWith("data.label of a new Paid"));
        }
    }

    @Test
    void aCopyThatCannotBeEncodedGetsOnlyAWarning() {
        Titled titled = new Titled();
        titled.catalog = List.of("Tea");
        try (Warnings warnings = new Warnings()) {
            NewEvent e = EventType.of("Titled", CopiedCodecs.codecOf(Titled.class)).of("s", titled);
            assertEquals("{\"title\":\"Tea\"}", e.text());
            assertTrue(warnings.texts().get(0).startsWith("data.catalog of a new Titled"));
        }
    }

    @Test
    void aStateWithCachesKeepsItsSnapshots() {
        String stream = "basket-" + UUID.randomUUID();
        Aggregate<Basket> basket = new Aggregate<>(Basket::new, (Basket state, Event e) -> Basket.of(state.items + 1))
                .snapshots("basket-1", 1, codecOf(Basket.class));
        try (Warnings warnings = new Warnings(); SierraDB db = server().connect()) {
            for (int i = 0; i < 3; i++) {
                db.decideStream(stream, basket, state -> List.of(NewEvent.of(stream, "Added")));
            }
            assertTrue(db.version("snapshot-{" + stream + "}").isPresent(), warnings.texts().toString());
            assertEquals(List.of(), warnings.texts());
        }
    }

    @Test
    void objectsMayKnowEachOther() {
        Codec<Club> bySize = Codec.of(club -> "" + club.members().size(), json -> Club.of(Integer.parseInt(json)));
        assertEquals("30", EventType.of("Founded", bySize).of("s", Club.of(30)).text());
        assertEquals("20000", EventType.of("Founded", bySize).of("s", Club.of(20_000)).text());
    }

    @Test
    void aNumberIsNoEnumTimeOrDuration() {
        for (Class<?> type : List.of(DayOfWeek.class, Duration.class, Period.class, Instant.class, LocalDate.class,
                LocalTime.class, LocalDateTime.class, OffsetDateTime.class, ZonedDateTime.class, YearMonth.class,
                Date.class, Calendar.class, java.sql.Timestamp.class)) {
            for (String json : List.of("1", "1.5", "\"1\"", "\"1700000000000\"")) {
                assertThrows(IllegalArgumentException.class, () -> codecOf(type).decode(json), type + " " + json);
            }
        }
    }

    record Due(@JsonFormat(pattern = "dd.MM.yyyy") LocalDate day, @JsonFormat(pattern = "yyyyMMdd") List<Date> more) {
    }

    @Test
    void aTimeIsReadByItsPattern() {
        String json = "{\"day\":\"31.03.2026\",\"more\":[\"20260401\"]}";
        Codec<Due> codec = codecOf(Due.class);
        assertEquals(CopiedCodecs.codecOf(Due.class).decode(json), codec.decode(json));
        assertEquals(json, codec.encode(codec.decode(json)));
        assertThrows(IllegalArgumentException.class, () -> codec.decode(json.replace("\"20260401\"", "20260401")));
    }

    record Fee(long cents, @JsonProperty("paid") boolean isPaid) {
    }

    @Test
    void aRecordNeedsItsPrimitiveFields() {
        Map.of("cents", "{\"paid\":true}", "paid", "{\"cents\":5}").forEach((field, json) -> {
            String text = assertThrows(IllegalArgumentException.class, () -> codecOf(Fee.class).decode(json))
                    .getMessage();
            assertTrue(text.contains("data." + field + " is missing"), text);
        });
    }

    record Level(byte low, Byte high) {
    }

    @Test
    void aByteDoesNotBecomeNegative() {
        Codec<Level> codec = codecOf(Level.class);
        assertEquals(new Level((byte) -128, (byte) 127), codec.decode("{\"low\":-128,\"high\":127}"));
        for (String json : List.of("{'low':200,'high':1}", "{'low':1,'high':128}", "{'low':-129,'high':1}",
                "{'low':null,'high':1}", "{'high':1}", "{'low':'1','high':1}")) {
            assertThrows(IllegalArgumentException.class, () -> codec.decode(json.replace('\'', '"')), json);
        }
    }

    @Test
    void anAliasReadsTheLabelThatTheCopiedCodecHasStored() {
        assertEquals(Room.DOUBLE, codecOf(Room.class).decode("\"Double room\""));
    }

    @Test
    void aClassWithSettersNeedsItsFields() {
        EventType<Paid> paid = EventType.of("Paid", codecOf(Paid.class));
        Cash cash = (Cash) paid.read(stored("{'methods':{'a':{'kind':'cash','amount':5}}}")).methods().get("a");
        assertEquals(5, cash.cents);
        assertEquals(Optional.empty(), cash.receipt);
        String text = assertThrows(UnreadableException.class,
                () -> paid.read(stored("{'methods':{'secret':{'kind':'cash'}}}"))).getMessage();
        assertTrue(text.contains("data.methods[].cents is missing"), text);
    }

    @Test
    void anErrorNamesTheFieldThatIsNull() {
        String text = assertThrows(IllegalArgumentException.class, () -> new Aggregate<>(() -> new Paid(null),
                (state, e) -> state).snapshots("paid-1", 1, codecOf(Paid.class))).getMessage();
        assertTrue(text.contains("data.methods is missing, null"), text);
    }

    @Test
    void theCopiedCodecGetsWarnings() {
        String right = "{'day':'MONDAY','grace':'PT1H','times':['2026-03-01T14:30:00Z']}";
        EventType<Held> held = EventType.of("Paid", CopiedCodecs.codecOf(Held.class));
        assertWarns(held, right);
        assertWarns(EventType.of("Paid", CopiedCodecs.codecOf(Paid.class)), "{'methods':{'secret':{'kind':'cash'}}}",
                "data.methods[].receipt of a stored Paid seems to get a new value", "lacks the field cents,");
    }

    @Test
    void aValueThatDependsOnTheReadGetsAWarning() {
        EventType<UUID> upcast = EventType.of("Paid", codecOf(UUID.class)).schema(2)
                .upcaster(1, codecOf(Long.class), old -> UUID.randomUUID());
        assertWarns(upcast, "5", "a new value at each read");
    }

    /** Its codec writes each field, and reads only the rate. */
    record Account(long cents, boolean isOpen, String currency, Optional<Fee> fee, BigDecimal rate) {
        static final Codec<Account> CODEC = Codec.of(codecOf(Account.class)::encode, json -> new Account(0, true, "EUR",
                Optional.empty(), new Gson().fromJson(json, JsonObject.class).get("rate").getAsBigDecimal()));
    }

    @Test
    void aFieldThatTheCodecOnlyWritesGetsAWarning() {
        String usual = "{'cents':0,'isOpen':true,'currency':'EUR','fee':null,'rate':1.5}";
        EventType<Account> account = EventType.of("Paid", Account.CODEC);
        assertWarns(account, usual);
        assertWarns(account, usual.replace("EUR", "secret"), "the field currency, which its codec writes but");
        for (int i = 0; i < 100; i++) { // so that only its new shape has a text checked
            account.read(stored(usual));
        }
        assertWarns(account, usual.replace(":0", ":500"), "the field cents,");
        assertWarns(account, usual.replace("true", "false"), "the field isOpen,");
        assertWarns(account, usual.replace("null", "{'cents':1,'paid':true}"), "the field fee,");
        assertWarns(account.unread("cents"), usual.replace(":0", ":500"));
    }

    record Member(Optional<String> nickname, Optional<String> currency, Optional<Integer> seats) {
        Member {
            nickname = nickname.filter(text -> !text.isBlank());
            currency = Optional.of(currency.orElse("EUR").toUpperCase(Locale.ROOT));
            seats = seats.filter(count -> count > 0);
        }
    }

    @Test
    void aValueThatIsConvertedToTheDefaultGetsNoWarning() {
        assertWarns(EventType.of("Paid", codecOf(Member.class)), "{'nickname':'','currency':'eur','seats': -1}");
    }

    @Test
    void theFirstEventsAreComparedAndThenASample() {
        Price labelled = new Price();
        assertEquals("500 cents", labelled.label());
        Map.of(99, 1, 100, 0, 254, 0, 255, 1).forEach((before, count) -> {
            EventType<Price> priced = EventType.of("Priced", codecOf(Price.class));
            try (Warnings warnings = new Warnings()) {
                Stream.generate(() -> priced.of("s", new Price())).limit(before).forEach(NewEvent::text);
                assertEquals("{\"cents\":500}", priced.of("s", labelled).text());
                assertEquals(count, warnings.texts().size(), "after " + before);
            }
        });
        EventType<Object> untyped = EventType.of("Untyped", codecOf(Object.class));
        for (int i = 0; i < 300; i++) {
            assertThrows(IllegalArgumentException.class, () -> untyped.of("s", 5L));
        }
    }

    /** It has no equals. Its list counts how often a comparison walks over it. */
    static final class Seat {
        private final Price price = new Price();
        private final Basket basket = new Basket();
        private Set<Seat> hall;
        private List<Integer> place;

        static Set<Seat> hallOf(AtomicInteger walks) {
            Set<Seat> hall = new HashSet<>();
            for (int i = 0; i < 2000; i++) {
                Seat seat = new Seat();
                List<Integer> place = List.of(i / 50, i % 50);
                seat.place = new AbstractList<>() {
                    @Override
                    public Integer get(int index) {
                        walks.incrementAndGet();
                        return place.get(index);
                    }

                    @Override
                    public int size() {
                        return 2;
                    }
                };
                hall.add(seat);
            }
            return hall;
        }
    }

    @Test
    void elementsWithoutEqualsAreAllComparedInLinearTime() {
        AtomicInteger walks = new AtomicInteger();
        Set<Seat> hall = Seat.hallOf(walks);
        Set<Seat> copy = Seat.hallOf(walks);
        List.of(hall, copy).forEach(seats -> seats.forEach(seat -> seat.hall = hall));
        hall.forEach(seat -> assertEquals(31, seat.basket.hashCode())); // which the copy has not cached
        assertEquals(Optional.empty(), Difference.afterEncoding(hall, copy, Set::size, true));
        assertTrue(walks.get() < 2000 * 100, walks + " walks");
        assertEquals("500 cents", List.copyOf(hall).get(1999).price.label());
        assertEquals(Optional.of("state"), Difference.afterEncoding(hall, copy, Set::size, true));
        assertEquals(Optional.of("data"), Difference.between(hall, copy));
    }

    @Test
    void aStateThatLosesAFieldIsReplayedAndOutlastsATrim() {
        String stream = "tally-" + UUID.randomUUID();
        Aggregate<Tally> tally = new Aggregate<>(Tally::new, (Tally state, Event e) -> {
            state.count++;
            return state;
        }).snapshots("tally-1", 1, codecOf(Tally.class));
        for (int i = 0; i < 3; i++) {
            client().decideStream(stream, tally, state -> List.of(NewEvent.of(stream, "Counted")));
        }
        try (Warnings warnings = new Warnings(); SierraDB db = server().connect()) {
            assertEquals(3, db.load(stream, tally).state().count);
            assertTrue(warnings.texts().get(0).contains("state.count of \"tally-1\" does not come back"));
            db.execute("ETRIM", stream, "MAXLEN", 2);
            assertEquals(2, db.load(stream, tally).version().orElseThrow());
        }
    }

    private static void assertWarns(EventType<?> type, String json, String... parts) {
        try (Warnings warnings = new Warnings()) {
            List.of(stored(json), stored(json)).forEach(type::read);
            assertEquals(parts.length, warnings.texts().size(), warnings.texts().toString());
            for (int i = 0; i < parts.length; i++) {
                assertTrue(warnings.texts().get(i).contains(parts[i]), warnings.texts().get(i));
                assertFalse(warnings.texts().get(i).contains("secret"));
            }
        }
    }

    private static Event stored(String json) {
        return Event.given(NewEvent.of("s", "Paid", json.replace('\'', '"'))).get(0);
    }
}
