package sierradb.client;

import static java.nio.charset.StandardCharsets.UTF_8;
import static sierradb.client.Difference.attempt;

import com.google.gson.JsonArray;
import com.google.gson.JsonElement;
import com.google.gson.JsonNull;
import com.google.gson.JsonObject;
import java.lang.System.Logger.Level;
import java.util.Collection;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import java.util.stream.StreamSupport;

/**
 * Warns of stored fields that a codec drops, as when a newer instance has added or renamed one without a schema, and of
 * values that a codec makes up. It also chooses the events for the comparisons that can only warn.
 */
final class UnknownFields {
    private static final int WARNINGS_MAX = 10;
    private static final int SAMPLED_FIRST = 100;
    private static final int SAMPLED_EVERY = 256;
    // The keys of a map may give each text a shape of its own, and each may have a value in another spelling.
    private static final int SHAPES_MAX = 1000;
    private static final int PROBES_MAX = 10;

    private final String type;
    private final Set<String> unread;
    private final Set<String> logged = new HashSet<>();
    private final Set<String> losses = new HashSet<>(); // the warnings of reads must not use up their limit
    private final Set<Long> shapes = ConcurrentHashMap.newKeySet(); // of the texts that were compared
    private final AtomicLong made = new AtomicLong();
    private final AtomicLong read = new AtomicLong();

    UnknownFields(String type, Set<String> unread) {
        this.type = type;
        this.unread = unread;
    }

    UnknownFields alsoUnread(Collection<String> more) {
        return new UnknownFields(type, Stream.concat(unread.stream(), more.stream()).collect(Collectors.toSet()));
    }

    /** Counts an event, and returns whether it gets the comparisons that can only warn. */
    private static boolean samples(AtomicLong events) {
        long count = events.incrementAndGet();
        return count <= SAMPLED_FIRST || count % SAMPLED_EVERY == 0;
    }

    /** Warns of the loss that a comparison finds in a new event, if that event is in the sample. */
    void checkNew(Supplier<Optional<String>> comparison) {
        if (samples(made)) {
            comparison.get().ifPresent(text -> warnOnce(losses, text));
        }
    }

    /** Only further reads and an encoding show what a codec has kept, so this checks each new shape, and a sample. */
    <O, T> T decode(String json, Codec<O> codec, Function<? super O, ? extends T> convert) {
        T data = convert.apply(codec.decode(json));
        // Each schema has its own codec.
        if (shapes.size() < SHAPES_MAX && shapes.add(shapeOf(json) + codec.hashCode()) || samples(read)) {
            attempt(() -> Difference.between(data, convert.apply(codec.decode(json))).ifPresent(field -> warnOnce(
                    logged, field + " of a stored " + type + " seems to get a new value at each read, so loads and "
                    + "rebuilds differ: give it a constant default, or derive it from the stored fields")));
            Set<String> changed = new LinkedHashSet<>();
            // A program that only reads may have no encoder, and a codec may refuse a text without a field.
            attempt(() -> Optional.of(codec.encode(codec.decode(json))).filter(kept -> !kept.equals(json))
                    .ifPresent(kept -> compare(parse(json), parse(kept), changed)));
            changed.stream().limit(PROBES_MAX).forEach(key -> attempt(() -> checkIsRead(key, json, codec)));
        }
        return data;
    }

    /**
     * A field that comes back with another value may only have another spelling, or be converted to the default. So it
     * counts as unread only if neither its absence nor a further digit in its text or number has an effect.
     */
    private void checkIsRead(String key, String json, Codec<?> codec) {
        String altered = json.replaceAll("(\"" + Pattern.quote(key) + "\"\\s*:\\s*)(?:(\")|-?(\\d))", "$1$2\\7$3");
        if (Stream.of(without(key, parse(json)).toString(), altered)
                .allMatch(other -> Difference.between(codec.decode(json), codec.decode(other)).isEmpty())) {
            warn(key, "has the field %s, which its codec writes but does not read, so results may be wrong: let the "
                    + "codec read it under that name");
        }
    }

