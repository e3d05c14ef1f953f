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
 */
@CheckReturnValue
public final class Projection {
    private static final String SNAPSHOTS = "snapshot-";

    private final Query query;
    private final Apply<Event> each; // null if there is a handler for batches
    private final Apply<List<Event>> batch;
    private final Projector<?> projector; // null without event types
    private Apply<Event> onForgotten;
    private boolean exhaustive;
    private boolean erased;
    private boolean lenient;
    private boolean createsTable = true;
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

    private Projection(Query query, Apply<Event> each, Apply<List<Event>> batch, Projector<?> projector) {
        this.query = Objects.requireNonNull(query, "query");
        this.each = each;
        this.batch = batch;
        this.projector = projector;
    }

    /**
     * Passes each event to the handler of its type.
     *
     * @throws IllegalStateException if the projector has no case for {@link EventType#FORGOTTEN}
     */
    public static Projection of(Projector<Connection> projector) {
        return new Projection(projector.query(), new ByType(projector), null, projector);
    }

    /** Two projections of one projector have equal handlers, so they may run under one name. */
    private record ByType(Projector<Connection> projector) implements Apply<Event> {
        @Override
        public void apply(Connection sql, Event e) throws Exception {
            projector.apply(sql, e);
        }
    }

    /** Passes each event that matches a query to a handler. */
    public static Projection of(Query query, Apply<Event> handler) {
        return new Projection(query, Objects.requireNonNull(handler, "handler"), null, null);
    }

    /** Passes the events that match a query to a handler, many at once. */
    public static Projection ofBatches(Query query, Apply<List<Event>> handler) {
        return new Projection(query, null, Objects.requireNonNull(handler, "handler"), null);
    }

    /**
     * Lets a projector change rows in memory, so that a batch takes a few statements. {@code load} returns the rows,
     * which the handler of each type gets, and {@code save} stores them.
     *
     * @param <R> the rows
     * @throws IllegalStateException if the projector has no case for {@link EventType#FORGOTTEN}
     */
    public static <R> Projection batched(Projector<R> projector, Load<R> load, Save<R> save) {
        Objects.requireNonNull(load, "load");
        Objects.requireNonNull(save, "save");
        return new Projection(projector.query(), null, new Batched<>(projector, load, save), projector);
    }

    private record Batched<R>(Projector<R> projector, Load<R> load, Save<R> save) implements Apply<List<Event>> {
        @Override
        public void apply(Connection sql, List<Event> events) throws Exception {
            R rows = load.load(sql, List.copyOf(events));
            for (Event e : events) {
                projector.apply(rows, e);
            }
            save.save(sql, rows, events);
        }
    }

    /**
     * Reads all events of the projector's prefixes, and is {@link ReadModel#STUCK} at a type without a case. In return,
     * the read model keeps its tables when it gains a case for a new type, and old and new instances can run side by
     * side.
     *
     * @throws IllegalStateException if this projection has no {@link Projector}
     */
    public Projection exhaustive() {
        if (projector == null) {
            throw new IllegalStateException("exhaustive needs a Projector, which knows the event types");
        }
        return with(p -> p.exhaustive = true);
    }

    /** Sets the handler that gets the notice of {@code forget} for each stream with the prefixes of the query. */
    public Projection onForgotten(Apply<Event> handler) {
        return with(p -> p.onForgotten = Objects.requireNonNull(handler, "handler"));
    }

    /** Also passes on the erased events of the streams with the prefixes of the query. */
    public Projection withErased() {
        return with(p -> p.erased = true);
    }

    /** Says that the query is intended, although it may look like a mistake. */
    public Projection lenient() {
        return with(p -> p.lenient = true);
    }

    /** Sets how long PostgreSQL lets the transaction be idle, as that of a frozen instance is; 10 s by default. */
    public Projection idleTimeout(Duration time) {
        if (time.compareTo(Duration.ofMillis(1)) < 0 || time.compareTo(Duration.ofDays(1)) > 0) {
            throw new IllegalArgumentException("idleTimeout must be between a millisecond and a day, got " + time);
        }
        return with(p -> p.idleTimeout = time);
    }

    /**
     * With false, leaves the table sierradb_checkpoints to the application's migrations. A run then can't take a
     * dropped table for a new read model, and apply all events again.
     */
    public Projection createTable(boolean creates) {
        return with(p -> p.createsTable = creates);
    }

    private Projection with(Consumer<Projection> change) {
        Projection p = new Projection(query, each, batch, projector);
        p.exhaustive = exhaustive;
        p.onForgotten = onForgotten;
        p.erased = erased;
        p.lenient = lenient;
        p.idleTimeout = idleTimeout;
        p.createsTable = createsTable;
        change.accept(p);
        return p;
    }

    Duration idleTimeout() {
        return idleTimeout;
    }

    boolean createsTable() {
        return createsTable;
    }

    boolean isExhaustive() {
        return exhaustive;
    }

    Object handler() {
        return each == null ? batch : each;
    }

    void check(Mistakes mistakes) {
        if (!lenient) {
            query.mistake().ifPresent(mistakes::report);
            query.checkMissing(mistakes, null);
        }
    }

    /** A checkpoint is valid with one filter only, so the filter has the notice even before a handler wants it. */
    Query filter() {
        return exhaustive ? new Query(query.prefixes(), List.of()) : withNotices(query);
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
        if (exhaustive && projector.ignores(e.name()) && !e.name().equals(Event.FORGOTTEN)) {
            return false;
        }
        return switch (e.name()) {
            case Event.FORGOTTEN -> onForgotten != null || query.matches(e.stream(), e.name(), e.tags());
            case Event.ERASED -> erased && wantsStreamOf(e);
            case "Snapshot", "Reset" -> wantsStreamOf(e);
            default -> true;
        };
    }

    private boolean wantsStreamOf(Event e) {
        return !e.stream().startsWith(SNAPSHOTS) || query.prefixes().stream().anyMatch(p -> p.startsWith(SNAPSHOTS));
    }

    /** Calls the handlers. Before each call, {@code progress} gets its event, or the first of its events. */
    void apply(Connection sql, List<Event> read, Mistakes mistakes, Consumer<Event> progress) throws Exception {
        List<Event> events = read.stream().filter(this::selects).map(Projection::forHandler).toList();
        int next = 0;
        while (next < events.size()) {
            int first = next++;
            Event e = events.get(first);
            progress.accept(e);
            if (onForgotten != null && e.name().equals(Event.FORGOTTEN) && e.payload().length > 0) {
                mistakes.warn("an event named Forgotten has data, but counts as the notice of forget; give your own "
                        + "events another name");
            }
            if (handlerOf(e) != null) {
                handlerOf(e).apply(sql, e);
                continue;
            }
            while (next < events.size() && handlerOf(events.get(next)) == null) {
                next++;
            }
            batch.apply(sql, new ArrayList<>(events.subList(first, next)));
        }
    }

    /** Returns a copy whose arrays a handler may change, since a retry needs the event as it is stored. */
    private static Event forHandler(Event e) {
        return new Event(e.id(), e.stream(), e.name(), e.version(), e.time(), e.payload().clone(), e.metadata().clone(),
                List.copyOf(e.tags()), e.partitionKey(), e.partition(), e.sequence(), e.transaction(), e.position());
    }

    private Apply<Event> handlerOf(Event e) {
        return onForgotten != null && e.name().equals(Event.FORGOTTEN) ? onForgotten : each;
    }
}
