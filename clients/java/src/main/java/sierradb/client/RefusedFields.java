package sierradb.client;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.gson.JsonArray;
import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * Hides from a decoder the fields that it refuses as unknown, as Jackson 2 does by default. {@link StoredFields} then
 * decides whether they may be passed over.
 */
final class RefusedFields {
    // The libraries share no type of exception, and their errors do not say which object has the field.
    private static final Pattern UNKNOWN =
            Pattern.compile("(?i)(?:unrecognized|unknown) (?:field|property|key) [\"']([^\"']*)[\"']");
    private static final int CAUSES_MAX = 20;
    private static final int FIELDS_MAX = 256; // a larger object is a map

    private record Member(JsonObject owner, String name, JsonElement value) {
        void remove() {
            owner.remove(name);
        }

        void restore() {
            owner.add(name, value);
        }
    }

    private final Codec.ReportingDecoder<?> decoder;
    private final JsonElement tree;

    private RefusedFields(Codec.ReportingDecoder<?> decoder, JsonElement tree) {
        this.decoder = decoder;
        this.tree = tree;
    }

    static <T> Codec.ReportingDecoder<T> hiddenFrom(Codec.ReportingDecoder<T> decoder) {
        return (json, report) -> {
            try {
                return decoder.decode(json, report);
            } catch (Exception e) {
                JsonElement tree = nameIn(e).flatMap(name -> Json.parse(json.getBytes(UTF_8))).orElseThrow(() -> e);
                new RefusedFields(decoder, tree).remove(report);
                return decoder.decode(tree.toString(), report);
            }
        };
    }

    /** First removes each refused name everywhere, and then restores it wherever the decoder takes it. */
    private void remove(Codec.Report report) {
        Deque<List<Member>> removed = new ArrayDeque<>(); // the last first, because an earlier one may be inside it
        for (Optional<String> name = nextRefused(); name.isPresent(); name = nextRefused()) {
            Map<String, List<Member>> byPlace = new LinkedHashMap<>();
            find(name.get(), tree, "", byPlace);
            if (byPlace.isEmpty()) {
                return; // the decoder goes on to refuse the tree
            }
            for (List<Member> members : byPlace.values()) {
                members.forEach(Member::remove);
                removed.push(members);
            }
        }
        for (List<Member> members : removed) {
            members.forEach(Member::restore);
            if (nextRefused().isPresent()) {
                members.forEach(Member::remove);
                members.stream().filter(m -> !m.value.isJsonNull()).forEach(m -> report.unknownField(m.name));
            }
        }
    }

    /** Objects with other keys may be of another type, so they have other places. */
    private static void find(String name, JsonElement in, String place, Map<String, List<Member>> byPlace) {
        if (in instanceof JsonArray list) {
            list.forEach(element -> find(name, element, place + "[]", byPlace));
        } else if (in instanceof JsonObject object) {
            boolean isMap = object.size() > FIELDS_MAX;
            String owner = place + (isMap ? "*" : object.keySet());
            object.asMap().forEach((key, value) -> {
                if (key.equals(name)) {
                    byPlace.computeIfAbsent(owner, first -> new ArrayList<>()).add(new Member(object, key, value));
                }
                find(name, value, isMap ? owner : owner + key, byPlace);
            });
        }
    }

    private Optional<String> nextRefused() {
        try {
            decoder.decode(tree.toString(), new Codec.Report(field -> true));
            return Optional.empty();
        } catch (Exception e) {
            return nameIn(e);
        }
    }

    private static Optional<String> nameIn(Throwable error) {
        return Stream.iterate(error, Objects::nonNull, ErrorLog::causeOf).limit(CAUSES_MAX)
                .map(e -> UNKNOWN.matcher(String.valueOf(e.getMessage()))).filter(Matcher::find)
                .map(match -> match.group(1)).findFirst();
    }
}
