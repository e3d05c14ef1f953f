package sierradb.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static sierradb.client.jackson.Codecs.codecOf;

import com.google.gson.Gson;
import java.util.Collections;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.function.Function;
import org.junit.jupiter.api.Test;
import tools.jackson.databind.DeserializationFeature;
import tools.jackson.databind.json.JsonMapper;

/** The checks of event types hold for codecs and upcasters that a program has written itself. */
class OwnCodecsTest extends WithServer {
    private static final Gson GSON = new Gson();

    record Line(int cents) {
    }

    record Order(String note, List<Line> lines) {
    }

    record Rate(double percent) {
    }

    record Login(String token, Set<String> roles, List<String> steps) {
    }

    @Test
    void aDecoderThatRefusesUnknownFieldsPassesOverThoseThatAreAllowed() {
        JsonMapper mapper = JsonMapper.builder().enable(DeserializationFeature.FAIL_ON_UNKNOWN_PROPERTIES).build();
        Codec<Order> exact = Codec.of(mapper::writeValueAsString, json -> mapper.readValue(json, Order.class));
        EventType<Order> current = EventType.of("N", exact);
        Order order = new Order("kept", List.of(new Line(1), new Line(2)));
        Function<String, NewEvent> with =
                field -> made("{'note':'kept','lines':[{'cents':1},{'cents':2," + field + "}]}");
        for (EventType<Order> type : List.of(current, current.schema(2).upcaster(1, exact, old -> old))) {
            assertEquals(order, read(type, with.apply("'note':'secret'").metadata("{\"$skippable\":[\"note\"]}")));
            assertEquals(order, read(type.unread("note", "fax"), with.apply("'note':'secret','fax':{'note':1}")));
            assertEquals(order, read(type.unread("fax"), with.apply("'fax':{'note':1},'note':null")));
            assertEquals(order, read(type.unread("*"), with.apply("'fax':1")));
            assertUnreadable("has the field fee,", type.unread("note"), with.apply("'note':'secret','fee':1"));
            assertUnreadable("has the field note,", type, with.apply("'note':'secret'"));
        }
    }

    @Test
    void aListThatIsReadInPartIsRefused() {
        EventType<Line> first = picking(list -> list.get(0));
        assertUnreadable("field all, which its type reads only in part", first, made("{'all':[1,2]}"));
        assertUnreadable("field all,", picking(list -> list.get(list.size() - 1)), made("{'all':[1,2,3]}"));
        assertEquals(new Line(1), read(first, made("{'all':[1]}")));
        assertEquals(new Line(1), read(first.unread("all"), made("{'all':[1,2]}")));
        assertEquals(new Line(3), read(picking(Collections::max), made("{'all':[3,1]}")));
        EventType<Line> difference = picking(list -> list.get(0) - (list.size() > 1 ? list.get(1) : 0));
        assertEquals(new Line(3), read(difference, made("{'all':[3,0]}")));
    }

    private static EventType<Line> picking(Function<List<Integer>, Integer> pick) {
        Codec<Map<?, ?>> any = Codec.of(GSON::toJson, json -> JsonMapper.shared().readValue(json, Map.class));
        return EventType.of("N", codecOf(Line.class)).schema(2).upcaster(1, any,
                old -> new Line(pick.apply(((List<?>) old.get("all")).stream().map(Integer.class::cast).toList())));
    }

    @Test
    void aZeroIsReadInTheSpellingOfAnotherLanguage() {
        EventType<Rate> rated = EventType.of("N", Codec.of(GSON::toJson, json -> GSON.fromJson(json, Rate.class)));
        assertEquals(new Rate(0), read(rated, made("{'percent':0}")));
    }

    @Test
    void aRequestIsNoRepeatIfItsJsonDiffers() {
        Codec<Login> shortening = Codec.of(
                login -> GSON.toJson(new Login(login.token().substring(0, 2), login.roles(), login.steps())),
                json -> GSON.fromJson(json, Login.class));
        EventType<Login> type = EventType.of("N", shortening).unstored("token");
        UUID request = UUID.randomUUID();
        Function<Login, Handled> send = login -> client().once(request).append(type.of("s", login));
        List<String> ab = List.of("a", "b");
        List<String> ba = List.of("b", "a");
        assertFalse(send.apply(new Login("1111", new LinkedHashSet<>(ab), ab)).repeated());
        assertTrue(send.apply(new Login("1111", new LinkedHashSet<>(ba), ab)).repeated());
        Set<String> roles = Set.copyOf(ab);
        for (Login other : List.of(new Login("2222", roles, ab), new Login("1111", roles, ba))) {
            assertEquals("IDCONFLICT", assertThrows(SierraException.class, () -> send.apply(other)).code());
        }
    }

    private static NewEvent made(String json) {
        return NewEvent.of("s", "N", json.replace('\'', '"'));
    }

    private static <T> T read(EventType<T> type, NewEvent e) {
        return type.read(Event.given(e).get(0));
    }

    private static void assertUnreadable(String part, EventType<?> type, NewEvent e) {
        String text = Warnings.traceOf(assertThrows(UnreadableException.class, () -> read(type, e)));
        assertTrue(text.contains(part) && !text.contains("secret"), text);
    }
}
