package sierradb.client;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.gson.Gson;
import com.google.gson.JsonArray;
import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import com.google.gson.JsonPrimitive;
import com.google.gson.TypeAdapter;
import com.google.gson.stream.JsonReader;
import com.google.gson.stream.JsonToken;
import java.io.IOException;
import java.io.StringReader;
import java.nio.ByteBuffer;
import java.util.HashSet;
import java.util.HexFormat;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/** Reads JSON with Gson, which Jedis brings, and writes the strings whose bytes all clients share. */
final class Json {
    private static final TypeAdapter<JsonElement> PARSER = new Gson().getAdapter(JsonElement.class);
    private static final List<String> WORDS = List.of("true", "false", "null");
    private static final int DIGITS_MAX = 300;
    private static final Pattern LONG_DIGITS = Pattern.compile("(?<!\\d)(\\d{" + DIGITS_MAX + "})\\d++");
    private static final Pattern STRING_OR_LONG_DIGITS = Pattern.compile("\"(?:[^\"\\\\]|\\\\.)*+\"|" + LONG_DIGITS);

    private Json() {
    }

    /** Returns nothing unless the bytes are one JSON value in UTF-8. Numbers with hundreds of digits are cut. */
    static Optional<JsonElement> parse(byte[] bytes) {
        if (bytes.length == 0) {
            return Optional.empty();
        }
        try {
            String text = UTF_8.newDecoder().decode(ByteBuffer.wrap(bytes)).toString();
            if (!hasOnlyTokens(text)) {
                return Optional.empty();
            }
            JsonReader reader = new JsonReader(new StringReader(withShortNumbers(text)));
            JsonElement value = PARSER.read(reader);
            return reader.peek() == JsonToken.END_DOCUMENT ? Optional.of(value) : Optional.empty();
        } catch (IOException malformed) {
            return Optional.empty();
        }
    }

    /**
     * The Gson of Jedis 5 has no strict mode. It accepts tokens that other clients refuse, such as TRUE. A regular
     * expression would take longer than the parser.
     */
    static boolean hasOnlyTokens(String text) {
        int at = 0;
        while (at >= 0 && at < text.length()) {
            char c = text.charAt(at);
            if (c == '"') {
                at = endOfString(text, at + 1);
            } else {
                at = "{}[],:0123456789-+.eE \t\r\n".indexOf(c) >= 0 ? at + 1 : endOfWord(text, at);
            }
        }
        return at >= 0;
    }

    /** Returns the index behind the closing quote, or -1. */
    private static int endOfString(String text, int start) {
        for (int at = start; at < text.length(); at++) {
            char c = text.charAt(at);
            if (c == '"') {
                return at + 1;
            }
            if (c < ' ' || (c == '\\' && !isEscape(text, at + 1))) {
                return -1;
            }
            at += c == '\\' ? 1 : 0;
        }
        return -1;
    }

    private static boolean isEscape(String text, int at) {
        if (text.startsWith("u", at)) {
            return at + 5 <= text.length() && text.substring(at + 1, at + 5).chars().allMatch(HexFormat::isHexDigit);
        }
        return at < text.length() && "\"\\/bfnrt".indexOf(text.charAt(at)) >= 0;
    }

    private static int endOfWord(String text, int at) {
        for (String word : WORDS) {
            if (text.startsWith(word, at)) {
                return at + word.length();
            }
        }
        return -1;
    }

    /** Returns whether two values differ at most in the order of fields. Gson's equals would round their numbers. */
    static boolean areSame(JsonElement a, JsonElement b) {
        if (a instanceof JsonObject one && b instanceof JsonObject other) {
            return one.size() == other.size()
                    && one.entrySet().stream().allMatch(field -> areSame(field.getValue(), other.get(field.getKey())));
        }
        if (a instanceof JsonArray one && b instanceof JsonArray other) {
            return one.size() == other.size()
                    && IntStream.range(0, one.size()).allMatch(i -> areSame(one.get(i), other.get(i)));
        }
        return a.equals(b) && (a.isJsonNull() || a.getAsString().equals(b.getAsString()));
    }

    /** Gson takes a number of more than 1,023 characters for a syntax error. */
    static String withShortNumbers(String json) {
        if (json.length() <= DIGITS_MAX || !LONG_DIGITS.matcher(json).find()) {
            return json;
        }
        return STRING_OR_LONG_DIGITS.matcher(json).replaceAll(found -> found.group(1) == null ? "$0" : "$1");
    }

    static Optional<JsonObject> parseObject(byte[] bytes) {
        return parse(bytes).filter(JsonElement::isJsonObject).map(JsonElement::getAsJsonObject);
    }

    /** Returns whether a text has each field that another has, at the same place. */
    static boolean hasAllFields(String json, String other) {
        return json.equals(other) || fieldsOf(json).containsAll(fieldsOf(other));
    }

    private static Set<String> fieldsOf(String json) {
        Set<String> paths = new HashSet<>();
        parse(json.getBytes(UTF_8)).ifPresent(value -> addFields(value, "", paths));
        return paths;
    }

    /** The elements of a list share one path, because the order of a set may vary. */
    private static void addFields(JsonElement value, String path, Set<String> paths) {
        paths.add(path);
        if (value instanceof JsonObject object) {
            object.entrySet().forEach(field -> addFields(field.getValue(), path + "." + field.getKey(), paths));
        } else if (value instanceof JsonArray list) {
            list.forEach(element -> addFields(element, path, paths));
        }
    }

    /** Returns a field that is a string, and otherwise the empty text. Half a surrogate pair is replaced. */
    static String text(JsonObject object, String name) {
        String text = object.get(name) instanceof JsonPrimitive value && value.isString() ? value.getAsString() : "";
        return Command.isUnicode(text) ? text : text.replaceAll("\\p{Cs}", "\uFFFD");
    }

    static String quote(String text) {
        StringBuilder quoted = new StringBuilder(text.length() + 2).append('"');
        int copied = 0;
        for (int at = 0; at < text.length(); at++) {
            char c = text.charAt(at);
            if (c < ' ' || c == '"' || c == '\\') {
                quoted.append(text, copied, at).append('\\').append(c < ' ' ? "u" + HexFormat.of().toHexDigits(c) : c);
                copied = at + 1;
            }
        }
        return quoted.append(text.substring(copied)).append('"').toString();
    }

    /** Returns a text that is the same for values which differ only in the order of their parts. */
    static String unorderedText(JsonElement value) {
        if (value.isJsonObject()) {
            return value.getAsJsonObject().entrySet().stream()
                    .map(field -> new JsonPrimitive(field.getKey()) + unorderedText(field.getValue())).sorted()
                    .collect(Collectors.joining(",", "{", "}"));
        }
        return !value.isJsonArray() ? value.toString()
                : value.getAsJsonArray().asList().stream().map(Json::unorderedText).sorted().toList().toString();
    }
}
