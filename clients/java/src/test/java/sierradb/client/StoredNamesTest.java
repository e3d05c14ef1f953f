package sierradb.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static sierradb.client.jackson.Codecs.codecOf;

import com.fasterxml.jackson.annotation.JsonProperty;
import com.fasterxml.jackson.annotation.JsonSubTypes;
import com.fasterxml.jackson.annotation.JsonTypeInfo;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;
import tools.jackson.databind.PropertyNamingStrategies;
import tools.jackson.databind.annotation.JsonNaming;

/** An older reader knows a skippable field only by its name in JSON. */
class StoredNamesTest {
    record Gift(@JsonProperty("gift_note") Optional<String> giftNote) {
    }

    record Parcel(List<Gift> gifts) {
    }

    record Wrapped(Gift gift, Optional<String> giftNote) {
    }

    @Test
    void skippableRefusesANameThatIsNotTheStoredOne() {
        EventType<Parcel> type = EventType.of("Sent", codecOf(Parcel.class));
        Parcel empty = new Parcel(List.of());
        assertRefused("giftNote as \"gift_note\": list that name", () -> type.skippable("giftNote").of("s", empty));
        assertEquals("{\"gifts\":[]}", type.skippable("gift_note", "removed").of("s", empty).text());
        assertEquals("{\"gifts\":[]}", type.skippable("giftNote").skippable("gift_note").of("s", empty).text());
        Wrapped wrapped = new Wrapped(new Gift(Optional.empty()), Optional.of("tea"));
        EventType<Wrapped> withBoth = EventType.of("Sent", codecOf(Wrapped.class)).skippable("giftNote");
        assertTrue(withBoth.of("s", wrapped).text().contains("tea"));
    }

    @JsonTypeInfo(use = JsonTypeInfo.Id.NAME, property = "kind")
    @JsonSubTypes(@JsonSubTypes.Type(value = Card.class, name = "card"))
    interface Enclosure {
    }

    @JsonNaming(PropertyNamingStrategies.SnakeCaseStrategy.class)
    record Card(Optional<String> senderName) implements Enclosure {
    }

    record Letter(Optional<Map<String, Enclosure[]>> enclosures) {
    }

    @Test
    void skippableKnowsTheStoredNamesOfSubtypesAndOfANamingStrategy() {
        EventType<Letter> type = EventType.of("Sent", codecOf(Letter.class)).skippable("senderName");
        assertRefused("senderName as \"sender_name\"", () -> type.of("s", new Letter(Optional.empty())));
    }

    static final class Bean {
        private long tipCents;

        @JsonProperty("tip")
        public long getTipCents() {
            return tipCents;
        }
    }

    @Test
    void skippableKnowsTheStoredNameOfAGetter() {
        EventType<Bean> type = EventType.of("Sent", codecOf(Bean.class)).skippable("tipCents");
        assertRefused("tipCents as \"tip\"", () -> type.of("s", new Bean()));
    }

    private static void assertRefused(String part, Executable call) {
        String text = assertThrows(Codec.MisfitException.class, call).getMessage();
        assertTrue(text.contains(part), text);
    }
}
