package sierradb.client;

import java.util.concurrent.BlockingQueue;
import java.util.concurrent.Executor;
import java.util.concurrent.Executors;
import java.util.concurrent.LinkedBlockingQueue;

/**
 * Concurrent calls that share a borrowed connection. One thread writes their commands, and another reads the replies.
 * No caller touches the socket, because the interrupt of a virtual thread would close it.
 * The connection goes back when all calls have their outcomes.
 */
final class Pipeline {
    private static final int CALLS_MAX = 256;
    private static final Executor THREADS = Executors.newCachedThreadPool(task -> {
        Thread thread = new Thread(task, "sierradb-pipeline");
        thread.setDaemon(true);
        return thread;
    });
    private static final Attempt END = new Attempt(null, false, 0);

    private final Lender lender;
    private final Runnable onEnd;
    private final Deadline takesCallsUntil;
    private final BlockingQueue<Attempt> unwritten = new LinkedBlockingQueue<>();
    private final BlockingQueue<Attempt> unanswered = new LinkedBlockingQueue<>();
    private Connection connection;
    private volatile Throwable failure; // of the connection
    private int taken; // guarded by this, as is finished
    private int finished;

    private Pipeline(Lender lender, Deadline takesCallsUntil, Runnable onEnd) {
        this.lender = lender;
        this.takesCallsUntil = takesCallsUntil;
        this.onEnd = onEnd;
    }

    /** Returns a pipeline with its first call. It runs onEnd after it has given its connection back. */
    static Pipeline start(Attempt first, Lender lender, Deadline takesCallsUntil, Runnable onEnd) {
        Pipeline pipeline = new Pipeline(lender, takesCallsUntil, onEnd);
        pipeline.taken = 1;
        pipeline.unwritten.add(first);
        THREADS.execute(() -> pipeline.run(first.timeoutMillis()));
        return pipeline;
    }

    /** Adds a call, unless it is too late for that, or the call is for another node. */
    boolean offer(Attempt call, Lender wanted) {
        if (failure != null || takesCallsUntil.passed() || !lender.equals(wanted)) {
            return false;
        }
        synchronized (this) {
            if (finished == taken || taken == CALLS_MAX) {
                return false;
            }
            taken++;
        }
        return unwritten.add(call);
    }

    private void run(int timeoutMillis) {
        try {
            connection = lender.take(timeoutMillis);
            THREADS.execute(this::readReplies);
        } catch (RuntimeException | Error e) {
            failure = e;
            do {
                next(unwritten).fail(copyOfFailure());
            } while (!finishOne());
            unwritten.add(END);
        }
        try {
            for (Attempt call = next(unwritten); call != END; call = next(unwritten)) {
                write(call);
            }
            if (connection != null) {
                lender.giveBack(connection);
            }
        } finally {
            onEnd.run();
        }
    }

    private void write(Attempt call) {
        Connection.Request request = null;
        try {
            if (failure == null && call.claim()) {
                request = connection.prepare(call.command(), call.asksForTick());
                call.noteSending(connection, request);
            }
        } catch (RuntimeException | Error refusal) {
            call.fail(refusal);
        }
        unanswered.add(call); // first, because only the reader's timeout ends a write that blocks
        try {
            if (request != null) {
                connection.write(request);
            }
            if (failure == null && unwritten.isEmpty()) {
                connection.flush();
            }
        } catch (RuntimeException | Error e) {
            noteFailure(e);
        }
    }

    private void readReplies() {
        do {
            read(next(unanswered));
        } while (!finishOne());
        unwritten.add(END);
    }

    /** After a failure, the next bytes may belong to an earlier reply, so nothing more is read. */
    private void read(Attempt call) {
        if (failure != null) {
            call.fail(copyOfFailure());
        } else if (call.request() != null) {
            try {
                call.complete(connection.read(call.request(), call.timeoutMillis()));
            } catch (RuntimeException | Error e) {
                if (connection.isClosed()) {
                    noteFailure(e);
                }
                call.fail(e);
            }
        }
    }

    private void noteFailure(Throwable e) {
        if (failure == null) {
            failure = e;
        }
        connection.close();
    }

    /** The refusal of a connection holds for each call. Once there is one, the others have merely lost it. */
    private SierraException copyOfFailure() {
        if (failure instanceof SierraException e && (connection == null || e.is(SierraException.CONNECTION))) {
            return new SierraException(e.code(), e.text(), e.getCause());
        }
        return new SierraException(SierraException.CONNECTION, "the connection has failed in another call", failure);
    }

    /** Returns whether that was the last call. No further one is taken then. */
    private synchronized boolean finishOne() {
        finished++;
        return finished == taken;
    }

    private static Attempt next(BlockingQueue<Attempt> queue) {
        while (true) {
            try {
                return queue.take();
            } catch (InterruptedException e) {
                continue; // callers wait for this thread, which ends by itself once they have their outcomes
            }
        }
    }
}
