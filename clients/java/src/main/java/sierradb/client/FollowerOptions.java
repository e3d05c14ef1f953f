package sierradb.client;

import com.google.errorprone.annotations.CheckReturnValue;
import java.time.Duration;

/** The settings of a {@link Follower}. */
@CheckReturnValue
public final class FollowerOptions {
    private final int tries;
    private final Duration delay;

    private FollowerOptions(int tries, Duration delay) {
        this.tries = tries;
        this.delay = delay;
    }

    /** Returns the default settings, with which a follower stops at the first exception of its handler. */
    public static FollowerOptions defaults() {
        return new FollowerOptions(1, Duration.ofSeconds(1));
    }

    /**
     * Sets how often the handler gets a page for which it throws an exception; 1 by default. Its first error is logged,
     * and the last one stops the follower, as an {@link Error} always does. No page is skipped.
     *
     * <p>A failed try may have had its effect, as when the reply to a commit is lost. So the handler must do nothing if
     * the position that it has stored is that of the page.
     */
    public FollowerOptions tries(int count) {
        if (count < 1) {
            throw new IllegalArgumentException("tries must be at least 1, got " + count);
        }
        return new FollowerOptions(count, delay);
    }

    /** Sets the delay after a page's first failure; 1 second by default. It doubles, up to 64 times as long. */
    public FollowerOptions delay(Duration first) {
        if (first.isNegative()) {
            throw new IllegalArgumentException("delay is negative: " + first);
        }
        return new FollowerOptions(tries, first);
    }

    int tries() {
        return tries;
    }

    long delayMillis(int failures) {
        return WorkerOptions.backoffMillis(delay, failures);
    }
}
