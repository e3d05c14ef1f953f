package sierradb.client;

import java.time.Duration;
import java.time.Instant;

/**
 * Thrown by a worker's handler, it has the event delivered again later, and uses no try. The later events of its stream
 * wait, too. The wait may end early, and ends after 24 days, so a handler that depends on the time checks it and throws
 * again. It serves a few irregular waits: for timeouts, see {@link Group#createDelayed(GroupSettings, Duration)}.
 */
public final class LaterException extends RuntimeException {
    private static final long serialVersionUID = 1;
    // A handler that always names a past time must not spin.
    private static final long DELAY_MIN_MILLIS = 100;
    private static final Duration DELAY_MAX = Duration.ofDays(24); // the limit of EGRELEASE and of a pause

    private final Instant time;
    private final boolean pausesGroup;

    /** Waits for a duration from now. */
    public LaterException(Duration wait) {
        this(Instant.now().plus(wait));
    }

    /** Waits until a time. */
    public LaterException(Instant time) {
        this(time, false);
    }

    private LaterException(Instant time, boolean pausesGroup) {
        super("the handler waits until " + time);
        if (time.isBefore(DueTimes.MIN)) {
            throw new IllegalArgumentException("the time " + time + " seems to be made from seconds or a duration: "
                    + "use Instant.ofEpochSecond, or pass a Duration");
        }
        this.time = time;
        this.pausesGroup = pausesGroup;
        Handling.noteOutcome();
    }

    /**
     * Returns the exception that pauses the whole group for a duration, as during the outage of a provider. All jobs of
     * the worker return to the group without using a try. If the group can't be paused, only this event waits.
     */
    public static LaterException forGroup(Duration wait) {
        return forGroup(Instant.now().plus(wait));
    }

    /** Works like {@link #forGroup(Duration)}, until a time. */
    public static LaterException forGroup(Instant time) {
        return new LaterException(time, true);
    }

    /** Returns whether the whole group waits. */
    public boolean pausesGroup() {
        return pausesGroup;
    }

    /** Returns the time until which the event waits. */
    public Instant time() {
        return time;
    }

    long delayMillis() {
        Duration left = Duration.between(Instant.now(), time);
        return Math.max((left.compareTo(DELAY_MAX) > 0 ? DELAY_MAX : left).toMillis(), DELAY_MIN_MILLIS);
    }
}
