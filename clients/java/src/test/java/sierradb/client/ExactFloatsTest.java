package sierradb.client;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static sierradb.client.jackson.Codecs.codecOf;

import com.fasterxml.jackson.annotation.JsonProperty;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;

/** A float gives the stored number back, or its event is unreadable. */
class ExactFloatsTest {
    record Rates(Optional<Float> boxed, float plain, float[] all) {
    }

    record Weights(Optional<Double> boxed, double plain, double[] all) {
    }

    static final class Gauge {
        @JsonProperty
        private float plain;
    }

    @Test
    void aNumberIsNotRoundedToAFloat() {
        Map<String, Class<?>> forms = Map.of("{'boxed':#,'plain':1,'all':[]}", Rates.class, "{'plain':#,'all':[]}",
                Rates.class, "{'plain':1,'all':[1,#]}", Rates.class, "{'plain':#}", Gauge.class);
        forms.forEach((form, kind) -> {
            EventType<?> type = EventType.of("Paid", codecOf(kind));
            for (String number : List.of("16777217", "1234567.89", "-0.123456789", "1234567.3", "1e-50", "1e50")) {
                assertUnreadable(type, form.replace("#", number), "has more digits than a float");
            }
            // Other writers print a float with fewer or more digits.
            for (String number : List.of("0.1", "19.990000", "-16777216", "0.100000001", "0.10000000149011612", "1e10",
                    "1e-45", "1.2621775e-29", "0.00024414063", "0.00000000", "'NaN'")) {
                assertTrue(kind.isInstance(type.read(stored(form.replace("#", number)))));
            }
        });
        Codec<float[]> codec = codecOf(float[].class);
        for (int bits = 1; bits < 0x7f800000; bits += (1 << 20) - 1) {
            float[] own = {Float.intBitsToFloat(bits), Float.intBitsToFloat(bits >> 23 << 23)};
            assertArrayEquals(own, codec.decode(codec.encode(own)));
        }
    }

    @Test
    void aWholeNumberIsNotRoundedToADouble() {
        EventType<Weights> type = EventType.of("Paid", codecOf(Weights.class));
        for (String form : List.of("{'boxed':#,'plain':1,'all':[]}", "{'plain':#,'all':[]}",
                "{'plain':1,'all':[1,#]}")) {
            for (String number : List.of("9007199254740993", "-4611686018427387905", "123456789012345678901234")) {
                assertUnreadable(type, form.replace("#", number), "is a whole number with more digits than a double");
            }
            for (String number : List.of("9007199254740992", "4611686018427387904", "4611686018427388000", "1e23",
                    "0.12345678901234567890123", "'NaN'")) {
                assertDoesNotThrow(() -> type.read(stored(form.replace("#", number))));
            }
        }
    }

    private static void assertUnreadable(EventType<?> type, String json, String part) {
        String text = Warnings.traceOf(assertThrows(UnreadableException.class, () -> type.read(stored(json))));
        assertTrue(text.contains(part) && !text.contains("secret"), text);
    }

    private static Event stored(String json) {
        return Event.given(NewEvent.of("s", "Paid", json.replace('\'', '"'))).get(0);
    }
}
