package sierradb.client;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.gson.JsonArray;
import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import java.lang.System.Logger.Level;
import java.util.Collection;
import java.util.HashSet;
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

    /** Only an encoding shows what a codec has kept, so this compares once for all texts with the same fields. */
    <T> void check(String json, T data, Codec<T> codec) {
        Long shape = shapeOf(json);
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
        if (kept != null && !kept.equals(json)) {
            compare(Json.parse(json.getBytes(UTF_8)).orElse(null), Json.parse(kept.getBytes(UTF_8)).orElse(null));
        }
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

    private void compare(JsonElement stored, JsonElement kept) {
        if (stored instanceof JsonArray list && kept instanceof JsonArray keptList) {
            for (int i = 0; i < Math.min(list.size(), keptList.size()); i++) {
                compare(list.get(i), keptList.get(i));
            }
        } else if (stored instanceof JsonObject fields && kept instanceof JsonObject keptFields) {
            for (String key : fields.keySet()) {
                if (keptFields.has(key)) {
                    compare(fields.get(key), keptFields.get(key));
                } else if (!fields.get(key).isJsonNull() && !unread.contains(key)) {
                    warn(FIELD_NAME.matcher(key).matches() ? key : "?");
                }
            }
        }
    }

    private synchronized void warn(String field) {
        if (logged.size() < WARNINGS_MAX && logged.add(field)) {
            SierraDB.LOG.log(Level.WARNING, "a stored " + type + " has the field " + field + ", which its type lacks, "
                    + "so results may be wrong: add the field to the type, or pass it to EventType.unread. A writer "
                    + "must raise the schema for a field that changes a result");
        }
    }
}
