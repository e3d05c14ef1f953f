package sierradb.client;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.gson.JsonArray;
import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import com.google.gson.JsonPrimitive;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import java.util.stream.StreamSupport;

/**
 * Decodes a stored text, and fails rather than drop a part of it. A field counts as read if its value comes back when
 * the result is encoded again, or if the result is another without the field. A codec that reports what it passes over
 * needs that comparison only after a report.
 *
 * @param <T> the type of the result
 */
final class StoredFields<T> {
    // Another key may be data, such as an address.
    private static final Pattern NAME = Pattern.compile("[A-Za-z_]\\w{0,63}");
    private static final Pattern ZERO_FRACTION = Pattern.compile("\\.0+$");

    /** A text has a field that is not read, or gives another result each time. The message continues "the event". */
    static final class LossException extends IllegalArgumentException {
        private static final long serialVersionUID = 1;

        LossException(String text) {
            super(text);
        }
    }

    private final Codec<T> codec;
    private final Predicate<String> mayPassOver;
    private final Set<String> unstored;
    private T result;
    private JsonElement stored;

    /** The fields in unstored may differ between two reads. */
    StoredFields(Codec<T> codec, Predicate<String> mayPassOver, Set<String> unstored) {
        this.codec = codec;
        this.mayPassOver = mayPassOver;
        this.unstored = unstored;
    }

    T decode(String json) {
        Codec.Report report = new Codec.Report(mayPassOver);
        result = codec.decode(json, report);
        String again = report.needsComparison() ? encoded(result) : json;
        if (again.equals(json)) {
            return result;
        }
        Optional<JsonElement> parsed = parse(json);
        List<JsonElement> back = parse(again).stream().toList();
        if (parsed.isPresent() && !back.isEmpty() && Json.areSame(parsed.get(), back.get(0))) {
            return result; // another writer has only another order of fields, or other spaces
        }
        checkSame(changeWith(json));
        // A lenient decoder may take a text that is no JSON, in which no field can be found.
        stored = parsed.orElseThrow(() -> new Codec.MisfitException("the text is no JSON"));
        compare(List.of(stored), back);
        return result;
    }

    /** Takes the difference between the results of two reads. */
    static void checkSame(Optional<String> difference) {
        if (difference.isPresent()) {
            throw new LossException("gets a new value for " + difference.get() + " at each read, so loads and rebuilds "
                    + "would differ: give the field a constant default, or derive it from the stored fields");
        }
    }

    /** Compares all values at one place together, because the order of a set may vary. */
    private void compare(List<JsonElement> values, List<JsonElement> back) {
        Map<String, List<JsonObject>> ownersBack = ownersByField(back);
        ownersByField(values).forEach((field, owners) -> {
            List<JsonElement> parts = valuesOf(field, owners);
            List<JsonElement> partsBack = valuesOf(field, ownersBack.getOrDefault(field, List.of()));
            if (!comeBack(parts, partsBack) && !mayPassOver.test(field)) {
                // If only some objects keep the field, they are of different types, and each must read it.
                boolean isMixed = !partsBack.isEmpty() && partsBack.size() < parts.size();
                (isMixed ? owners.stream().map(List::of) : Stream.of(owners)).forEach(some -> checkRead(field, some));
                if (elementsIn(parts).count() > elementsIn(partsBack).count()) {
                    parts.stream().filter(JsonElement::isJsonArray).map(JsonElement::getAsJsonArray)
                            .max(Comparator.comparingInt(JsonArray::size))
                            .ifPresent(longest -> checkEnds(field, longest.asList()));
                }
            }
            if (!partsBack.isEmpty() || !mayPassOver.test(field)) {
                compare(parts, partsBack);
            }
        });
    }

    private void checkRead(String field, List<JsonObject> owners) {
        List<JsonElement> values = owners.stream().map(owner -> owner.remove(field)).toList();
        String without = stored.toString();
        for (int i = 0; i < owners.size(); i++) {
            owners.get(i).add(field, values.get(i));
        }
        if (!isAnotherResult(without)) {
            throw notRead(field, "does not read");
        }
    }

