package sierradb.client;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.atomic.AtomicBoolean;

/** One try of a command in a {@link Pipeline}, whose threads pass the outcome to the caller. */
final class Attempt {
    private final Command command;
    private final boolean asksForTick;
    private final int timeoutMillis;
    private final CompletableFuture<Object> outcome = new CompletableFuture<>(); // a Reply, or what is to be thrown
    private final AtomicBoolean claimed = new AtomicBoolean(); // by the writer, or by a caller that gives up before
    private volatile Connection connection;
    private volatile Connection.Request request;
    private boolean isAbandoned;

    Attempt(Command command, boolean asksForTick, int timeoutMillis) {
        this.command = command;
        this.asksForTick = asksForTick;
        this.timeoutMillis = timeoutMillis;
    }

    Command command() {
        return command;
    }

    boolean asksForTick() {
        return asksForTick;
    }

    int timeoutMillis() {
        return timeoutMillis;
    }

    /** Returns whether the command is still to be sent. Only the first call returns true. */
    boolean claim() {
        return claimed.compareAndSet(false, true);
    }

    void noteSending(Connection on, Connection.Request prepared) {
        connection = on;
        request = prepared;
    }

    /** Returns the connection that has got the command, or null. */
    Connection connection() {
        return connection;
    }

    /** Returns what was written, or null. */
    Connection.Request request() {
        return request;
    }

    /** Tells the caller, after {@link #await}, whether the node may have got the command, or may still get it. */
    boolean mayBeSent() {
        return request != null || isAbandoned;
    }

    void complete(Reply reply) {
        outcome.complete(reply);
    }

    /** The error must be this attempt's own, because it gets the stack trace of the caller. */
    void fail(Throwable error) {
        outcome.complete(error);
    }

    /** Waits for the reply. An interrupt ends only this call: the pipeline still reads its reply, and drops it. */
    Reply await() {
        Object result;
        try {
            result = outcome.get();
        } catch (InterruptedException e) {
            isAbandoned = !claim();
            throw SierraException.interrupted(e);
        } catch (ExecutionException e) {
            throw new IllegalStateException("an error is passed as a value", e);
        }
        if (result instanceof Error e) {
            throw e;
        }
        if (result instanceof RuntimeException e) {
            e.fillInStackTrace();
            throw e;
        }
        return (Reply) result;
    }
}
