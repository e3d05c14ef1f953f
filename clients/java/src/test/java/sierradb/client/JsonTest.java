package sierradb.client;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.List;
import java.util.Random;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;

class JsonTest {
    private static final Pattern TOKENS = Pattern.compile("(?:[-+.\\deE{}\\[\\],: \\t\\r\\n]|true|false|null"
            + "|\"(?:[^\"\\\\\\x00-\\x1f]|\\\\[\"\\\\/bfnrt]|\\\\u\\p{XDigit}{4})*+\")*+");
    private static final List<String> PIECES = List.of("\"", "\"", "\"", "\\", "\\u", "00", "aF", "g", "n", "/", "'",
            "true", "TRUE", "nul", "null", "false", "{", "]", ",", ":", "-1.5e+3", " ", "\n", "\0", "é", "\u0663");

    @Test
    void theCheckOfTokensAgreesWithTheirGrammar() {
        Random random = new Random(1);
        for (int i = 0; i < 200_000; i++) {
            String inner = random.ints(random.nextInt(7), 0, PIECES.size()).mapToObj(PIECES::get)
                    .collect(Collectors.joining());
            String text = i % 2 == 0 ? inner : '"' + inner + '"';
            assertEquals(TOKENS.matcher(text).matches(), Json.hasOnlyTokens(text), text);
        }
    }

    @Test
    void onlyTheOrderOfFieldsAndSpacesMakeNoDifference() {
        assertTrue(areSame("{'a':[1,{'b':null,'c':'d'}],'e':true}", "{'e': true, 'a': [1, {'c': 'd', 'b': null}]}"));
        for (List<String> pair : List.of(List.of("[1,2]", "[2,1]"), List.of("[1]", "[1,1]"), List.of("['1']", "[1]"),
                List.of("[9007199254740993]", "[9007199254740992]"), List.of("{'a':null}", "{'b':null}"),
                List.of("{'a':1}", "{'a':1,'b':2}"), List.of("[{}]", "[[]]"), List.of("[[1]]", "[1]"))) {
            assertFalse(areSame(pair.get(0), pair.get(1)) || areSame(pair.get(1), pair.get(0)), pair::toString);
        }
    }

    private static boolean areSame(String a, String b) {
        return Json.areSame(Json.parse(a.replace('\'', '"').getBytes(UTF_8)).orElseThrow(),
                Json.parse(b.replace('\'', '"').getBytes(UTF_8)).orElseThrow());
    }
}
