package sierradb.client;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.nio.ByteBuffer;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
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
    private static final UUID NAMESPACE = UUID.fromString("219bd637-e279-53e9-9e2b-eabe5d9120cc");

    /** Requires an id. */
    public StreamId {
        Objects.requireNonNull(id, "id");
    }

    /** Returns a stream that has no explicit partition key. */
    public static StreamId of(String id) {
        return new StreamId(id, null);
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

    /** Returns the stream with the key that its events have: by default the version 5 UUID of its hash tag or id. */
    StreamId withKey() {
        if (partitionKey != null) {
            return this;
        }
        int open = id.indexOf('{');
        int close = id.indexOf('}', open);
        byte[] name = (open >= 0 && close > open + 1 ? id.substring(open + 1, close) : id).getBytes(UTF_8);
        ByteBuffer input = ByteBuffer.allocate(2 * Long.BYTES + name.length)
                .putLong(NAMESPACE.getMostSignificantBits()).putLong(NAMESPACE.getLeastSignificantBits()).put(name);
        try {
            ByteBuffer hash = ByteBuffer.wrap(MessageDigest.getInstance("SHA-1").digest(input.array()));
            return new StreamId(id,
                    new UUID(hash.getLong() & ~0xF000L | 0x5000L, hash.getLong() << 2 >>> 2 | 1L << 63));
        } catch (NoSuchAlgorithmException e) {
            throw new IllegalStateException("every JVM must have SHA-1", e);
        }
    }
}
