package sierradb.client;

import java.util.UUID;

/** Names a partition by its id, or by a key that belongs to it. */
public final class Partition {
    private final String word;
    private final boolean ofStream;

    private Partition(String word, boolean ofStream) {
        this.word = word;
        this.ofStream = ofStream;
    }

    /** Returns the partition with an id, counted from 0. */
    public static Partition of(int id) {
        return new Partition(Integer.toString(id), false);
    }

    /** Returns the partition of a partition key. */
    public static Partition of(UUID key) {
        return new Partition(key.toString(), false);
    }

    /** Returns the partition of a stream id, or of a key in braces such as <code>{school}</code>. */
    public static Partition ofStream(String stream) {
        return new Partition(StreamId.of(stream).withKey().partitionKey().toString(), true);
    }

    /**
     * Returns whether the program may expect streams with the key in braces of a prefix here. An explicit key may hold
     * streams with any id, and an id may come from a loop over all partitions.
     */
    boolean mayHold(String prefix) {
        return !ofStream || word.equals(ofStream(prefix).word);
    }

    @Override
    public String toString() {
        return word;
    }
}
