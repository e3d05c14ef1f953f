package sierradb.client;

import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Function;

/** The job or the request that {@link Once} handles, and the steps that its calls have taken. */
final class Cause {
    /** A call that has failed. Its step is null if that was taken, so that no success makes up for the failure. */
    private record Failure(String step, Thread thread) {
    }

    private final UUID id;
    private final UUID idempotencyKey;
    private final byte[] metadata;
    private final String group;
    private final String key;
    private final Map<String, CompletableFuture<Handled>> steps = new ConcurrentHashMap<>();
    private final Set<Failure> failures = ConcurrentHashMap.newKeySet();
    private volatile boolean ended;
    private boolean hasIdOfJob; // a request whose id is that of the running job

    /** The run, the group and the partition key are those of a job, and empty for a request. */
    Cause(UUID id, byte[] metadata, String run, String group, String key) {
        this.id = id;
        idempotencyKey = run.isEmpty() ? id : NewEvent.deriveId(id, "run " + run);
        this.metadata = metadata;
        this.group = group;
        this.key = key;
    }

    static Cause ofRequest(UUID id) {
        Cause cause = new Cause(id, new byte[0], "", "", "");
        cause.hasIdOfJob = Handling.isHandling(id);
        return cause;
    }

    boolean isJob() {
        return !group.isEmpty();
    }

    UUID idempotencyKey() {
        return idempotencyKey;
    }

    Lineage lineage() {
        return Lineage.of(id, metadata);
    }

    /** Returns the id of the event with an index in the transaction of a step. */
    UUID idOf(String step, int index) {
        return NewEvent.deriveId(idempotencyKey, group + " " + key + " " + step + " " + index);
    }

    /**
     * A second transaction of a step would be taken for a repeat of the first, or the first for a repeat of the second.
     * So only an error that proves that nothing was stored frees the step, and none does once the call has run its
     * argument, as a decision does before it looks for its earlier effect.
     */
    Handled inStep(String step, Strictness strictness, Function<Runnable, Handled> call) {
        CompletableFuture<Handled> result = new CompletableFuture<>();
        if (steps.putIfAbsent(step, result) != null) {
            failures.add(new Failure(null, Thread.currentThread()));
            throw SierraException.invalid("the step \"" + step + "\" of this cause is taken by an earlier call, even "
                    + "if that has failed: give each transaction, also a fallback, a step of its own that is the same "
                    + "in each try, as in once.step(\"invoice\"). To repeat a call, let the job fail, or call "
                    + "db.once(request) again");
        }
        AtomicBoolean kept = new AtomicBoolean();
        try {
            if (hasIdOfJob) {
                Mistakes.refuse("once has got the id of a job, so the ids of two groups can collide and the lineage is "
                        + "lost; pass the job itself", strictness);
            }
            if (ended) {
                Mistakes.refuse("once is used after its handler has returned, so a failure is not retried; let the "
                        + "handler wait for the other thread", strictness);
            }
            Handled handled = call.apply(() -> kept.set(true));
            failures.removeIf(failure -> step.equals(failure.step()));
            result.complete(handled);
            return handled;
        } catch (Exception | Error e) {
            if (strictness != Strictness.LENIENT) {
                failures.add(new Failure(step, Thread.currentThread()));
            }
            if (!kept.get() && provesNothingStored(e)) {
                steps.remove(step);
            }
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
        if (failures.stream().anyMatch(failure -> !failure.thread().equals(Thread.currentThread()))) {
            Mistakes.refuse("a call of once has failed in another thread, but the handler has returned; let the "
                    + "handler wait for the result of that call, and throw its error. If that is meant, make the call "
                    + "lenient");
        }
    }

    private static boolean provesNothingStored(Throwable e) {
        return e instanceof SierraException failure && !failure.is(SierraException.UNKNOWN)
                && !failure.is(SierraException.PROTOCOL);
    }
}
