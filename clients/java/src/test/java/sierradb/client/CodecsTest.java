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
import com.fasterxml.jackson.annotation.JsonIgnore;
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
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;

/** Reading is a function of the stored event: the client's codecs refuse a guess, and a loss is refused. */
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
    void aListMustKeepItsOwnFieldsAndAPartMayKnowItsWhole() {
        Part whole = new Part();
        whole.parts.add(new Part());
        whole.parts.get(0).whole = whole;
        Cart cart = new Cart();
        cart.coupon = "secret";
        assertFalse(EventType.of("Built", codecOf(Part.class)).of("s", whole).text().contains("whole"));
        EventType<Cart> filled = EventType.of("Filled", codecOf(Cart.class));
        assertRefused("data.coupon of a new Filled", () -> filled.of("s", cart));
        assertEquals("[]", filled.unstored("coupon").of("s", cart).text());
    }

    @Test
    void aLossIsRefusedAfterAnyNumberOfEventsUnlessItIsDeclared() {
        Price labelled = new Price();
        assertEquals("500 cents", labelled.label());
        EventType<Price> priced = EventType.of("Priced", codecOf(Price.class));
        for (int i = 0; i < 300; i++) {
            assertEquals("{\"cents\":500}", priced.of("s", new Price()).text());
            assertRefused("data.label of a new Priced", () -> priced.of("s", labelled));
        }
        assertEquals("{\"cents\":500}", priced.unstored("label").of("s", labelled).text());
    }

    record Login(String name, @JsonIgnore Optional<String> token) {
    }

    record Logins(Set<Login> all, Map<String, Object> more) {
    }

    @Test
    void onlyUnstoredDeclaresAnOmissionAndItHoldsAtAnyDepth() {
        EventType<Logins> type = EventType.of("Paid", codecOf(Logins.class));
        Set<Login> withToken = Set.of(new Login("ann", Optional.of("secret")));
        Logins withoutToken = new Logins(Set.of(new Login("ann", Optional.empty())), Map.of());
        assertRefused("unstored", () -> type.of("s", new Logins(withToken, Map.of())));
        assertEquals(type.of("s", withoutToken), type.unstored("token").of("s", new Logins(withToken, Map.of())));
        Logins changing = new Logins(withToken, Map.of("count", 5L));
        assertRefused("data.more[] of", () -> type.unstored("token").of("s", changing));
        assertTrue(type.unstored("token", "count").of("s", changing).text().contains("5"));
    }

    @Test
    void anEventThatItsOwnTypeCannotReadIsRefused() {
        Titled titled = new Titled();
        titled.catalog = List.of("Tea");
        EventType<Titled> type = EventType.of("Titled", CopiedCodecs.codecOf(Titled.class));
        assertRefused("data.catalog of a new Titled", () -> type.of("s", titled));
        assertRefused("unreadable, because it has the field title,", () -> type.unstored("catalog").of("s", titled));
        assertEquals("{\"title\":\"Tea\"}", type.unstored("catalog").skippable("title").of("s", titled).text());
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

    record Ticket(String seat, Optional<UUID> id) {
        Ticket {
            id = id.or(() -> Optional.of(UUID.randomUUID()));
        }
    }

    @Test
    void aGeneratedDefaultMakesOnlyAnEventWithoutTheFieldUnreadable() {
        for (Codec<Ticket> codec : List.of(codecOf(Ticket.class), CopiedCodecs.codecOf(Ticket.class))) {
            EventType<Ticket> type = EventType.of("Paid", codec);
            Ticket ticket = new Ticket("a", Optional.empty());
            assertEquals(ticket, type.read(Event.given(type.of("s", ticket)).get(0)));
            assertUnreadable(type, "{'seat':'secret'}", "a new value for data.id at each read");
            assertUnreadable(type.unread("*"), "{'seat':'secret','id':null}", "a new value for data.id");
        }
        assertUnreadable(EventType.of("Paid", CopiedCodecs.codecOf(Paid.class)),
                "{'methods':{'secret':{'kind':'cash'}}}", "a new value for data.methods[].receipt");
    }

    @Test
    void aUnionReadsAFieldOnlyInTheVariantThatHasIt() {
        Codec<String> firstOnly = Codec.of(json -> json, json -> json.replace("\"b\",\"fee\":1", "\"b\""));
        EventType<String> type = EventType.of("Paid", firstOnly);
        assertUnreadable(type, "[{'kind':'a','fee':1},{'kind':'b','fee':1}]", "has the field fee,");
    }

    @Test
    void anUpcasterOfAMapMustUseEachField() {
        EventType<Fee> type = EventType.of("Paid", codecOf(Fee.class)).schema(2)
                .upcaster(1, codecOf(Map.class), old -> new Fee(100L * (Integer) old.get("euros"), true));
        assertEquals(new Fee(0, true), type.read(stored("{'euros':0}")));
        assertUnreadable(type, "{'euros':5,'discount':0}", "has the field discount,");
    }

    @Test
    void aCodecWithoutAnEncoderReads() {
        EventType<Fee> type = EventType.of("Paid", Codec.of(fee -> null, codecOf(Fee.class)::decode));
        assertEquals(new Fee(0, false), type.read(stored("{'cents':0,'paid':false}")));
        assertUnreadable(type, "{'cents':0,'paid':false,'tax':0}", "has the field tax,");
    }

    @Test
    void anUpcasterMustGiveTheSameValueEachTime() {
        EventType<UUID> upcast = EventType.of("Paid", codecOf(UUID.class)).schema(2)
                .upcaster(1, codecOf(Long.class), old -> UUID.randomUUID());
        assertUnreadable(upcast, "5", "a new value for data at each read");
    }

    /** Its codec writes each field, and reads only the rate. */
    record Account(long cents, boolean isOpen, String currency, Optional<Fee> fee, BigDecimal rate) {
        static final Codec<Account> CODEC = Codec.of(codecOf(Account.class)::encode, json -> new Account(0, true, "EUR",
                Optional.empty(), new Gson().fromJson(json, JsonObject.class).get("rate").getAsBigDecimal()));
    }

    @Test
    void aFieldThatTheCodecOnlyWritesIsNotRead() {
        String usual = "{'cents':0,'isOpen':true,'currency':'EUR','fee':null,'rate':1.5}";
        EventType<Account> account = EventType.of("Paid", Account.CODEC);
        for (int i = 0; i < 300; i++) {
            assertEquals(0, account.read(stored(usual)).cents());
        }
        assertUnreadable(account, usual.replace("EUR", "secret"), "the field currency,");
        assertUnreadable(account, usual.replace(":0", ":500"), "the field cents,");
        assertUnreadable(account, usual.replace("true", "false"), "the field isOpen,");
        assertUnreadable(account, usual.replace("null", "{'cents':1,'paid':true}"), "the field fee,");
        assertEquals(0, account.unread("cents").read(stored(usual.replace(":0", ":500"))).cents());
    }

    record Member(Optional<String> nickname, Optional<String> currency, Optional<Integer> seats) {
        Member {
            nickname = nickname.filter(text -> !text.isBlank());
            currency = Optional.of(currency.orElse("EUR").toUpperCase(Locale.ROOT));
            seats = seats.filter(count -> count > 0);
        }
    }

    @Test
    void aValueThatIsConvertedToTheDefaultIsRead() {
        assertEquals(new Member(Optional.empty(), Optional.empty(), Optional.empty()),
                EventType.of("Paid", codecOf(Member.class))
                        .read(stored("{'nickname':'','currency':'eur','seats':-1}")));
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
        assertEquals(Optional.empty(), Difference.inState(hall, copy));
        assertTrue(walks.get() < 2000 * 100, walks + " walks");
        assertEquals("500 cents", List.copyOf(hall).get(1999).price.label());
        assertEquals(Optional.of("state"), Difference.inState(hall, copy));
        assertEquals(Optional.of("data"), Difference.between(hall, copy, Set.of()));
    }

    @Test
    void aStateThatLosesAFieldIsReplayedAndFailsAfterATrim() {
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
            assertThrows(IncompleteHistoryException.class, () -> db.load(stream, tally));
        }
    }

    private static void assertUnreadable(EventType<?> type, String json, String part) {
        String text = Warnings.traceOf(assertThrows(UnreadableException.class, () -> type.read(stored(json))));
        assertTrue(text.contains(part) && !text.contains("secret"), text);
    }

    private static void assertRefused(String part, Executable call) {
        String text = Warnings.traceOf(assertThrows(Codec.MisfitException.class, call));
        assertTrue(text.contains(part) && !text.contains("secret"), text);
    }

    private static Event stored(String json) {
        return Event.given(NewEvent.of("s", "Paid", json.replace('\'', '"'))).get(0);
    }
}
