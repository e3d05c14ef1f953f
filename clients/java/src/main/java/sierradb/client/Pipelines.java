package sierradb.client;

import java.time.Duration;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * Decides whether a call shares a connection. A few concurrent calls are faster each on its own, because they need no
 * other thread there. Reads and appends each have such an object, because a node lets them wait for each other on one
 * connection.
 */
final class Pipelines {
    /** While at most so many calls are under way, each gets a connection of its own. */
    static final int ALONE_MAX = 4;
    /** Replies come in order, so a slow one delays those behind it. Later calls therefore begin another pipeline. */
    static final Duration TAKES_CALLS_FOR = Duration.ofMillis(20);

    private final AtomicInteger calls = new AtomicInteger();
    private volatile Pipeline newest;

    /** How a call goes on. */
    enum Place {
        /** It takes a connection itself. */
        ALONE,
        /** It is the first of a new pipeline. */
        FIRST,
        /** It has joined a pipeline. */
        JOINED
    }

    /** Finds the place of a call, which must {@link #leave} in any case. Only a new pipeline runs onEnd. */
    Place enter(Attempt call, Lender lender, Runnable onEnd) {
        int underWay = calls.incrementAndGet();
        if (joins(call, lender)) {
            return Place.JOINED;
        }
        if (underWay <= ALONE_MAX) {
            return Place.ALONE;
        }
        synchronized (this) {
            if (joins(call, lender)) {
                return Place.JOINED;
            }
            newest = Pipeline.start(call, lender, Deadline.after(TAKES_CALLS_FOR), onEnd);
            return Place.FIRST;
        }
    }

    void leave() {
        calls.decrementAndGet();
    }

    private boolean joins(Attempt call, Lender lender) {
        Pipeline pipeline = newest;
        return pipeline != null && pipeline.offer(call, lender);
    }
}
