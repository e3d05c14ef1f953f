package sierradb.client;

import java.lang.System.Logger.Level;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;

/** The thread of a follower or a worker. It keeps the JVM running until it is stopped. */
final class Loop extends Thread {
    private final ErrorLog log;
    private final Callable<?> body;
    private final Runnable stopper;
    private final CompletableFuture<Void> done = new CompletableFuture<>();

    Loop(String name, ErrorLog log, Callable<?> body, Runnable stopper) {
        super(name);
        this.log = log;
        this.body = body;
        this.stopper = stopper;
        setDaemon(false);
    }

    @Override
    public void run() {
        try {
            body.call();
            done.complete(null);
        } catch (Exception | Error e) {
            log.log(Level.ERROR, getName() + " has stopped", e);
            done.completeExceptionally(e);
        }
    }

    CompletableFuture<Void> done() {
        return done.copy();
    }

    void requestStop() {
        stopper.run();
    }

    /** Waits for the end. A handler does not wait, since it could wait for itself or for one that waits for it. */
    void awaitEnd() {
        if (!(Thread.currentThread() instanceof Loop)) {
            try {
                join();
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
            }
        }
    }
}