    private static JsonElement without(String key, JsonElement value) {
        objectsIn(value).forEach(object -> object.remove(key));
        fieldsIn(value).values().forEach(part -> without(key, part));
        return value;
    }

    private static JsonElement parse(String json) {
        return Json.parse(json.getBytes(UTF_8)).orElse(null);
    }

    /** Returns a hash of the keys, the nesting, and the places of null, true and numbers but 0 in a text. */
    private static long shapeOf(String json) {
        long hash = 0;
        long afterNumber = -1;
        int start = 0; // of the last string
        for (int i = 0; i < json.length(); i++) {
            char c = json.charAt(i);
            if (c == '"') {
                start = i;
                do {
                    i = json.indexOf('"', i + 1);
                } while (i > 0 && json.charAt(i - 1) == '\\');
                i = i < 0 ? json.length() : i; // a backslash at the end of a string only makes the hash less exact
            } else if (c == ':') {
                for (; start < i; start++) {
                    hash = hash * 1_000_003 + json.charAt(start);
                }
            } else if (c == '{' || c == '}' || c == 'n' || c == 't') {
                hash = hash * 1_000_003 + c;
            } else if (c >= '1' && c <= '9') {
                hash += hash == afterNumber ? 0 : 7919; // once for the digits of a number, or of a list of numbers
                afterNumber = hash;
            }
        }
        return hash;
    }

    /**
     * Compares all values at one place, because the order of a set may vary. A stored field counts as kept if a new
     * field has its value, as with an alias. The keys whose values come back changed are added to a set.
     */
    private void compare(JsonElement stored, JsonElement kept, Set<String> changed) {
        if (objectsIn(kept).findAny().isEmpty() || objectsIn(stored).findAny().isEmpty()) {
            return;
        }
        Map<String, JsonArray> fields = fieldsIn(stored);
        Map<String, JsonArray> keptFields = fieldsIn(kept);
        List<String> added = keptFields.keySet().stream().filter(key -> !fields.containsKey(key)).toList();
        if (keptFields.keySet().containsAll(fields.keySet())) { // otherwise a new field may be an alias
            // Jackson gives a missing primitive field such a value, unless it is told to fail.
            added.stream().filter(key -> keptFields.get(key).get(0).toString().matches("0|0\\.0|false"))
                    .forEach(key -> warn(key, "lacks the field %s, for which its codec makes up a value: let the "
                            + "codec fail, and add an upcaster"));
        }
        Set<JsonElement> moved = new HashSet<>(Set.of(JsonNull.INSTANCE));
        added.forEach(key -> keptFields.get(key).forEach(moved::add));
        fields.forEach((key, values) -> {
            if (keptFields.containsKey(key)) {
                compare(values, keptFields.get(key), changed);
                if (!leavesIn(keptFields.get(key)).containsAll(leavesIn(values))) {
                    changed.add(key);
                }
            } else if (!StreamSupport.stream(values.spliterator(), false).allMatch(moved::contains)) {
                warn(key, "has the field %s, which its type or upcaster drops, so results may be wrong: read the "
                        + "field, change the revisions of its aggregates, and rebuild its read models");
            }
        });
    }

    /** Returns the elements but null, and each object without its fields. */
    private static Set<JsonElement> leavesIn(JsonElement value) {
        return elementsIn(value).filter(part -> !part.isJsonNull())
                .map(part -> part.isJsonObject() ? new JsonObject() : part).collect(Collectors.toSet());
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

    /** It quotes only a key that looks like a name, because another one may be data, such as an address. */
    private void warn(String key, String fault) {
        if (!unread.contains(key)) {
            warnOnce(logged, "a stored " + type + " " + fault.formatted(key.matches("[A-Za-z_]\\w{0,63}") ? key : "?")
                    + ". If it changes no result, pass it to EventType.unread");
        }
    }

    private synchronized void warnOnce(Set<String> earlier, String text) {
        if (earlier.size() < WARNINGS_MAX && earlier.add(text)) {
            SierraDB.LOG.log(Level.WARNING, text);
        }
    }
}
