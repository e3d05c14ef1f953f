package sierradb.client;

import java.util.Objects;
import java.util.Optional;
import java.util.UUID;

/**
 * The identity of a stream. The same id under another partition key is another stream.
 *
 * @param id the stream id
 * @param partitionKey the key that its events were appended with, or null for the one that the id gives
 */
public record StreamId(String id, UUID partitionKey) {
    /** Requires an id. */
    public StreamId {
        Objects.requireNonNull(id, "id");
    }

    /** Returns a stream that has no explicit partition key. */
    public static StreamId of(String id) {
        return new StreamId(id, null);
    }

    /** Returns the stream with an id that was given as a string, or refuses a likely mistake. */
    static StreamId checked(String id, Mistakes mistakes, Strictness strictness) {
        mistakeIn(id).ifPresent(text -> Mistakes.refuse(text, strictness));
        mistakes.checkMissing(id, strictness);
        return of(id);
    }

    /** Returns why an id that was given as a string is probably meant as a pattern. */
    static Optional<String> mistakeIn(String id) {
        return !id.endsWith("*") ? Optional.empty()
                : Optional.of("a * at the end of a stream id is no wildcard; in place of \"" + id
                        + "\", select a prefix. If the id is meant, pass it as a StreamId");
    }

    Command command(String name, Object... arguments) {
        return new Command(name, id).add(arguments).option("PARTITION_KEY", partitionKey);
    }

    /** Returns the stream with the key of its events: by default the version 5 UUID of its key in braces or id. */
    StreamId withKey() {
        return partitionKey == null ? new StreamId(id, Route.keyOf(id)) : this;
    }
}