    /**
     * Refuses a list whose first or last element has no effect, but would have one at the other end. So it takes a
     * maximum, and a set with an element twice.
     */
    private void checkEnds(String field, List<JsonElement> list) {
        int last = list.size() - 1;
        if (last > 0 && (isDropped(list, last, 0) || isDropped(list, 0, last))) {
            throw notRead(field, "reads only in part");
        }
    }

    private boolean isDropped(List<JsonElement> list, int end, int otherEnd) {
        JsonElement element = list.set(end, list.get(otherEnd)); // a missing element may have a default
        String replaced = stored.toString();
        list.remove(end);
        boolean counts = !element.isJsonNull() && !list.contains(element);
        String without = stored.toString();
        list.add(otherEnd, element);
        String moved = stored.toString();
        list.add(end, list.remove(otherEnd));
        return counts && !isAnotherResult(without) && !isAnotherResult(replaced) && isAnotherResult(moved);
    }

    static String nameOf(String field) {
        return NAME.matcher(field).matches() ? field : "?";
    }

    private static LossException notRead(String field, String how) {
        return new LossException("has the field " + nameOf(field) + ", which its type "
                + how + ": read the field, or add it to the type's option unread. A writer marks a new field that "
                + "changes no result as skippable");
    }

    private boolean isAnotherResult(String json) {
        try {
            return changeWith(json).isPresent();
        } catch (Codec.MisfitException required) {
            return true;
        }
    }

    private Optional<String> changeWith(String json) {
        T other = codec.decode(json);
        encoded(other); // this fills the caches of its getters, as it has done in the result
        return Difference.between(result, other, unstored);
    }

    /** A program that only reads may have no encoder. No field comes back then. */
    private String encoded(T value) {
        try {
            return Objects.requireNonNullElse(codec.encode(value), "");
        } catch (Codec.MisfitException unable) {
            return "";
        }
    }

    /** The fields of an object are compared by themselves, so all objects count as equal here. */
    private static boolean comeBack(List<JsonElement> values, List<JsonElement> back) {
        Map<String, Integer> missing = new HashMap<>();
        elementsIn(values).forEach(value -> missing.merge(textOf(value), 1, Integer::sum));
        elementsIn(back).forEach(value -> missing.merge(textOf(value), -1, Integer::sum));
        return back.size() >= values.size() && missing.values().stream().allMatch(count -> count <= 0);
    }

    /** Another language writes 0 where Java writes 0.0. */
    private static String textOf(JsonElement value) {
        if (value instanceof JsonPrimitive scalar && scalar.isNumber()) {
            return ZERO_FRACTION.matcher(scalar.getAsString()).replaceFirst("");
        }
        return value.isJsonObject() ? "" : value.toString();
    }

    /** Returns the objects among some values and in their lists, by the fields in which they have a value. */
    private static Map<String, List<JsonObject>> ownersByField(List<JsonElement> values) {
        Map<String, List<JsonObject>> owners = new LinkedHashMap<>();
        elementsIn(values).filter(JsonElement::isJsonObject).map(JsonElement::getAsJsonObject).forEach(object ->
                object.keySet().stream().filter(field -> !object.get(field).isJsonNull())
                        .forEach(field -> owners.computeIfAbsent(field, first -> new ArrayList<>()).add(object)));
        return owners;
    }

    private static List<JsonElement> valuesOf(String field, List<JsonObject> owners) {
        return owners.stream().map(owner -> owner.get(field)).toList();
    }

    /** Replaces each list by its elements, and leaves out null. */
    private static Stream<JsonElement> elementsIn(Iterable<JsonElement> values) {
        return StreamSupport.stream(values.spliterator(), false).filter(value -> !value.isJsonNull())
                .flatMap(value -> value instanceof JsonArray list ? elementsIn(list) : Stream.of(value));
    }

    private static Optional<JsonElement> parse(String json) {
        return Json.parse(json.getBytes(UTF_8));
    }
}
