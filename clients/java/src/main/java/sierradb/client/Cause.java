package sierradb.client;

import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Supplier;

/** The job or the request that {@link Once} handles, and the steps that its calls have taken. */
final class Cause {
    private final UUID id;
    private final byte[] metadata;
    private final String group;
    private final String key;
    private final Map<String, CompletableFuture<Handled>> steps = new ConcurrentHashMap<>();
    private volatile boolean ended;

    /** The group and the partition key are those of a job, and empty for a request. */
    Cause(UUID id, byte[] metadata, String group, String key) {
        this.id = id;
        this.metadata = metadata;
        this.group = group;
        this.key = key;
    }

    static Cause ofRequest(UUID id, Mistakes mistakes) {
        if (Handling.isHandling(id)) {
            mistakes.warn("once has got the id of a job, so the ids of two groups can collide and the lineage is lost; "
                    + "pass the job itself");
        }
        return new Cause(id, new byte[0], "", "");
    }

    boolean isJob() {
        return !group.isEmpty();
    }

    Lineage lineage() {
        return Lineage.of(id, metadata);
    }

    /** Returns the id of the event with an index in the transaction of a step. */
    UUID idOf(String step, int index) {
        return NewEvent.deriveId(id, group + " " + key + " " + step + " " + index);
    }

    /** A second transaction of a step would be taken for a repeat, and be lost. A call that fails frees its step. */
    Handled inStep(String step, Mistakes mistakes, Supplier<Handled> call) {
        CompletableFuture<Handled> result = new CompletableFuture<>();
        if (steps.putIfAbsent(step, result) != null) {
            throw SierraException.invalid("the step \"" + step + "\" of this cause already has a transaction: give "
                    + "each transaction a step of its own that is the same in each try, as in "
                    + "db.once(job).step(\"invoice\")");
        }
        try {
            if (ended) {
                mistakes.warn("once is used after its handler has returned, so a failure is not retried; let the "
                        + "handler wait for the other thread");
            }
            result.complete(call.get());
            return result.join();
        } catch (Exception | Error e) {
            steps.remove(step);
            result.completeExceptionally(e);
            throw e;
        }
    }

    /** Notes that the handler has returned. It waits for the calls of other threads, and throws if one fails. */
    void end(Mistakes mistakes) {
        List<CompletableFuture<Handled>> running = steps.values().stream().filter(call -> !call.isDone()).toList();
        ended = true;
        if (!running.isEmpty()) {
            mistakes.warn("a handler has returned before its call of once has ended, so the worker waits for that "
                    + "call; let the handler wait for the other thread");
        }
        running.forEach(CompletableFuture::join);
    }
}
