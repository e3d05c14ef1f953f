package sierradb.client;

import com.google.gson.JsonArray;
import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import com.google.gson.JsonParseException;
import com.google.gson.JsonParser;
import com.google.gson.stream.JsonReader;
import com.google.gson.stream.JsonToken;
import java.io.IOException;
import java.io.StringReader;
import java.util.Arrays;
import java.util.Optional;
import java.util.Set;

/**
 * Finds two different values with one name in an object of JSON. The codec that has written them may read both, but
 * other readers keep only one. Jackson often writes the name of a subtype twice, which loses nothing.
 */
final class RepeatedNames {
    private final Set<String> ignored;
    private String found;

    private RepeatedNames(Set<String> ignored) {
        this.ignored = ignored;
    }

    /** Returns such a name, unless it is ignored. */
    static Optional<String> in(String json, Set<String> ignored) {
        if (!mayRepeatName(json)) {
            return Optional.empty();
        }
        RepeatedNames names = new RepeatedNames(ignored);
        try {
            names.read(new JsonReader(new StringReader(Json.withShortNumbers(json))));
        } catch (IOException | JsonParseException unable) { // the codec has read the text, so it may be lenient
            return Optional.empty();
        }
        return Optional.ofNullable(names.found);
    }

    /** It is much faster than a parser, because it compares only the hash of each name, and the start of its object. */
    private static boolean mayRepeatName(String json) {
        long[] names = new long[16];
        int[] starts = new int[8]; // of the objects that are open
        int count = 0;
        int depth = 0;
        int hash = 0; // of the last string
        for (int at = 0; at < json.length(); at++) {
            char c = json.charAt(at);
            if (c == '"') {
                hash = 0;
                for (at++; at < json.length() && json.charAt(at) != '"'; at += json.charAt(at) == '\\' ? 2 : 1) {
                    hash = 31 * hash + json.charAt(at);
                }
            } else if (c == ':') {
                names = count < names.length ? names : Arrays.copyOf(names, 2 * count);
                names[count++] = (long) starts[depth] << Integer.SIZE | Integer.toUnsignedLong(hash);
            } else if (c == '{') {
                starts = depth + 1 < starts.length ? starts : Arrays.copyOf(starts, 2 * starts.length);
                starts[++depth] = at;
            } else if (c == '}' && depth > 0) {
                depth--;
            }
        }
        Arrays.sort(names, 0, count);
        for (int i = 1; i < count; i++) {
            if (names[i] == names[i - 1]) {
                return true;
            }
        }
        return false;
    }

    private JsonElement read(JsonReader reader) throws IOException {
        if (reader.peek() == JsonToken.BEGIN_ARRAY) {
            JsonArray list = new JsonArray();
            for (reader.beginArray(); reader.hasNext();) {
                list.add(read(reader));
            }
            reader.endArray();
            return list;
        }
        if (reader.peek() != JsonToken.BEGIN_OBJECT) {
            return JsonParser.parseReader(reader);
        }
        JsonObject object = new JsonObject();
        for (reader.beginObject(); reader.hasNext();) {
            String name = reader.nextName();
            JsonElement earlier = object.get(name);
            object.add(name, read(reader));
            boolean isLost = earlier != null && !earlier.isJsonNull() && !Json.areSame(earlier, object.get(name));
            if (isLost && !ignored.contains(name)) {
                found = name;
            }
        }
        reader.endObject();
        return object;
    }
}
