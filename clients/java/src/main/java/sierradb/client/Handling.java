package sierradb.client;

import java.util.UUID;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutionException;

/** One call of a worker's handler: its span, and the checks of how it has ended. */
final class Handling {
    private static final ThreadLocal<Handling> CURRENT = new ThreadLocal<>();

    private final Pool pool;
    private final Job job;
    private final Handler<Job> handler;
    private boolean createdOutcome;
    private boolean done;

    Handling(Pool pool, Job job, Handler<Job> handler) {
        this.pool = pool;
        this.job = job;
        this.handler = handler;
    }

    /** Returns whether the current thread handles the job with an event id or an idempotency key. */
    static boolean isHandling(UUID id) {
        Handling current = CURRENT.get();
        return current != null && (current.job.event().id().equals(id) || current.job.idempotencyKey().equals(id));
    }

    /** Notes a new LaterException or ParkException. A lambda that lacks the word throw compiles, and drops it. */
    static void noteOutcome() {
        Handling current = CURRENT.get();
        if (current != null) {
            current.createdOutcome = true;
        }
    }

    /** Throws unless the event is done. */
    void run(String group) throws Exception {
        if (pool.tracing().isEmpty()) {
            callHandler();
            return;
        }
        try {
            pool.tracing().get().wrap(group, job, job.cause().lineage().trace(), same -> callHandlerInSpan());
        } catch (RedactedException redacted) {
            throw redacted.<RuntimeException>rethrowOriginal();
        }
        if (!done) {
            throw SierraException.invalid("Tracing.wrap must call the handler, and pass on its exception");
        }
    }

    private void callHandlerInSpan() throws Exception {
        try {
            callHandler();
        } catch (Exception | Error e) {
            if (pool.errorLog().redact(e) instanceof RedactedException redacted) {
                throw redacted;
            }
            throw e;
        }
    }

    private void callHandler() throws Exception {
        CURRENT.set(this);
        try {
            handler.handle(job);
            job.cause().end(pool.mistakes());
        } catch (CompletionException | ExecutionException e) {
            boolean isOutcome = e.getCause() instanceof LaterException || e.getCause() instanceof ParkException;
            throw isOutcome ? (RuntimeException) e.getCause() : e;
        } finally {
            CURRENT.remove();
        }
        if (createdOutcome) {
            throw Mistakes.refusal("a handler has created a LaterException or a ParkException and has then returned; "
                    + "throw the exception, and don't catch it");
        }
        done = true;
    }
}
