package sierradb.client;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.gson.JsonArray;
import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import com.google.gson.JsonPrimitive;
import java.util.HashSet;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.Set;

/** The fields of the metadata that belong to an {@link EventType}: its schema, and its skippable fields. */
final class TypeMetadata {
    private static final String SCHEMA = "schema"; // without this field, the schema is 1
    private static final String SKIPPABLE = "$skippable";
    private static final String BYTE_ORDER_MARK = new String("\uFEFF".getBytes(UTF_8), ISO_8859_1);

    private TypeMetadata() {
    }

    /** Returns nothing if the field has a value that is no schema. */
    static OptionalInt schemaIn(byte[] metadata) {
        String text = new String(metadata, ISO_8859_1);
        boolean needsParser = text.contains(SCHEMA) || text.contains("\\");
        return needsParser ? fieldIn(metadata, SCHEMA).map(TypeMetadata::schemaOf).orElse(OptionalInt.of(1))
                : OptionalInt.of(1);
    }

    /** Returns the fields that the writer of an event lets readers pass over. */
    static Set<String> skippableIn(byte[] metadata) {
        return fieldIn(metadata, SKIPPABLE).flatMap(TypeMetadata::namesOf).orElse(Set.of());
    }

    /** Returns the metadata that a program has given, with the fields of a type at its end. */
    static byte[] merge(byte[] given, String name, int schema, Set<String> skippable) {
        Optional<JsonElement> statedSchema = fieldIn(given, SCHEMA);
        Optional<JsonElement> statedNames = fieldIn(given, SKIPPABLE);
        if (statedSchema.isPresent() && !schemaOf(statedSchema.get()).equals(OptionalInt.of(schema))) {
            throw contradiction(name, SCHEMA);
        }
        if (statedNames.isPresent() && !namesOf(statedNames.get()).equals(Optional.of(skippable))) {
            throw contradiction(name, SKIPPABLE);
        }
        if (schema == 1 && skippable.isEmpty() && statedSchema.isEmpty()) {
            return given;
        }
        JsonObject fields = given.length == 0 ? new JsonObject() : objectIn(given).orElseThrow(
                () -> new Codec.MisfitException("the metadata of a new " + name + " must be a JSON object, because it "
                        + "also holds the schema and the skippable fields"));
        fields.remove(SCHEMA);
        fields.remove(SKIPPABLE);
        if (schema > 1) {
            fields.addProperty(SCHEMA, schema);
        }
        if (!skippable.isEmpty()) {
            JsonArray names = new JsonArray();
            skippable.stream().sorted().forEach(names::add);
            fields.add(SKIPPABLE, names);
        }
        String text = new String(given, UTF_8);
        String merged = fields.toString(); // Gson keeps the digits of the numbers that it has parsed
        if (!Json.withShortNumbers(text).equals(text) || !Command.isUnicode(merged)) {
            throw new Codec.MisfitException("the metadata of a new " + name + " has a number with hundreds of digits, "
                    + "or half a surrogate pair: write such a number as a string, and cut texts between code points");
        }
        return merged.getBytes(UTF_8);
    }

    private static Codec.MisfitException contradiction(String name, String field) {
        return new Codec.MisfitException("the metadata of a new " + name + " has another value in the field " + field
                + " than the event type keeps there: leave the field out, or give it another name");
    }

    private static Optional<JsonObject> objectIn(byte[] metadata) {
        String text = new String(metadata, ISO_8859_1);
        int start = text.startsWith(BYTE_ORDER_MARK) ? BYTE_ORDER_MARK.length() : 0;
        return text.isEmpty() ? Optional.empty() : Json.parseObject(text.substring(start).getBytes(ISO_8859_1));
    }

    private static Optional<JsonElement> fieldIn(byte[] metadata, String name) {
        return objectIn(metadata).map(fields -> fields.get(name)).filter(value -> !value.isJsonNull());
    }

    private static OptionalInt schemaOf(JsonElement value) {
        double number = value instanceof JsonPrimitive n && n.isNumber() ? n.getAsDouble() : 0;
        return number >= 1 && number == (int) number ? OptionalInt.of((int) number) : OptionalInt.empty();
    }

    /** Returns nothing unless the value is a list of strings. */
    private static Optional<Set<String>> namesOf(JsonElement value) {
        if (!(value instanceof JsonArray list)) {
            return Optional.empty();
        }
        Set<String> names = new HashSet<>();
        for (JsonElement element : list) {
            if (!(element instanceof JsonPrimitive name && name.isString())) {
                return Optional.empty();
            }
            names.add(name.getAsString());
        }
        return Optional.of(names);
    }
}
