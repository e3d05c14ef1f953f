package sierradb.client;

import java.util.List;
import java.util.Objects;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.BiConsumer;
import java.util.function.BiFunction;
import java.util.function.LongFunction;
import java.util.function.Supplier;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Holds the state that the events of one query lead to, so that {@link SierraDB#decideCached} reads only new events.
 * The cache starts again if its last event is no longer stored, as after a restore, or if it is used with another key
 * or query. It does not notice that earlier events were deleted. Threads that use one cache take turns.
 *
 * @param <S> the type of the state
 */
public final class Cache<S> {
    // The clients of all languages share this form.
    private static final Pattern CHECKPOINT = Pattern.compile("(\\d{1,15}):([-0-9a-f]{36}):([0-9a-f]{16})");

    private final Supplier<S> initial;
    private final BiFunction<S, Event, S> evolve;
    private final ReentrantLock turn = new ReentrantLock();
    private S state; // valid only if there is a last event
    private Checkpoint last;

    /** Names the last event in a state. The scope is a digest of the key and the query. */
    private record Checkpoint(long sequence, String id, String scope) {
        static Checkpoint of(Event e, String scope) {
            return new Checkpoint(e.sequence(), e.id().toString(), scope);
        }
    }

    /**
     * Creates an empty cache.
     *
     * @param initial returns a new state without events
     * @param evolve returns the state after one more event, and may change the state that it gets
     */
    public Cache(Supplier<S> initial, BiFunction<S, Event, S> evolve) {
        this.initial = Objects.requireNonNull(initial, "initial");
        this.evolve = Objects.requireNonNull(evolve, "evolve");
    }

    /**
     * Passes the state and its checkpoint to a function, which stores them as a snapshot for {@link #restore}. The
     * state may change once the function has returned.
     */
    public void save(BiConsumer<S, String> store) {
        turn.lock();
        try {
            if (last == null) {
                store.accept(initial.get(), "");
            } else {
                store.accept(state, last.sequence + ":" + last.id + ":" + last.scope);
            }
        } finally {
            turn.unlock();
        }
    }

    /** Replaces the content of the cache by a snapshot. An empty checkpoint empties the cache. */
    public void restore(S saved, String checkpoint) {
        Matcher parts = CHECKPOINT.matcher(checkpoint);
        if (!checkpoint.isEmpty() && !parts.matches()) {
            throw SierraException.invalid("\"" + checkpoint + "\" is not the checkpoint of a cache");
        }
        turn.lock();
        try {
            state = saved;
            last = checkpoint.isEmpty() ? null
                    : new Checkpoint(Long.parseLong(parts.group(1)), parts.group(2), parts.group(3));
        } finally {
            turn.unlock();
        }
    }

    /** Runs a decision while no other thread uses the cache. */
    <T> T inTurn(Supplier<T> decision) {
        turn.lock();
        try {
            return decision.get();
        } finally {
            turn.unlock();
        }
    }

    /**
     * Adds the new events to the state. The read begins at the last event that the state has, and so shows whether that
     * event is still stored: a restore gives its sequence to another event.
     */
    Decisions.Basis<S> update(String scope, LongFunction<Scan> scanFrom) {
        Scan scan = null;
        List<Event> page = List.of();
        if (last != null && last.scope.equals(scope)) {
            scan = scanFrom.apply(last.sequence);
            page = scan.read();
        }
        if (!page.isEmpty() && Checkpoint.of(page.get(0), scope).equals(last)) {
            page.subList(1, page.size()).forEach(e -> fold(e, scope));
        } else {
            last = null;
            state = initial.get();
            scan = scanFrom.apply(0);
        }
        scan.stream().forEachOrdered(e -> fold(e, scope));
        return new Decisions.Basis<>(state, last == null ? -1 : last.sequence, scan.next());
    }

    private void fold(Event e, String scope) {
        last = null; // if evolve fails, it may have changed a part of the state
        state = evolve.apply(state, e);
        last = Checkpoint.of(e, scope);
    }
}
