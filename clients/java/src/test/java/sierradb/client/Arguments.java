package sierradb.client;

import com.google.gson.JsonElement;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Locale;
import java.util.stream.Stream;

/** Translates the arguments in the shared cases into the client's types. */
final class Arguments {
    private Arguments() {
    }

    static NewEvent event(JsonElement json) {
        Fields f = new Fields(json);
        String payload = f.has("data") ? "data" : "payload";
        NewEvent e = NewEvent.of(f.text("stream"), f.text("name"),
                f.has(payload) ? Fields.bytes(f.get(payload)) : new byte[0])
                .tags(f.texts("tags").toArray(String[]::new))
                .expected(switch (f.text("expected")) {
                    case "", "any" -> Expected.ANY;
                    case "empty" -> Expected.EMPTY;
                    case "exists" -> Expected.EXISTS;
                    default -> Expected.version(f.number("expected"));
                });
        e = f.has("metadata") ? e.metadata(Fields.bytes(f.get("metadata"))) : e;
        e = f.has("id") ? e.id(f.uuid("id")) : e;
        e = f.has("key") ? e.partitionKey(f.uuid("key")) : e;
        e = f.has("time") ? e.time(Instant.ofEpochMilli(f.number("time"))) : e;
        e = f.has("due") ? e.due(Instant.ofEpochMilli(f.number("due"))) : e;
        f.checkAllRead();
        return e;
    }

    static List<NewEvent> events(Fields step) {
        return step.list("events", Arguments::event);
    }

    static StreamId stream(Fields step) {
        return new StreamId(step.text("stream"), step.uuid("key"));
    }

    static Partition partition(Fields step) {
        return Partition.of((int) step.number("partition"));
    }

    static Range range(Fields step) {
        Range range = step.has("from") ? Range.from(step.number("from")) : Range.all();
        range = step.has("stop") ? range.until(step.number("stop")) : range;
        range = step.has("limit") ? range.limit(step.number("limit")) : range;
        return step.flag("backwards") ? range.backwards() : range;
    }

    static Query query(Fields step) {
        if (step.has("query")) {
            Fields query = new Fields(step.get("query"));
            return new Query(query.texts("prefixes"), query.list("items", Fields::new).stream()
                    .map(item -> new Query.Item(item.texts("names"), item.texts("tags"))).toList());
        }
        Query query = step.has("prefix") ? Query.all().prefixes(step.text("prefix")) : Query.all();
        for (String name : step.texts("names")) {
            query = query.names(name);
        }
        return query;
    }

    static Selection selection(Fields step) {
        if (step.has("stream")) {
            return Selection.streams(List.of(stream(step)));
        }
        if (step.has("streams")) {
            return Selection.streams(step.texts("streams").stream().map(id -> new StreamId(id, step.uuid("key")))
                    .toList());
        }
        return (step.has("partition") ? Selection.partitions(partition(step)) : Selection.all()).matching(query(step));
    }

    static Strictness strictness(Fields step) {
        return step.has("strict") && !step.flag("strict") ? Strictness.LENIENT : Strictness.STRICT;
    }

    static DecisionOption[] options(Fields step) {
        return Stream.concat(Stream.ofNullable(step.has("strict") ? strictness(step) : null),
                Stream.ofNullable(step.flag("allow_deleted") ? DecisionOption.ALLOW_DELETED : null))
                .toArray(DecisionOption[]::new);
    }

    static OnPark onPark(Fields step) {
        return OnPark.valueOf(step.text("on_park").toUpperCase(Locale.ROOT));
    }

    static Policy policy(Fields step) {
        Policy policy = step.has("stream") ? Policy.ofStream(step.text("stream"))
                : Policy.ofPrefix(step.text("prefix"));
        policy = step.has("max_age") ? policy.maxAge(Duration.ofMillis(step.number("max_age"))) : policy;
        return step.has("max_length") ? policy.maxLength(step.number("max_length")) : policy;
    }
}
