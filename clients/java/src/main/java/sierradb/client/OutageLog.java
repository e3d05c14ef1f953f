package sierradb.client;

import java.lang.System.Logger.Level;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicBoolean;

/** What the endless loops of one client log about an outage: one line during it, and one at its end. */
final class OutageLog {
    // For so long a loop waits without a word, unless the patience is shorter.
    private static final Duration QUIET_MAX = Duration.ofSeconds(5);
    // A time without a failure that is longer than a try takes.
    private static final Duration OVER_AFTER = Duration.ofSeconds(20);

    private final AtomicBoolean isLogged = new AtomicBoolean();
    private volatile Deadline over = Deadline.after(Duration.ZERO);

    /** Returns until when a command that begins now may fail without a line. */
    static Deadline quietWith(Duration patience) {
        return Deadline.after(patience.compareTo(QUIET_MAX) < 0 ? patience : QUIET_MAX);
    }

    void noteFailure(Deadline quiet, SierraException error) {
        over = Deadline.after(OVER_AFTER);
        if (quiet.passed() && isLogged.compareAndSet(false, true)) {
            SierraDB.LOG.log(Level.WARNING, "still waiting for a server that answers: " + error.getMessage());
        }
    }

    /** A loop that has not waited may only need other buckets than those that do. */
    void noteReply(boolean hasWaited) {
        if (isLogged.get() && (hasWaited || over.passed()) && isLogged.compareAndSet(true, false)) {
            SierraDB.LOG.log(Level.WARNING, "a server answers again");
        }
    }
}
