package sierradb.client;

import java.lang.System.Logger.Level;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.Condition;
import java.util.concurrent.locks.ReentrantLock;

/**
 * Feeds a read model: a thread that passes each {@link Page} to a handler, first the existing events and then the new
 * ones. It outlasts any outage. It stops if the handler throws or a node reports a permanent error, so that no event is
 * skipped; the error is logged, and completes {@link #done()}. With {@link FollowerOptions#tries(int)}, it first
 * retries the page.
 */
public final class Follower implements AutoCloseable {
    private final Pages pages;
    private final FollowerOptions options;
    private final Handler<Page> handler;
    private final CountDownLatch stopping = new CountDownLatch(1);
    private final Loop loop;
    private final ReentrantLock lock = new ReentrantLock();
    private final Condition changed = lock.newCondition();
    // Calls of await are numbered. A read that begins after such a call and catches up has all that it waits for.
    private final AtomicLong calls = new AtomicLong();
    private long callsServed;
    private volatile Position position;
    private boolean stopped;
    private Throwable failure;

    Follower(Pages pages, FollowerOptions options, Handler<Page> handler) {
        this.pages = pages;
        this.options = options;
        this.handler = handler;
        position = pages.position();
        loop = new Loop("sierradb-follower", pages.errorLog(), this::run, () -> {
            stopping.countDown();
            pages.abort();
        });
        loop.done().whenComplete((nothing, error) -> update(() -> {
            stopped = true;
            failure = error == null ? null : error.getCause();
        }));
    }

    /** Returns the position after the last page that the handler has finished. */
    public Position position() {
        return position;
    }

    /**
     * Waits until the handler has finished all selected events up to a position, such as that of a {@link Commit}.
     * {@link Position#LATEST} waits for all events that exist now. For a position that no selected event has, the
     * wait can take half a second longer.
     *
     * @return false if the time ran out
     * @throws SierraException {@code CLOSED} if the follower has stopped before that position, with any error as cause
     */
    public boolean await(Position wanted, Duration timeout) throws InterruptedException {
        Deadline deadline = Deadline.after(timeout);
        lock.lock();
        try {
            long call = calls.incrementAndGet();
            while (!hasReached(wanted) && callsServed < call) {
                if (stopped) {
                    throw new SierraException(SierraException.CLOSED, "the follower has stopped", failure);
                }
                if (deadline.passed()) {
                    return false;
                }
                changed.awaitNanos(deadline.nanosLeft());
            }
            return true;
        } finally {
            lock.unlock();
        }
    }

    /**
     * Returns a future that completes when the follower has stopped, exceptionally if an error has stopped it. With
     * {@link Selection#untilEnd()}, it is an error if the client is closed before the end.
     */
    public CompletableFuture<Void> done() {
        return loop.done();
    }

    /**
     * Stops the follower, and waits until the handler has finished its page. A handler's call does not wait. A page
     * that has failed is not retried any more, and its error completes {@link #done()}.
     */
    @Override
    public void close() {
        stopping.countDown();
        pages.close();
        loop.awaitEnd();
    }

    /** Across a split of the buckets, only a read that catches up can tell. */
    private boolean hasReached(Position wanted) {
        if (!wanted.isExact() || !position.isExact()) {
            return false;
        }
        Places have = Places.of(position.toString());
        Places want = Places.of(wanted.toString());
        return !have.isAcrossSplitFrom(want) && have.reached(want);
    }

    Loop loop() {
        return loop;
    }

    private Void run() throws Exception {
        try (pages) {
            while (true) {
                long call = calls.get();
                Page page = pages.read(call == callsServed);
                if (page == null) {
                    return null;
                }
                if (pages.isNews(page)) {
                    handle(page);
                }
                update(() -> {
                    position = page.position();
                    callsServed = page.caughtUp() ? call : callsServed;
                });
            }
        }
    }

    private void handle(Page page) throws Exception {
        for (int tries = 1;; tries++) {
            try {
                handler.handle(page);
                return;
            } catch (Exception e) {
                if (tries == options.tries()) {
                    throw e;
                }
                long delay = options.delayMillis(tries);
                pages.errorLog().log(tries == 1 ? Level.WARNING : Level.DEBUG,
                        "a follower's handler has failed in try " + tries + ", and runs again in " + delay + " ms", e);
                if (stopping.await(delay, TimeUnit.MILLISECONDS)) {
                    throw e;
                }
            }
        }
    }

    private void update(Runnable change) {
        lock.lock();
        try {
            change.run();
            changed.signalAll();
        } finally {
            lock.unlock();
        }
    }
}
