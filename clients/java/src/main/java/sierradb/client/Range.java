package sierradb.client;

import com.google.errorprone.annotations.CheckReturnValue;
import java.util.OptionalLong;

/** The part of a stream or partition to read, by version or sequence. */
@CheckReturnValue
public final class Range {
    private static final Range ALL = new Range(OptionalLong.empty(), OptionalLong.empty(), Long.MAX_VALUE, false);

    private final OptionalLong first;
    private final OptionalLong stop;
    private final long limit;
    private final boolean backwards;

    private Range(OptionalLong first, OptionalLong stop, long limit, boolean backwards) {
        this.first = first;
        this.stop = stop;
        this.limit = limit;
        this.backwards = backwards;
    }

    /** Returns the range of all events. */
    public static Range all() {
        return ALL;
    }

    /** Returns the range that begins with a version or sequence. */
    public static Range from(long number) {
        return new Range(OptionalLong.of(notNegative("from", number)), ALL.stop, ALL.limit, false);
    }

    /** Ends the range before a version or sequence, which is the first that the read leaves out. */
    public Range until(long number) {
        return new Range(first, OptionalLong.of(number), limit, backwards);
    }

    /** Ends the range after a number of events. */
    public Range limit(long count) {
        return new Range(first, stop, notNegative("limit", count), backwards);
    }

    /** Reads towards the first event. {@code Range.all().backwards().limit(1)} is the last event. */
    public Range backwards() {
        return new Range(first, stop, limit, true);
    }

    long first() {
        return first.orElse(backwards ? Long.MAX_VALUE : 0);
    }

    long limit() {
        return limit;
    }

    boolean isBackwards() {
        return backwards;
    }

    /** Returns whether the range has the bounds of one that goes in the other direction. */
    boolean isInverted() {
        if (stop.isEmpty()) {
            return false;
        }
        return backwards ? first() < stop.getAsLong() : first.isPresent() && first() > stop.getAsLong();
    }

    /** Returns how many numbers the range has from one on. */
    long remaining(long number) {
        if (backwards) {
            long lowest = Math.max(stop.orElse(-1), -1);
            return number <= lowest ? 0 : Math.min(number, Long.MAX_VALUE - 1) - lowest;
        }
        return Math.max(stop.orElse(Long.MAX_VALUE), number) - number;
    }

    private static long notNegative(String what, long number) {
        if (number < 0) {
            throw SierraException.invalid(what + " is negative: " + number);
        }
        return number;
    }
}
