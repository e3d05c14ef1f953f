package sierradb.client;

import java.util.List;
import java.util.Objects;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.BiConsumer;
import java.util.function.BiFunction;
import java.util.function.Consumer;
import java.util.function.LongFunction;
import java.util.function.Supplier;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Holds the state that the events of one query lead to, so that {@link SierraDB#decideCached} reads only new events.
 * The cache starts again if its last event is no longer stored, as after a restore, or if it is used with another key
 * or query. It does not notice that earlier events were deleted. Once it has passed over a trimmed event, it also
 * starts again in each call that does not allow that. Threads that use one cache take turns.
 *
 * <p>Because decisions take turns, a deciding function must not use its own cache in a further call.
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

    /** Digests of a key and a query: for a state that has all events, and for one that has passed over a trim. */
    record Scopes(String whole, String trimmed) {
    }

    /** Names the last event in a state, and one of its {@link Scopes}. */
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
     *
     * <p>If you store the state as JSON, it must come back unchanged, which the client does not check for a cache.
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

    /**
     * Replaces the content of the cache by a snapshot. An empty checkpoint empties the cache.
     *
     * <p>Discard the stored snapshots of a cache when you change how its state evolves, because the client does not
     * notice that.
     */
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
    Decisions.Basis<S> update(Scopes scopes, boolean allowsDeleted, LongFunction<Scan> scanFrom) {
        if (last != null && (last.scope.equals(scopes.whole) || allowsDeleted && last.scope.equals(scopes.trimmed))) {
            Scan scan = scanFrom.apply(last.sequence);
            List<Event> page = scan.read();
            if (!page.isEmpty() && Checkpoint.of(page.get(0), last.scope).equals(last)) {
                return foldAll(page.subList(1, page.size()), scan, new Scopes(last.scope, scopes.trimmed));
            }
        }
        last = null;
        state = initial.get();
        return foldAll(List.of(), scanFrom.apply(0), scopes);
    }

    /** Takes the events that a scan has already read, and the scopes for before and after its first trim. */
    private Decisions.Basis<S> foldAll(List<Event> read, Scan scan, Scopes scopes) {
        Consumer<Event> add = e -> fold(e, scan.hasPassedTrim() ? scopes.trimmed : scopes.whole);
        read.forEach(add);
        scan.stream().forEachOrdered(add);
        return new Decisions.Basis<>(state, last == null ? -1 : last.sequence, scan.next());
    }

    private void fold(Event e, String scope) {
        last = null; // if evolve fails, it may have changed a part of the state
        state = evolve.apply(state, e);
        last = Checkpoint.of(e, scope);
    }
}
