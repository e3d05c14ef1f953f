package sierradb.client;

import com.google.errorprone.annotations.CheckReturnValue;
import java.time.Instant;
import java.util.Objects;
import java.util.OptionalLong;
import java.util.function.BiFunction;
import java.util.function.Function;
import java.util.function.Supplier;

/**
 * Says how the events of a stream become a state, for {@link SierraDB#load(String, Aggregate)} and
 * {@link SierraDB#decideStream(String, Aggregate, Function, DecisionOption...)}. It keeps nothing between calls, so one
 * serves all streams and threads.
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
    private final Moment moment;

    /** The argument of at. The version is History.END, or the time is null, or both. */
    private record Moment(long version, Instant time) {
        static final Moment NOW = new Moment(History.END, null);
    }

    /** Makes initial states. No load gets the sample, so it changes only if the function returns shared objects. */
    private record Initial<S>(Supplier<S> function, S sample, int sampleHash, long fieldsHash) {
        static <S> Initial<S> of(Supplier<S> function) {
            S sample = Objects.requireNonNull(function, "initial").get();
            return new Initial<>(function, sample, Objects.hashCode(sample), Difference.hashOf(sample));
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
        this(Initial.of(initial), Objects.requireNonNull(evolve, "evolve"), null, false, false, Moment.NOW);
    }

    private Aggregate(Initial<S> initial, BiFunction<S, Event, S> evolve, Snapshotting<S> snapshotting,
            boolean allowsDeleted, boolean trustsSnapshots, Moment moment) {
        this.initial = initial;
        this.evolve = evolve;
        this.snapshotting = snapshotting;
        this.allowsDeleted = allowsDeleted;
        this.trustsSnapshots = trustsSnapshots;
        this.moment = moment;
    }

    /** Works like {@link #snapshots(String, int, Codec)} with the two functions of a codec. */
    public Aggregate<S> snapshots(String revision, int every, Function<S, String> toJson,
            Function<String, S> fromJson) {
        return snapshots(revision, every, Codec.of(toJson::apply, fromJson::apply));
    }

    /**
     * Lets loads begin at a snapshot. The initial state passes through JSON, too, so that a state which can't be stored
     * fails in the first test. A state that holds one mutable object twice gets no snapshot. If a state changes in
     * a way that its {@code equals} ignores, loads use its snapshot only with {@link #trustSnapshots}. A snapshot is
     * passed over if the codec refuses it, or would add or drop a field.
     *
     * <p>To make a state come back exactly, build it from records or give each class an {@code equals}, and declare a
     * field that only caches a value as {@code transient}. Give a sorted or linked collection a field of its own type,
     * such as {@code TreeMap} and not {@code Map}, and let the state's constructor set a comparator.
     *
     * <p>After a correction, loads use a stream's next snapshot. Unless the part was only a cache, also change the
     * revision, because an earlier snapshot may be wrong without a mark. Keep the old revision for trimmed streams,
     * which can't be loaded without their snapshots.
     *
     * <p>Let the aggregate's {@code initial} make a new state at each call. If it returns a constant, each load begins
     * with a copy from JSON, which lacks any comparator, and the client warns.
     *
     * <p>The client can't see a change in the access order of a {@code LinkedHashMap}, or in the order of a collection
     * that a constructor copies from an unordered one. It also misses an object that the state holds twice behind a
     * read-only view, in a class of a module that is closed to reflection, or in a class of the JDK that is no
     * collection. Loads then begin with the changed state.
     *
     * @param revision only snapshots with this text are used. Give it a name and a number, as in {@code balance-1}, and
     *     raise the number whenever the state or the way to it changes.
     * @param every a decision that has read so many events since the last snapshot writes a new one
     * @throws IllegalArgumentException if the initial state does not come back from JSON as it is, or if it has no
     *     {@code equals} that compares values
     */
    public Aggregate<S> snapshots(String revision, int every, Codec<S> codec) {
        Snapshotting<S> settings = new Snapshotting<>(revision, every, codec, "");
        S first = initial.function().get();
        String json = codec.encode(first);
        S copy = settings.copyOf(first, json);
        String inexact = settings.inexactPart(first, copy);
        // A constant needs the copy, or all loads would share it.
        boolean keepsInitial = first != initial.sample() && (SharedParts.areSplit(first, copy) || !inexact.isEmpty());
        return new Aggregate<>(keepsInitial ? initial : Initial.of(() -> codec.decode(json)), evolve,
                new Snapshotting<>(revision, every, codec, inexact), allowsDeleted, trustsSnapshots, moment);
    }

    /**
     * Lets loads use a snapshot that is marked as inexact, and ends that warning. Call it only if the part of the state
     * that the warning names affects no result, such as the order of a set that nothing iterates. Otherwise loads are
     * wrong. If events are deleted, a load also uses a snapshot that lacks a field, which then has the value that the
     * codec gives it. A snapshot that the codec refuses is still passed over.
     *
     * <p>If this call was a mistake, remove it and change the revision, because later snapshots were computed from a
     * wrong state.
     */
    public Aggregate<S> trustSnapshots() {
        return new Aggregate<>(initial, evolve, snapshotting, allowsDeleted, true, moment);
    }

    /** Passes over trimmed and erased events, in place of throwing {@link IncompleteHistoryException}. */
    public Aggregate<S> allowDeleted() {
        return new Aggregate<>(initial, evolve, snapshotting, true, trustsSnapshots, moment);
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
        return at(new Moment(streamVersion, null));
    }

    /**
     * Returns the aggregate as of a time. {@code load} then returns the state after the events whose
     * {@link Event#commitTime()} is not later, and before the first event the initial state without a version. An
     * event's own time never counts, and an import gives its events new commit times. For the last moments, an append
     * that is under way can still change the result. {@code decideStream} refuses this aggregate.
     *
     * <p>If the last of these events may be trimmed, {@code load} throws an {@link IncompleteHistoryException}, even
     * with {@link #allowDeleted}. If an event around that time has no commit time, it fails with {@code UNAVAILABLE}.
     */
    public Aggregate<S> at(Instant time) {
        return at(new Moment(History.END, CommitTimeSearch.checked(time)));
    }

    private Aggregate<S> at(Moment other) {
        return new Aggregate<>(initial, evolve, snapshotting, allowsDeleted, trustsSnapshots, other);
    }

    Loaded<S> load(Pool pool, StreamId stream) {
        if (moment.time() != null) {
            long count = new CommitTimeSearch(pool, stream, moment.time()).countEvents();
            return count == 0 ? new Loaded<>(initial.function().get(), OptionalLong.empty())
                    : at(count - 1).load(pool, stream);
        }
        Loaded<S> loaded = read(pool, stream, moment.version(), false);
        if (!isAt(loaded.version())) {
            throw new SierraException(SierraException.NOTFOUND,
                    "the stream \"" + stream.id() + "\" has no version " + moment.version());
        }
        return loaded;
    }

    /** Reads to the end, because a decision must see whether the stream has moved on. */
    Loaded<S> loadToDecide(Pool pool, StreamId stream) {
        if (moment.time() != null) {
            throw SierraException.invalid("a decision needs the present state: give at a version, or leave it out");
        }
        Loaded<S> loaded = read(pool, stream, History.END, true);
        if (!isAt(loaded.version())) {
            String found = loaded.version().isEmpty() ? "the stream is empty"
                    : "the current stream version is " + loaded.version().getAsLong();
            throw new WrongVersionException(found + " but expected " + moment.version());
        }
        return loaded;
    }

    private boolean isAt(OptionalLong found) {
        return moment.version() == History.END || found.equals(OptionalLong.of(moment.version()));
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
                : snapshots.read().filter(found -> found.last().version() <= until).orElse(null);
        Fold fold = new Fold();
        History history = new History(pool, stream, until, allowsDeleted, fold::add);
        fold.state = snapshot == null ? null : snapshot.state();
        String flaw = snapshot == null ? "" : snapshot.flaw();
        if (!flaw.isEmpty() && trustsSnapshots && !History.isComplete(pool, stream, snapshot.last().version())) {
            flaw = "";
        }
        if (snapshot == null || !flaw.isEmpty() || !history.visitAfter(snapshot.last())) {
            fold.state = initial.function().get();
            fold.unused = snapshot == null ? null : snapshot.last();
            history.visitAllInsteadOf(trustsSnapshots ? "" : flaw);
            checkUnshared(fold);
        }
        // No load would take a snapshot whose last event is erased.
        if (saves && snapshots != null && fold.count >= snapshotting.every() && !fold.last.isErased()) {
            snapshots.write(fold.state, fold.last);
        }
        return new Loaded<>(fold.state, history.version());
    }

    /** A class without a hashCode of its own shows a change only in its fields. */
    private void checkUnshared(Fold fold) {
        S sample = initial.sample();
        if (Objects.hashCode(sample) != initial.sampleHash()
                || fold.last != null && fold.state == sample && Difference.hashOf(sample) != initial.fieldsHash()) {
            throw new IllegalStateException("a state that initial returns each time has changed: let initial make a "
                    + "new one, with all its parts");
        }
    }

    /** The state during a load, and the number and the last of the events that were read for it. */
    private final class Fold {
        private S state;
        private long count;
        private Event last;
        private History.Anchor unused; // the count begins behind an inexact snapshot, or each decision would write one

        void add(Event e) {
            count = unused != null && unused.version() == e.version() && unused.equals(History.Anchor.of(e)) ? 0
                    : count + 1;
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
