package sierradb.client;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.gson.JsonArray;
import com.google.gson.JsonElement;
import com.google.gson.JsonNull;
import com.google.gson.JsonObject;
import com.google.gson.JsonPrimitive;
import java.lang.System.Logger.Level;
import java.time.LocalDate;
import java.time.ZoneOffset;
import java.util.Collection;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import java.util.stream.StreamSupport;

/**
 * Warns of stored fields that a codec drops, as when a newer instance has added or renamed one without a schema, and of
 * values that a codec makes up or guesses.
 */
final class UnknownFields {
    private static final int WARNINGS_MAX = 10;
    private static final int SHAPES_MAX = 100;
    private static final int REPEATS_MAX = 1000; // the keys of a map may give each text a shape of its own
    // A key of another form may be data, such as an address.
    private static final Pattern FIELD_NAME = Pattern.compile("[A-Za-z_]\\w{0,63}");

    private final String type;
    private final Set<String> unread;
    private final Set<String> logged = new HashSet<>();
    private final Set<String> losses = new HashSet<>(); // the warnings of reads must not use up their limit
    private final Set<Long> shapes = ConcurrentHashMap.newKeySet(); // of the texts that were compared
    private final AtomicInteger repeatedReads = new AtomicInteger();

    UnknownFields(String type, Set<String> unread) {
        this.type = type;
        this.unread = unread;
    }

    UnknownFields alsoUnread(Collection<String> more) {
        Set<String> all = new HashSet<>(unread);
        all.addAll(more);
        return new UnknownFields(type, all);
    }

    /** Only an encoding shows what a codec has kept, so this checks once for all texts with the same fields. */
    <O, T> T decode(String json, Codec<O> codec, Function<? super O, ? extends T> convert) {
        O stored = codec.decode(json);
        Long shape = shapeOf(json) + codec.hashCode(); // each schema has its own codec
        if (shapes.contains(shape)) {
            return convert.apply(stored);
        }
        if (shapes.size() >= SHAPES_MAX) {
            shapes.clear();
        }
        String kept = encoded(stored, codec);
        // A value that has moved may only happen to equal the default of another field.
        boolean hasMoved = kept != null && !kept.equals(json) && compare(parse(json), parse(kept));
        T data = convert.apply(stored);
        if (repeatedReads.getAndUpdate(n -> Math.min(n + 1, REPEATS_MAX)) < REPEATS_MAX) {
            O again = codec.decode(json);
            encoded(again, codec); // which fills the caches of its getters, too
            Difference.between(data, convert.apply(again)).ifPresent(this::warnOfVarying);
        }
        if (!hasMoved) {
            shapes.add(shape);
        }
        return data;
    }

    private static <T> String encoded(T data, Codec<T> codec) {
        try {
            return codec.encode(data);
        } catch (IllegalArgumentException unable) { // a program that only reads may have no encoder
            return null;
        }
    }

    private static JsonElement parse(String json) {
        return Json.parse(json.getBytes(UTF_8)).orElse(null);
    }

