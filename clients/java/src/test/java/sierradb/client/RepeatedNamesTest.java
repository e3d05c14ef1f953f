package sierradb.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static sierradb.client.jackson.Codecs.codecOf;

import com.fasterxml.jackson.annotation.JsonAnyGetter;
import com.fasterxml.jackson.annotation.JsonProperty;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;

/** No object of a new event has two different values with one name. */
class RepeatedNamesTest {
    static final class Labels {
        @JsonProperty
        private Map<String, String> all = Map.of("size", "secret");

        @JsonProperty(access = JsonProperty.Access.READ_ONLY)
        public int getSize() {
            return all.size();
        }

        @JsonAnyGetter
        Map<String, String> more() {
            return all;
        }
    }

    @Test
    void twoValuesOfOneNameAreRefused() {
        for (Codec<Labels> codec : List.of(codecOf(Labels.class), CopiedCodecs.codecOf(Labels.class))) {
            EventType<Labels> type = EventType.of("Paid", codec);
            assertRefused("two values with the name size", () -> type.of("s", new Labels()));
            assertTrue(type.unstored("size").of("s", new Labels()).text().contains("secret"));
        }
        EventType<String> verbatim = EventType.of("Paid", Codec.of(json -> json, json -> json));
        for (String json : List.of("{'a':{'b':1},'b':[{'b':2},{'b':3}]}", "{'kind':'card','kind':'card'}",
                "{'Aa':'Aa','BB':'\\'BB\\':{\\\\'}")) {
            assertEquals(json, verbatim.of("s", json.replace('\'', '"')).text().replace('"', '\''));
        }
        assertRefused("two values with the name ?", () -> verbatim.of("s", "{\"@\" : [1], \"b\":{}, \"@\" : [2]}"));
    }

    private static void assertRefused(String part, Executable call) {
        String text = Warnings.traceOf(assertThrows(Codec.MisfitException.class, call));
        assertTrue(text.contains(part) && !text.contains("secret"), text);
    }
}
