package sierradb.client;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.gson.Gson;
import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import com.google.gson.JsonPrimitive;
import com.google.gson.TypeAdapter;
import com.google.gson.stream.JsonReader;
import com.google.gson.stream.JsonToken;
import java.io.IOException;
import java.io.StringReader;
import java.nio.ByteBuffer;
import java.util.HexFormat;
import java.util.Optional;
import java.util.regex.Pattern;

/** Reads JSON with Gson, which Jedis brings, and writes the strings whose bytes all clients share. */
final class Json {
    private static final TypeAdapter<JsonElement> PARSER = new Gson().getAdapter(JsonElement.class);
    // The Gson of Jedis 5 has no strict mode. It accepts tokens that other clients refuse, such as TRUE.
    private static final Pattern TOKENS = Pattern.compile("(?:[-+.\\deE{}\\[\\],: \\t\\r\\n]|true|false|null"
            + "|\"(?:[^\"\\\\\\x00-\\x1f]|\\\\[\"\\\\/bfnrt]|\\\\u\\p{XDigit}{4})*+\")*+");

    private Json() {
    }

    /** Returns nothing unless the bytes are one JSON value in UTF-8. */
    static Optional<JsonElement> parse(byte[] bytes) {
        try {
            String text = UTF_8.newDecoder().decode(ByteBuffer.wrap(bytes)).toString();
            if (text.isEmpty() || !TOKENS.matcher(text).matches()) {
                return Optional.empty();
            }
            JsonReader reader = new JsonReader(new StringReader(text));
            JsonElement value = PARSER.read(reader);
            return reader.peek() == JsonToken.END_DOCUMENT ? Optional.of(value) : Optional.empty();
        } catch (IOException malformed) {
            return Optional.empty();
        }
    }

    static Optional<JsonObject> parseObject(byte[] bytes) {
        return parse(bytes).filter(JsonElement::isJsonObject).map(JsonElement::getAsJsonObject);
    }

    /** Returns a field that is a string, and otherwise the empty text. Half a surrogate pair is replaced. */
    static String text(JsonObject object, String name) {
        return object.get(name) instanceof JsonPrimitive value && value.isString()
                ? value.getAsString().replaceAll("\\p{Cs}", "\uFFFD") : "";
    }

    static String quote(String text) {
        StringBuilder quoted = new StringBuilder("\"");
        for (char c : text.toCharArray()) {
            if (c < ' ') {
                quoted.append("\\u").append(HexFormat.of().toHexDigits(c));
            } else {
                quoted.append(c == '"' || c == '\\' ? "\\" : "").append(c);
            }
        }
        return quoted.append('"').toString();
    }
}
