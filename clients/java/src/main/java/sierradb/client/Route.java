package sierradb.client;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.nio.ByteBuffer;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.Optional;
import java.util.UUID;
import java.util.regex.Pattern;

/** Maps a stream to its partition key, and the key to its bucket, as the server does. */
final class Route {
    private static final UUID NAMESPACE = UUID.fromString("219bd637-e279-53e9-9e2b-eabe5d9120cc");
    // The 16 bits after the variant of a key select its partition.
    private static final int HASH_SHIFT = 46;
    // A node also accepts a UUID without hyphens, or as a URN.
    private static final Pattern PLAIN_UUID =
            Pattern.compile("(?i)^(?:urn:uuid:)?(\\w{8})-?(\\w{4})-?(\\w{4})-?(\\w{4})-?(\\w{12})$");

    private Route() {
    }

    /** Returns the key that a command names by a stream id in braces or by a UUID, or nothing for any other word. */
    static Optional<UUID> parseKey(String word) {
        if (word.length() > 2 && word.startsWith("{") && word.endsWith("}")) {
            return Optional.of(keyOf(word.substring(1, word.length() - 1)));
        }
        try {
            return Optional.of(UUID.fromString(PLAIN_UUID.matcher(word).replaceFirst("$1-$2-$3-$4-$5")));
        } catch (IllegalArgumentException e) {
            return Optional.empty();
        }
    }

    /** Returns the default partition key of a stream: the version 5 UUID of its key in braces, or else of its id. */
    static UUID keyOf(String stream) {
        String name = hashTag(stream).orElse(stream);
        MessageDigest sha1 = sha1();
        sha1.update(ByteBuffer.allocate(2 * Long.BYTES).putLong(NAMESPACE.getMostSignificantBits())
                .putLong(NAMESPACE.getLeastSignificantBits()).array());
        ByteBuffer sum = ByteBuffer.wrap(sha1.digest(name.getBytes(UTF_8)));
        long high = (sum.getLong() & ~0xf000L) | 0x5000L;
        long low = (sum.getLong() & (-1L >>> 2)) | Long.MIN_VALUE;
        return new UUID(high, low);
    }

    static Optional<String> hashTag(String stream) {
        int open = stream.indexOf('{');
        int close = stream.indexOf('}', open + 1);
        return open >= 0 && close > open + 1 ? Optional.of(stream.substring(open + 1, close)) : Optional.empty();
    }

    static int bucketOf(UUID key, int partitions, int buckets) {
        int hash = (int) (key.getLeastSignificantBits() >>> HASH_SHIFT) & 0xffff;
        return hash % partitions % buckets;
    }

    private static MessageDigest sha1() {
        try {
            return MessageDigest.getInstance("SHA-1");
        } catch (NoSuchAlgorithmException e) {
            throw new IllegalStateException("every Java platform has SHA-1", e);
        }
    }
}
