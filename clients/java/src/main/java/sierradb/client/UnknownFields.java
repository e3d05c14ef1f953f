package sierradb.client;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.gson.JsonArray;
import com.google.gson.JsonElement;
import com.google.gson.JsonNull;
import com.google.gson.JsonObject;
import java.lang.System.Logger.Level;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.regex.Pattern;

/** Warns of stored fields that a codec drops, as when a newer instance has added or renamed one without a schema. */
final class UnknownFields {
    private static final int WARNINGS_MAX = 10;
    private static final int SHAPES_MAX = 100;
    // A key of another form may be data, such as an address.
    private static final Pattern FIELD_NAME = Pattern.compile("[A-Za-z_]\\w{0,63}");

    private final String type;
    private final Set<String> unread;
    private final Set<String> logged = new HashSet<>();
    private final Set<Long> shapes = ConcurrentHashMap.newKeySet(); // of the texts that were compared

    UnknownFields(String type, Set<String> unread) {
        this.type = type;
        this.unread = unread;
    }

    UnknownFields alsoUnread(Collection<String> more) {
        Set<String> all = new HashSet<>(unread);
        all.addAll(more);
        return new UnknownFields(type, all);
    }

    <T> T decode(String json, Codec<T> codec) {
        T data = codec.decode(json);
        check(json, data, codec);
        return data;
    }

    /** Only an encoding shows what a codec has kept, so this compares once for all texts with the same fields. */
    private <T> void check(String json, T data, Codec<T> codec) {
        Long shape = shapeOf(json) + codec.hashCode(); // each schema has its own codec
        if (shapes.contains(shape)) {
            return;
        }
        if (shapes.size() >= SHAPES_MAX) {
            shapes.clear();
        }
        shapes.add(shape);
        String kept;
        try {
            kept = codec.encode(data);
        } catch (IllegalArgumentException unable) { // a program that only reads may have no encoder
            return;
        }
        if (kept != null && !kept.equals(json) && compare(parse(json), parse(kept))) {
            shapes.remove(shape); // the value may only happen to equal the default of another field
        }
    }

    private static JsonElement parse(String json) {
        return Json.parse(json.getBytes(UTF_8)).orElse(null);
    }

    /** Returns a hash of the keys, the nesting and the nulls in a text. */
    private static long shapeOf(String json) {
        long hash = 0;
        int start = 0; // of the last string
        for (int i = 0; i < json.length(); i++) {
            char c = json.charAt(i);
            if (c == '"') {
                start = i;
                i = endOfString(json, i);
            } else if (c == ':') {
                for (; start < i; start++) {
                    hash = hash * 1_000_003 + json.charAt(start);
                }
            } else if (c == '{' || c == '}' || c == 'n') {
                hash = hash * 1_000_003 + c;
            }
        }
        return hash;
    }

    private static int endOfString(String json, int start) {
        for (int end = json.indexOf('"', start + 1); end >= 0; end = json.indexOf('"', end + 1)) {
            int backslashes = 0;
            while (json.charAt(end - backslashes - 1) == '\\') {
                backslashes++;
            }
            if (backslashes % 2 == 0) {
                return end;
            }
        }
        return json.length();
    }

    /**
     * Compares all values at one place, because the order of a set may vary. A stored field counts as kept if a new
     * field has its value, as with an alias. The result says whether there was such a field.
     */
    private boolean compare(JsonElement stored, JsonElement kept) {
        Map<String, JsonArray> fields = new LinkedHashMap<>();
        Map<String, JsonArray> keptFields = new HashMap<>();
        if (!collect(stored, fields) || !collect(kept, keptFields)) {
            return false;
        }
        Set<JsonElement> moved = new HashSet<>();
        keptFields.forEach((key, values) -> {
            if (!fields.containsKey(key)) {
                values.forEach(moved::add);
            }
        });
        boolean hasMoved = false;
        for (String key : fields.keySet()) {
            Set<JsonElement> values = new HashSet<>();
            fields.get(key).forEach(values::add);
            values.remove(JsonNull.INSTANCE);
            if (keptFields.containsKey(key)) {
                hasMoved |= compare(fields.get(key), keptFields.get(key));
            } else if (moved.containsAll(values)) {
                hasMoved |= !values.isEmpty();
            } else if (!unread.contains(key)) {
                warn(FIELD_NAME.matcher(key).matches() ? key : "?");
            }
        }
        return hasMoved;
    }

    /** Adds the values of an object, or of the objects in a list, by key. Returns whether there is an object. */
    private static boolean collect(JsonElement value, Map<String, JsonArray> fields) {
        if (value instanceof JsonObject object) {
            object.keySet().forEach(key -> fields.computeIfAbsent(key, none -> new JsonArray()).add(object.get(key)));
            return true;
        }
        boolean hasObject = false;
        if (value instanceof JsonArray list) {
            for (JsonElement part : list) {
                hasObject |= collect(part, fields);
            }
        }
        return hasObject;
    }

    private synchronized void warn(String field) {
        if (logged.size() < WARNINGS_MAX && logged.add(field)) {
            SierraDB.LOG.log(Level.WARNING, "a stored " + type + " has the field " + field + ", which its type or "
                    + "upcaster drops, so results may be wrong: read the field, change the revisions of its "
                    + "aggregates, and rebuild its read models. If it changes no result, pass it to EventType.unread");
        }
    }
}
