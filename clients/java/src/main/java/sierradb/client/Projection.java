package sierradb.client;

import com.google.errorprone.annotations.CheckReturnValue;
import java.sql.Connection;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.function.Consumer;

/**
 * Says which events a {@link ReadModel} gets, and what it makes of them. Snapshots are left out, unless a prefix of the
 * query begins with {@code snapshot-}.
 *
 * <p>The filter must leave room for one more item within the server's limits, because the runner adds one for the
 * notice of {@code forget}.
 */
@CheckReturnValue
public final class Projection {
    /** The remedy for a read model that fails on trimmed events. */
    static final String ALLOWING = "call allowDeleted() on the projection of the read model";

    private final Query query;
    private final Step each; // null if there is a handler for batches
    private final Apply<List<Event>> batch;
    private final Projector<?> projector; // null without event types
    private final Object code; // equal for projections whose handlers are written in the same places
    private Step onForgotten;
    private boolean ignoresForgotten;
    private boolean erased;
    private boolean allowsDeleted;
    private Strictness strictness = Strictness.STRICT;
    private Duration idleTimeout = Duration.ofSeconds(10);

    /**
     * A handler of a read model.
     *
     * @param <T> an event, or a list of them
     */
    @FunctionalInterface
    public interface Apply<T> {
        /** Changes the tables. It must not commit, roll back or close the connection. */
        void apply(Connection sql, T item) throws Exception;
    }

    /**
     * Loads the rows that a batch of events may change.
     *
     * @param <R> the rows
     */
    @FunctionalInterface
    public interface Load<R> {
        /** Returns the rows. It must not commit, roll back or close the connection. */
        R load(Connection sql, List<Event> events) throws Exception;
    }

    /**
     * Stores the rows after a batch of events.
     *
     * @param <R> the rows
     */
    @FunctionalInterface
    public interface Save<R> {
        /** Changes the tables. It must not commit, roll back or close the connection. */
        void save(Connection sql, R rows, List<Event> events) throws Exception;
    }

    /** The handler of one event, of whichever kind. */
    private interface Step {
        void apply(SqlQueue sql, Event e) throws Exception;

        static Step of(Apply<Event> handler) {
            Objects.requireNonNull(handler, "handler");
            return (sql, e) -> handler.apply(sql.connection(), e);
        }
    }

    private Projection(Query query, Step each, Apply<List<Event>> batch, Projector<?> projector, Object code) {
        this.query = Objects.requireNonNull(query, "query");
        this.each = each;
        this.batch = batch;
        this.projector = projector;
        this.code = code;
    }

    /**
     * Passes each event to the handler of its type. The read model is {@link ReadModel#STUCK} at a type without a case,
     * unless the projector has {@link Projector#ignoreOthers}.
     *
     * @throws IllegalStateException if the projector has no case for {@link EventType#FORGOTTEN}
     */
    public static Projection of(Projector<Connection> projector) {
        return new Projection(projector.query(), Step.of(projector::apply), null, projector, projector.code());
    }

    /**
     * Works like {@link #of(Projector)} with handlers that queue their statements, so that a batch of events takes few
     * round trips.
     *
     * <p>The repeats of one statement are a batch of JDBC, and PostgreSQL also gets up to 100 statements in one text.
     * Run a statement that changes the schema on {@link SqlQueue#connection}, because a driver may prepare all
     * statements of a queue before it runs the first.
     */
    public static Projection queued(Projector<SqlQueue> projector) {
        return new Projection(projector.query(), projector::apply, null, projector, projector.code());
    }

    /** Passes each event that matches a query to a handler. Add {@link #onForgotten} or {@link #ignoreForgotten}. */
    public static Projection of(Query query, Apply<Event> handler) {
        return new Projection(query, Step.of(handler), null, null, handler.getClass());
    }

    /** Works like {@link #of(Query, Apply)} with a handler that gets many events at once. */
    public static Projection ofBatches(Query query, Apply<List<Event>> handler) {
        return new Projection(query, null, Objects.requireNonNull(handler, "handler"), null, handler.getClass());
    }