    /** Returns a hash of the keys, the nesting, the nulls and the places of numbers in a text. */
    private static long shapeOf(String json) {
        long hash = 0;
        long afterNumber = -1;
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
            } else if (c >= '0' && c <= '9') {
                hash += hash == afterNumber ? 0 : 7919; // once for the digits of a number, or of a list of numbers
                afterNumber = hash;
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
        if (objectsIn(kept).findAny().isEmpty() || objectsIn(stored).findAny().isEmpty()) {
            return false;
        }
        Map<String, JsonArray> fields = fieldsIn(stored);
        Map<String, JsonArray> keptFields = fieldsIn(kept);
        List<String> added = keptFields.keySet().stream().filter(key -> !fields.containsKey(key)).toList();
        if (keptFields.keySet().containsAll(fields.keySet())) { // otherwise a new field may be an alias
            added.forEach(key -> checkDefault(key, keptFields.get(key).get(0)));
        }
        Set<JsonElement> moved = new HashSet<>();
        added.forEach(key -> keptFields.get(key).forEach(moved::add));
        boolean hasMoved = false;
        for (String key : fields.keySet()) {
            Set<JsonElement> values = new HashSet<>();
            fields.get(key).forEach(values::add);
            values.remove(JsonNull.INSTANCE);
            if (keptFields.containsKey(key)) {
                hasMoved |= compare(fields.get(key), keptFields.get(key));
                if (has(fields.get(key), JsonPrimitive::isNumber) && has(keptFields.get(key), UnknownFields::isWord)
                        && !has(keptFields.get(key), JsonPrimitive::isNumber)) {
                    warn(key, "has a number in the field %s, whose meaning its codec guesses: store the name of an "
                            + "enum and the text of a time, or declare the field as a number");
                }
            } else if (moved.containsAll(values)) {
                hasMoved |= !values.isEmpty();
            } else {
                warn(key, "has the field %s, which its type or upcaster drops, so results may be wrong: read the "
                        + "field, change the revisions of its aggregates, and rebuild its read models");
            }
        }
        return hasMoved;
    }

    /** Takes the value of a field that is not stored. Two reads can't show that it is the date of the read. */
    private void checkDefault(String key, JsonElement value) {
        String text = value.toString();
        Stream<LocalDate> today = Stream.of(LocalDate.now(), LocalDate.now(ZoneOffset.UTC));
        if (text.matches("0|0\\.0|false")) {
            warn(key, "lacks the field %s, for which its codec makes up a value: let the codec fail, and add an "
                    + "upcaster");
        } else if (today.anyMatch(day -> text.contains(day.toString()))) {
            warnOfVarying("data." + nameOf(key));
        }
    }

    private static boolean has(JsonElement value, Predicate<JsonPrimitive> test) {
        return elementsIn(value).anyMatch(element -> element instanceof JsonPrimitive part && test.test(part));
    }

    /** A decimal in a text keeps the meaning of a number. */
    private static boolean isWord(JsonPrimitive value) {
        return value.isString() && !value.getAsString().matches("-?[.\\d]+([eE][-+]?\\d+)?");
    }

    /** Returns the values of an object, or of the objects in a list, by key. */
    private static Map<String, JsonArray> fieldsIn(JsonElement value) {
        Map<String, JsonArray> fields = new LinkedHashMap<>();
        objectsIn(value).flatMap(object -> object.entrySet().stream())
                .forEach(field -> fields.computeIfAbsent(field.getKey(), key -> new JsonArray()).add(field.getValue()));
        return fields;
    }

    private static Stream<JsonObject> objectsIn(JsonElement value) {
        return elementsIn(value).filter(JsonElement::isJsonObject).map(JsonElement::getAsJsonObject);
    }

    /** Returns the elements of a list and of the lists in it, or else the value itself. */
    private static Stream<JsonElement> elementsIn(JsonElement value) {
        return value instanceof JsonArray list
                ? StreamSupport.stream(list.spliterator(), false).flatMap(UnknownFields::elementsIn)
                : Stream.ofNullable(value);
    }

    private static String nameOf(String key) {
        return FIELD_NAME.matcher(key).matches() ? key : "?";
    }

    private void warn(String key, String fault) {
        if (!unread.contains(key)) {
            warnOnce(logged, "a stored " + type + " " + fault.formatted(nameOf(key))
                    + ". If it changes no result, pass it to EventType.unread");
        }
    }

    private void warnOfVarying(String field) {
        warnOnce(logged, field + " of a stored " + type + " seems to get a new value at each read, so loads and "
                + "rebuilds differ: give it a constant default, or derive it from the stored fields in an upcaster");
    }

    void warnOfLoss(String text) {
        warnOnce(losses, text);
    }

    private synchronized void warnOnce(Set<String> earlier, String text) {
        if (earlier.size() < WARNINGS_MAX && earlier.add(text)) {
            SierraDB.LOG.log(Level.WARNING, text);
        }
    }
}
