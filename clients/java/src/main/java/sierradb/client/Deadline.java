package sierradb.client;

import java.time.Duration;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import java.util.function.Supplier;

/** A moment on the monotonic clock. */
record Deadline(long nanos) {
    // Differences of System.nanoTime are valid only while they fit a long.
    private static final long FURTHEST = Long.MAX_VALUE / 4;

    static Deadline after(Duration time) {
        return new Deadline(System.nanoTime() + Math.max(0, Math.min(TimeUnit.NANOSECONDS.convert(time), FURTHEST)));
    }

    long nanosLeft() {
        return nanos - System.nanoTime();
    }

    Deadline orLater(Deadline other) {
        return other.nanos - nanos > 0 ? other : this;
    }

    boolean passed() {
        return nanosLeft() <= 0;
    }

    /** Calls a function with growing pauses until its result is good or the time is up, and returns its last result. */
    <T> T poll(Supplier<T> function, Predicate<T> good, long longestPauseMillis) throws InterruptedException {
        for (long pause = 1;; pause = Math.min(2 * pause, longestPauseMillis)) {
            T result = function.get();
            if (good.test(result) || passed()) {
                return result;
            }
            TimeUnit.NANOSECONDS.sleep(Math.min(TimeUnit.MILLISECONDS.toNanos(pause), nanosLeft()));
        }
    }
}
