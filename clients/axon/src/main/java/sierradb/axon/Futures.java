package sierradb.axon;

import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;

/** Axon expects futures, and the client's calls block. */
final class Futures {
    private Futures() {
    }

    /** Runs a call on this thread, and returns its result or its exception. */
    static <T> CompletableFuture<T> completed(Supplier<T> call) {
        try {
            return CompletableFuture.completedFuture(call.get());
        } catch (RuntimeException e) {
            return CompletableFuture.failedFuture(e);
        }
    }
}
