package sierradb.client;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import com.google.gson.JsonPrimitive;
import java.util.Optional;
import java.util.OptionalInt;

/** The field of the metadata that has the schema of an event. Without the field, the schema is 1. */
final class Schemas {
    private static final String FIELD = "schema";
    private static final String BYTE_ORDER_MARK = new String("\uFEFF".getBytes(UTF_8), ISO_8859_1);
    private static final Mistakes MISTAKES = new Mistakes(false); // an event is made without a client

    private Schemas() {
    }

    /** Returns nothing if the field has a value that is no schema. */
    static OptionalInt in(byte[] metadata) {
        String text = new String(metadata, ISO_8859_1);
        if (!text.contains(FIELD) && !text.contains("\\")) { // most events need no parser
            return OptionalInt.of(1);
        }
        byte[] json = text.substring(text.startsWith(BYTE_ORDER_MARK) ? 3 : 0).getBytes(ISO_8859_1);
        JsonElement value = Json.parseObject(json).map(fields -> fields.get(FIELD)).orElse(null);
        if (value == null || value.isJsonNull()) {
            return OptionalInt.of(1);
        }
        double number = value instanceof JsonPrimitive n && n.isNumber() ? n.getAsDouble() : 0;
        return number >= 1 && number == (int) number ? OptionalInt.of((int) number) : OptionalInt.empty();
    }

    /** Returns metadata that has a schema, whichever it had before. */
    static byte[] put(int schema, byte[] metadata, String name) {
        OptionalInt stated = in(metadata);
        if (stated.equals(OptionalInt.of(schema))) {
            return metadata;
        }
        if (stated.isEmpty()) {
            MISTAKES.warn("the metadata of a new " + name + " loses its own field schema; event types keep their "
                    + "schema there, so give the field another name");
        }
        Optional<JsonObject> given = metadata.length == 0 ? Optional.of(new JsonObject()) : Json.parseObject(metadata);
        JsonObject fields = given.orElseThrow(() -> new IllegalArgumentException("the metadata of an event with "
                + "schema " + schema + " must be a JSON object, because it also holds the schema"));
        String text = new String(metadata, UTF_8);
        if (!Json.withShortNumbers(text).equals(text)) {
            throw new IllegalArgumentException("a number in the metadata has hundreds of digits: write it as a string");
        }
        fields.remove(FIELD);
        if (schema > 1) {
            fields.addProperty(FIELD, schema);
        }
        return fields.toString().getBytes(UTF_8); // Gson keeps the digits of the numbers that it has parsed
    }
}