    /**
     * Lets a projector change rows in memory, so that a batch takes a few statements. {@code load} returns the rows,
     * which the handler of each type gets, and {@code save} stores them.
     *
     * <p>That pays for a model with one row for each stream if the handlers must read their rows, if a batch changes
     * the same rows many times, or if the driver sends one statement at a time. The example {@code Orders.java} has
     * such a model. When you adapt it:
     *
     * <ul>
     * <li>In {@code save}, name the columns and update the rows, and delete those that a handler has removed. If
     * {@code save} replaced whole rows, an old instance would silently reset a column that the next release adds.
     * <li>Name each new column in {@code load}, in the INSERT and in its SET.
     * <li>Declare a unique column as UNIQUE DEFERRABLE INITIALLY DEFERRED. {@code save} writes its rows in no
     * particular order, so a plain UNIQUE can stop the model when a value moves from one row to another.
     * </ul>
     *
     * @param <R> the rows
     * @throws IllegalStateException if the projector has no case for {@link EventType#FORGOTTEN}
     */
    public static <R> Projection batched(Projector<R> projector, Load<R> load, Save<R> save) {
        Objects.requireNonNull(load, "load");
        Objects.requireNonNull(save, "save");
        Apply<List<Event>> handler = (sql, events) -> {
            R rows = load.load(sql, List.copyOf(events));
            for (Event e : events) {
                projector.apply(rows, e);
            }
            save.save(sql, rows, events);
        };
        return new Projection(projector.query(), null, handler, projector,
                List.of(projector.code(), load.getClass(), save.getClass()));
    }

    /** Has no effect, because a projector is exhaustive unless it has {@link Projector#ignoreOthers}. */
    public Projection exhaustive() {
        return this;
    }

    /** Sets the handler that gets the notice of {@code forget} for each stream with the prefixes of the query. */
    public Projection onForgotten(Apply<Event> handler) {
        return with(p -> p.onForgotten = Step.of(handler));
    }

    /** Says that the tables keep the rows of a forgotten stream. No handler gets the notice of {@code forget}. */
    public Projection ignoreForgotten() {
        return with(p -> p.ignoresForgotten = true);
    }

    /** Passes over trimmed events, in place of stopping with {@link IncompleteHistoryException}. */
    public Projection allowDeleted() {
        return with(p -> p.allowsDeleted = true);
    }

    /** Also passes on the erased events of the streams with the prefixes of the query. */
    public Projection withErased() {
        return with(p -> p.erased = true);
    }

    /** Says that the query, the name and the notices of the read model are intended, although they look wrong. */
    public Projection lenient() {
        return with(p -> p.strictness = Strictness.LENIENT);
    }

    /** Sets how long PostgreSQL lets the transaction be idle, as that of a frozen instance is; 10 s by default. */
    public Projection idleTimeout(Duration time) {
        if (time.compareTo(Duration.ofMillis(1)) < 0 || time.compareTo(Duration.ofDays(1)) > 0) {
            throw new IllegalArgumentException("idleTimeout must be between a millisecond and a day, got " + time);
        }
        return with(p -> p.idleTimeout = time);
    }

    /** Has no effect with false, because no read model creates its table of checkpoints. True is refused. */
    public Projection createTable(boolean creates) {
        if (creates) {
            throw new IllegalArgumentException("a read model does not create its table of checkpoints: remove "
                    + "createTable(true), and let a migration run ReadModel.CHECKPOINT_TABLE_SQL");
        }
        return this;
    }

    private Projection with(Consumer<Projection> change) {
        Projection p = new Projection(query, each, batch, projector, code);
        p.onForgotten = onForgotten;
        p.ignoresForgotten = ignoresForgotten;
        p.erased = erased;
        p.allowsDeleted = allowsDeleted;
        p.strictness = strictness;
        p.idleTimeout = idleTimeout;
        change.accept(p);
        return p;
    }

    Duration idleTimeout() {
        return idleTimeout;
    }

    boolean refusesTrimmed() {
        return !allowsDeleted;
    }

    boolean isExhaustive() {
        return projector != null && !projector.ignoresOthers();
    }

