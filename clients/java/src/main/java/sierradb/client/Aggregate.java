package sierradb.client;

import com.google.errorprone.annotations.CheckReturnValue;
import java.lang.reflect.Modifier;
import java.util.Objects;
import java.util.OptionalLong;
import java.util.function.BiFunction;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.stream.Stream;

/**
 * Says how the events of a stream become a state, for {@link SierraDB#load(String, Aggregate)} and
 * {@link SierraDB#decideStream(String, Aggregate, Function)}. It keeps nothing between calls, so one serves all streams
 * and threads.
 *
 * @param <S> the type of the state, which may be null
 */
@CheckReturnValue
public final class Aggregate<S> {
    private final Initial<S> initial;
    private final BiFunction<S, Event, S> evolve;
    private final Snapshotting<S> snapshotting; // null without snapshots
    private final boolean allowsDeleted;
    private final boolean trustsSnapshots;
    private final long version; // of at, or else History.END

    /** Makes initial states. No load gets the sample, so it changes only if the function returns shared objects. */
    private record Initial<S>(Supplier<S> function, S sample, int sampleHash) {
        static <S> Initial<S> of(Supplier<S> function) {
            S sample = Objects.requireNonNull(function, "initial").get();
            return new Initial<>(function, sample, Objects.hashCode(sample));
        }
    }

    /**
     * Defines an aggregate without snapshots, which refuses a history with deleted events.
     *
     * @param initial returns a new state without events
     * @param evolve returns the state after one more event, and may change the state that it gets. An {@link Evolver}
     *     is such a function.
     */
    public Aggregate(Supplier<S> initial, BiFunction<S, Event, S> evolve) {
        this(Initial.of(initial), Objects.requireNonNull(evolve, "evolve"), null, false, false, History.END);
    }

    private Aggregate(Initial<S> initial, BiFunction<S, Event, S> evolve, Snapshotting<S> snapshotting,
            boolean allowsDeleted, boolean trustsSnapshots, long version) {
        this.initial = initial;
        this.evolve = evolve;
        this.snapshotting = snapshotting;
        this.allowsDeleted = allowsDeleted;
        this.trustsSnapshots = trustsSnapshots;
        this.version = version;
    }

    /**
     * Works like {@link #snapshots(String, int, Function, Function)} with a codec. A snapshot is ignored if the codec
     * refuses it, or would add or drop a field, as when instances with two forms of the state run side by side.
     */
    public Aggregate<S> snapshots(String revision, int every, Codec<S> codec) {
        return snapshots(revision, every, codec::encode, json -> {
            S state = codec.decode(json);
            if (!Json.haveSameFields(json, codec.encode(state))) {
                throw new IllegalArgumentException("the snapshot has other fields than the state: change the revision");
            }
            return state;
        });
    }

    /**
     * Lets loads begin at a snapshot. The initial state passes through JSON, too, so that a state which can't be stored
     * fails in the first test. A state that holds one mutable object twice gets no snapshot. If a state changes in
     * a way that its {@code equals} ignores, loads use its snapshot only if earlier events are deleted, or with
     * {@link #trustSnapshots}.
     *
     * @param revision only snapshots with this text are used. Give it a name and a number, as in {@code balance-1}, and
     *     raise the number whenever the state or the way to it changes.
     * @param every a decision that has read so many events since the last snapshot writes a new one
     * @param toJson returns a state as JSON
     * @param fromJson returns a new state from that JSON
     * @throws IllegalArgumentException if the initial state does not come back from JSON as it is, or if it has no
     *     {@code equals} that compares values
     */
    public Aggregate<S> snapshots(String revision, int every, Function<S, String> toJson,
            Function<String, S> fromJson) {
        Snapshotting<S> settings = new Snapshotting<>(revision, every, toJson, fromJson, "");
        S first = initial.function().get();
        String json = toJson.apply(first);
        S copy = settings.copyOf(first, json);
        String inexact = settings.inexactPart(first, copy);
        // A constant needs the copy, or all loads would share it.
        boolean keepsInitial = first != initial.sample() && (SharedParts.areSplit(first, copy) || !inexact.isEmpty());
        return new Aggregate<>(keepsInitial ? initial : Initial.of(() -> fromJson.apply(json)), evolve,
                new Snapshotting<>(revision, every, toJson, fromJson, inexact), allowsDeleted, trustsSnapshots,
                version);
    }

    /**
     * Lets loads use a snapshot that is marked as inexact, and ends that warning. Call it only if the part of the state
     * that the warning names affects no result, such as the order of a set that nothing iterates. Otherwise loads are
     * wrong. A snapshot that lacks a field or does not fit is treated as without this call.
     */
    public Aggregate<S> trustSnapshots() {
        return new Aggregate<>(initial, evolve, snapshotting, allowsDeleted, true, version);
    }

    /** Passes over trimmed and erased events, in place of throwing {@link IncompleteHistoryException}. */
    public Aggregate<S> allowDeleted() {
        return new Aggregate<>(initial, evolve, snapshotting, true, trustsSnapshots, version);
    }

