package sierradb.client;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.gson.JsonObject;
import java.util.Optional;
import java.util.StringJoiner;
import java.util.UUID;

/** What an effect takes over from its cause. clients/cases/README.md specifies the bytes, which all clients share. */
record Lineage(String cause, String correlation, Optional<TraceContext> trace, String requestHash) {
    private static final String CORRELATION = "$correlationId";
    private static final String CAUSATION = "$causationId";
    private static final String REQUEST_HASH = "$requestHash";
    private static final String TRACEPARENT = "traceparent";
    private static final String TRACESTATE = "tracestate";
    private static final int TAG_BYTES_MAX = 255;

    static Lineage of(UUID cause, byte[] metadata) {
        JsonObject fields = Json.parseObject(metadata).orElseGet(JsonObject::new);
        TraceContext span = new TraceContext(Json.text(fields, TRACEPARENT), Json.text(fields, TRACESTATE));
        return new Lineage(cause.toString(), correlationIn(fields).orElse(cause.toString()),
                span.traceparent().isEmpty() ? Optional.empty() : Optional.of(span), "");
    }

    Lineage inSpan(TraceContext span) {
        return new Lineage(cause, correlation, Optional.of(span), requestHash);
    }

    Lineage withRequestHash(String hash) {
        return new Lineage(cause, correlation, trace, hash);
    }

    static String requestHashIn(byte[] metadata) {
        return Json.parseObject(metadata).map(fields -> Json.text(fields, REQUEST_HASH)).orElse("");
    }

    /** Returns an event with the lineage. Its own fields stay, and onOtherCause runs if they name another cause. */
    NewEvent addTo(NewEvent e, boolean tagged, Runnable onOtherCause) {
        byte[] metadata = e.metadata();
        Optional<JsonObject> own = metadata.length == 0 ? Optional.of(new JsonObject()) : Json.parseObject(metadata);
        if (own.isPresent() && own.get().has(CAUSATION) && !Json.text(own.get(), CAUSATION).equals(cause)) {
            onOtherCause.run();
        }
        String text = metadata.length == 0 ? "{}" : new String(metadata, UTF_8);
        NewEvent effect = own.map(fields -> e.withLineage(insertInto(text, fields))).orElse(e);
        if (!tagged) {
            return effect;
        }
        String tag = Command.cut("$correlation:" + own.flatMap(Lineage::correlationIn).orElse(correlation),
                TAG_BYTES_MAX);
        // The server would refuse every try of a tag with NUL.
        return !e.tags().contains(tag) && !tag.contains("\0") ? effect.tags(tag) : effect;
    }

    /** Inserts the missing fields before the closing brace. To write the object again could change its numbers. */
    private String insertInto(String object, JsonObject own) {
        StringJoiner added = new StringJoiner(",", own.size() == 0 ? "" : ",", "").setEmptyValue("");
        addField(added, own, CORRELATION, correlation);
        addField(added, own, CAUSATION, cause);
        addField(added, own, REQUEST_HASH, requestHash);
        if (trace.isPresent() && !own.has(TRACEPARENT)) { // a state belongs to its parent
            addField(added, own, TRACEPARENT, trace.get().traceparent());
            addField(added, own, TRACESTATE, trace.get().tracestate());
        }
        return new StringBuilder(object).insert(object.lastIndexOf('}'), added).toString();
    }

    private static void addField(StringJoiner added, JsonObject own, String name, String value) {
        if (!value.isEmpty() && !own.has(name)) {
            added.add(Json.quote(name) + ":" + Json.quote(value));
        }
    }

    private static Optional<String> correlationIn(JsonObject fields) {
        return Optional.of(Json.text(fields, CORRELATION)).filter(id -> !id.isEmpty());
    }
}