    void check(Mistakes mistakes) {
        query.mistake().ifPresent(text -> Mistakes.refuse(text, strictness));
        query.checkMissing(mistakes, strictness);
        if (projector == null && onForgotten == null && !ignoresForgotten) {
            throw new IllegalStateException("a read model must say what becomes of a forgotten stream: add "
                    + "onForgotten(handler) or ignoreForgotten() to its projection");
        }
    }

    /** Refuses to run under a name that the client has run with other handlers. */
    void checkName(String name, Mistakes mistakes) {
        mistakes.checkModelName(name, List.of(each == null, code), strictness);
    }

    /** A checkpoint is valid with one filter only, so the filter has the notice even before a handler wants it. */
    Query filter() {
        return withNotices(query);
    }

    private Query withNotices(Query selected) {
        if (selected.items().isEmpty()) {
            return selected;
        }
        Query notices = selected.or().names(Event.FORGOTTEN);
        return erased ? notices.names(Event.ERASED) : notices;
    }

    /** Returns the names that a new case may have added to the filter. */
    List<String> typeNames() {
        return projector == null ? List.of() : projector.typeNames();
    }

    /** Returns the filter of the query as it was before some of the {@link #typeNames} were added. */
    Query filterWithout(List<String> added) {
        List<String> earlier = typeNames().stream().filter(name -> !added.contains(name)).toList();
        return withNotices(projector == null ? query : projector.queryFor(earlier));
    }

    /** Returns whether a handler gets an event that has passed the filter. */
    boolean selects(Event e) {
        if (e.name().equals(Event.FORGOTTEN)) {
            // An event of that name with data is no notice, so ignoring notices must not hide it.
            return handlesNotices() || e.payload().length > 0 && query.matches(e.stream(), e.name(), e.tags());
        }
        return (erased || !e.isErased()) && !Snapshots.isUnwanted(e, query)
                && (projector == null || !projector.ignores(e.name()));
    }

    private boolean handlesNotices() {
        return onForgotten != null || projector != null && !projector.ignores(Event.FORGOTTEN);
    }

    /** Calls the handlers. Before each call, {@code progress} gets its event, or the first of its events. */
    void apply(Connection sql, List<Event> read, Consumer<Event> progress) throws Exception {
        List<Event> events = read.stream().filter(this::selects).map(Projection::forHandler).toList();
        boolean takesForNotice = onForgotten != null || projector != null; // also a case that ignores it
        for (Event e : events) {
            if (e.name().equals(Event.FORGOTTEN) && e.payload().length > 0 && takesForNotice) {
                progress.accept(e);
                Mistakes.refuse("an event named Forgotten has data, but would count as the notice of forget; give your "
                        + "own events another name. If that is meant, call lenient()", strictness);
            }
        }
        SqlQueue queue = new SqlQueue(sql, idleTimeout);
        try {
            callHandlers(queue, events, progress);
            queue.send();
        } finally {
            queue.end();
        }
    }

    private void callHandlers(SqlQueue sql, List<Event> events, Consumer<Event> progress) throws Exception {
        int next = 0;
        while (next < events.size()) {
            int first = next++;
            Event e = events.get(first);
            progress.accept(e);

            if (handlerOf(e) != null) {
                handlerOf(e).apply(sql, e);
                sql.endHandler();
                continue;
            }
            while (next < events.size() && handlerOf(events.get(next)) == null) {
                next++;
            }
            batch.apply(sql.connection(), new ArrayList<>(events.subList(first, next)));
        }
    }

    /** Returns a copy whose arrays a handler may change, since a retry needs the event as it is stored. */
    private static Event forHandler(Event e) {
        return new Event(e.id(), e.stream(), e.name(), e.version(), e.time(), e.payload().clone(), e.metadata().clone(),
                List.copyOf(e.tags()), e.partitionKey(), e.partition(), e.sequence(), e.transaction(), e.position(),
                e.due(), e.commitTime());
    }

    private Step handlerOf(Event e) {
        return onForgotten != null && e.name().equals(Event.FORGOTTEN) ? onForgotten : each;
    }
}
