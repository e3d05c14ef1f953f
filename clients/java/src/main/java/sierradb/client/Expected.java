package sierradb.client;

import java.util.OptionalLong;

/** The state that a stream must have for an append to succeed. */
public final class Expected {
    /** Any state. */
    public static final Expected ANY = new Expected("any", -1);
    /** The stream has never had an event. */
    public static final Expected EMPTY = new Expected("empty", -1);
    /** The stream has had an event. */
    public static final Expected EXISTS = new Expected("exists", Long.MAX_VALUE);

    private final String word;
    private final long lastAccepted;

    private Expected(String word, long lastAccepted) {
        this.word = word;
        this.lastAccepted = lastAccepted;
    }

    /** Expects the stream's last event to have a version. */
    public static Expected version(long version) {
        if (version < 0) {
            throw SierraException.invalid("the expected version is " + version
                    + ": use Expected.EMPTY for a new stream");
        }
        return new Expected(Long.toString(version), version);
    }

    /** Expects a result of {@link SierraDB#version(String)}: a version, or an empty stream. */
    public static Expected version(OptionalLong version) {
        return version.isPresent() ? version(version.getAsLong()) : EMPTY;
    }

    /** Returns whether only one state of a stream meets this expectation. */
    boolean isExact() {
        return !equals(ANY) && !equals(EXISTS);
    }

    /** Returns whether this can't be an expectation that a stream at some version has yet to meet. */
    boolean isBelow(long version) {
        return lastAccepted < version;
    }

    @Override
    public boolean equals(Object other) {
        return other instanceof Expected e && word.equals(e.word);
    }

    @Override
    public int hashCode() {
        return word.hashCode();
    }

    @Override
    public String toString() {
        return word;
    }
}