    /**
     * Returns the aggregate at one version, for a history or an ETag. {@code load} then returns the state at that
     * version, or fails with {@code NOTFOUND} if the stream has not reached it. {@code decideStream} throws a
     * {@link WrongVersionException} unless the stream is at that version.
     */
    public Aggregate<S> at(long streamVersion) {
        if (streamVersion < 0 || streamVersion == History.END) {
            throw new IllegalArgumentException("at takes the version of an event, got " + streamVersion);
        }
        return new Aggregate<>(initial, evolve, snapshotting, allowsDeleted, trustsSnapshots, streamVersion);
    }

    Loaded<S> load(Pool pool, StreamId stream) {
        Loaded<S> loaded = read(pool, stream, version, false);
        if (!isAt(loaded.version())) {
            throw new SierraException(SierraException.NOTFOUND,
                    "the stream \"" + stream.id() + "\" has no version " + version);
        }
        return loaded;
    }

    /** Reads to the end, because a decision must see whether the stream has moved on. */
    Loaded<S> loadToDecide(Pool pool, StreamId stream) {
        Loaded<S> loaded = read(pool, stream, History.END, true);
        if (!isAt(loaded.version())) {
            String found = loaded.version().isEmpty() ? "the stream is empty"
                    : "the current stream version is " + loaded.version().getAsLong();
            throw new WrongVersionException(found + " but expected " + version);
        }
        return loaded;
    }

    private boolean isAt(OptionalLong found) {
        return version == History.END || found.equals(OptionalLong.of(version));
    }

    /** Reads a stream from its last snapshot on. Only a decision saves a new one, before it can change the state. */
    private Loaded<S> read(Pool pool, StreamId stream, long until, boolean saves) {
        Snapshots<S> snapshots = null;
        if (snapshotting != null) {
            Snapshotting<S> settings = allowsDeleted ? snapshotting.allowingDeleted() : snapshotting;
            pool.mistakes().checkRevision(stream, settings.revision(), Evolver.codeOf(evolve));
            snapshots = new Snapshots<>(pool, stream, settings, Evolver.ignoredBy(evolve), trustsSnapshots);
        }
        Snapshots.Snapshot<S> snapshot = snapshots == null ? null
                : snapshots.read().filter(found -> found.last().version() <= until)
                        .map(found -> found.isExact() ? found : replayed(pool, stream, found)).orElse(null);
        Fold fold = new Fold();
        History history = new History(pool, stream, until, fold::add, this::noteDeleted);
        fold.state = snapshot == null ? null : snapshot.state();
        if (snapshot == null || !history.visitAfter(snapshot.last())) {
            fold.state = initial.function().get();
            history.visitAll();
            checkUnshared(fold, pool.mistakes());
        }
        // No load would take a snapshot whose last event is erased.
        if (saves && snapshots != null && fold.count >= snapshotting.every() && !fold.last.isErased()) {
            snapshots.write(fold.state, fold.last);
        }
        return new Loaded<>(fold.state, history.version());
    }

    /** Replaces a snapshot by the state that its events give, unless some of those are deleted. */
    private Snapshots.Snapshot<S> replayed(Pool pool, StreamId stream, Snapshots.Snapshot<S> stored) {
        Fold whole = new Fold();
        whole.state = initial.function().get();
        try {
            new History(pool, stream, stored.last().version(), whole::add, what -> {
                throw new IncompleteHistoryException(what, "use the snapshot");
            }).visitAll();
        } catch (IncompleteHistoryException deleted) {
            return stored;
        }
        checkUnshared(whole, pool.mistakes());
        return whole.last == null ? stored : new Snapshots.Snapshot<>(whole.state, History.Anchor.of(whole.last), true);
    }

    private void noteDeleted(String what) {
        if (!allowsDeleted) {
            throw new IncompleteHistoryException(what, "use aggregate.allowDeleted()");
        }
    }

    /** A class without a hashCode of its own does not show a change, so a shared object of it only gets a warning. */
    private void checkUnshared(Fold fold, Mistakes mistakes) {
        String remedy = "let initial make a new one, with all its parts";
        S sample = initial.sample();
        if (Objects.hashCode(sample) != initial.sampleHash()) {
            throw new IllegalStateException("a state that initial returns each time has changed: " + remedy);
        }
        if (fold.count > 0 && fold.state == sample && sample != null && isMutable(sample.getClass())) {
            mistakes.warn("all loads of an aggregate share one state that can change; " + remedy);
        }
    }

    /** Classes of the JDK, such as String, have fields that only hold computed values. */
    private static boolean isMutable(Class<?> type) {
        return type.getClassLoader() != null && Stream.of(type.getDeclaredFields())
                .anyMatch(field -> (field.getModifiers() & (Modifier.FINAL | Modifier.STATIC)) == 0);
    }

    /** The state during a load, and the number and the last of the events that were read for it. */
    private final class Fold {
        private S state;
        private long count;
        private Event last;

        void add(Event e) {
            count++;
            last = e;
            try {
                state = e.isErased() ? state : evolve.apply(state, e);
            } catch (RuntimeException error) {
                if (e.name().equals(Event.FORGOTTEN) && !(evolve instanceof Evolver)) {
                    error.addSuppressed(new IllegalStateException(
                            "evolve has got the notice Forgotten, which has no data: return a state for that name"));
                }
                throw error;
            }
        }
    }
}
