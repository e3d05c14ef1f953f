package sierradb.client;

import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;

/** The checkpoints that the runners of one {@link ReadModel} commit, for the calls that wait in the same process. */
final class Commits {
    private long count;
    private Position last;

    synchronized long count() {
        return count;
    }

    synchronized void note(Position checkpoint) {
        count++;
        last = checkpoint;
        notifyAll();
    }

    /**
     * Waits until a runner has committed a checkpoint that is far enough, and returns false if the time is up first.
     * One from before a {@link #count} proves nothing, because the model may have been reset since.
     */
    synchronized boolean await(long countBefore, Predicate<Position> isFarEnough, Deadline deadline)
            throws InterruptedException {
        while (count == countBefore || !isFarEnough.test(last)) {
            if (deadline.passed()) {
                return false;
            }
            TimeUnit.NANOSECONDS.timedWait(this, deadline.nanosLeft());
        }
        return true;
    }
}
