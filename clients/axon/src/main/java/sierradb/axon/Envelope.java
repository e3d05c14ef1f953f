package sierradb.axon;

import com.fasterxml.jackson.databind.DeserializationFeature;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.cfg.JsonNodeFeature;
import com.fasterxml.jackson.databind.json.JsonMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.IOException;
import java.time.Instant;
import java.time.format.DateTimeParseException;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import org.axonframework.eventsourcing.eventstore.EventStoreException;
import org.axonframework.messaging.core.MessageType;
import sierradb.client.Event;

/** All of a message except its payload. It is stored as the event's metadata, in JSON. */
record Envelope(String identifier, MessageType type, Instant time, Map<String, String> metadata, boolean nullPayload) {
    // The program's converter is not used for the envelope, so that stored events stay readable if it is replaced.
    private static final ObjectMapper JSON = JsonMapper.builder()
            .enable(DeserializationFeature.USE_BIG_DECIMAL_FOR_FLOATS) // a number in metadata keeps its digits
            .disable(JsonNodeFeature.STRIP_TRAILING_BIGDECIMAL_ZEROES).build();

    /** Reads the envelope of any event. What its metadata lacks, as after an import, comes from the event itself. */
    static Envelope of(Event event) {
        JsonNode json = parse(event.metadata());
        // Another program's field "type" may mean anything, and a handler must get the events that its criteria select.
        String name = text(json, "type").filter(type -> Terms.name(type).equals(event.name())).orElse(event.name());
        String version = text(json, "version").orElse(MessageType.DEFAULT_VERSION);
        return new Envelope(text(json, "identifier").orElseGet(event.id()::toString), type(name, version),
                text(json, "timestamp").flatMap(Envelope::instant).orElse(event.time()),
                entries(json.path("metadata").isObject() ? json.get("metadata") : json),
                json.path("nullPayload").booleanValue());
    }

    byte[] toJson() {
        ObjectNode json = JSON.createObjectNode()
                .put("identifier", identifier)
                .put("type", type.name())
                .put("version", type.version())
                .put("timestamp", time.toString());
        new TreeMap<>(metadata).forEach(json.putObject("metadata")::put);
        json.put("nullPayload", nullPayload);
        try {
            return JSON.writeValueAsBytes(json);
        } catch (IOException e) {
            throw new EventStoreException("the metadata of event " + identifier + " can't be written", e);
        }
    }

    private static JsonNode parse(byte[] metadata) {
        try {
            return JSON.readTree(metadata);
        } catch (IOException notJson) {
            return JSON.missingNode();
        }
    }

    private static Optional<String> text(JsonNode json, String field) {
        return Optional.ofNullable(json.path(field).textValue()).filter(text -> !text.isEmpty());
    }

    private static Optional<Instant> instant(String text) {
        try {
            return Optional.of(Instant.parse(text));
        } catch (DateTimeParseException e) {
            return Optional.empty();
        }
    }

    private static MessageType type(String name, String version) {
        try {
            return new MessageType(name, version);
        } catch (IllegalArgumentException e) {
            // Newer releases of Axon refuse a number sign, and a text that is blank.
            return new MessageType(Terms.escape(name, "# \t\n\r"), Terms.escape(version, "# \t\n\r"));
        }
    }

    /** Axon's metadata has only strings, so another value becomes its JSON text. */
    private static Map<String, String> entries(JsonNode object) {
        Map<String, String> entries = new TreeMap<>();
        for (Map.Entry<String, JsonNode> field : object.properties()) {
            JsonNode value = field.getValue();
            entries.put(field.getKey(), value.isTextual() || value.isNull() ? value.textValue() : value.toString());
        }
        return entries;
    }
}
