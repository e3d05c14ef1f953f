package sierradb.client;

import com.google.errorprone.annotations.CheckReturnValue;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;
import java.util.stream.Stream;
import javax.sql.DataSource;

/**
 * A client of a node or a cluster. A program needs only one: it is safe for any number of threads.
 *
 * <p>The client retries after a lost connection or a transient error, and fails over to the next node, for as long as
 * its {@link Options#patience patience} lasts. It gives each event an id, so a retried append is stored once. It logs
 * to the {@link System.Logger} named {@code sierradb}.
 *
 * <pre>{@code
 * try (SierraDB db = SierraDB.connect("db1,db2,db3")) {
 *     db.append(NewEvent.of("booking-7", "BookingMade", json).expected(Expected.EMPTY));
 *     db.read("booking-7").forEach(event -> System.out.println(event.text()));
 * }
 * }</pre>
 */
public final class SierraDB extends DeletionCalls implements AutoCloseable {
    static final System.Logger LOG = System.getLogger("sierradb");

    private final Pool pool;
    private final Pool probes;
    private final Set<Pages> readers = ConcurrentHashMap.newKeySet();
    private final Set<Loop> loops = ConcurrentHashMap.newKeySet();
    private boolean closing; // guarded by loops

    private SierraDB(Pool pool) {
        super(pool);
        this.pool = pool;
        probes = pool.dedicated(Backlog.PROBE_NAME);
    }

    /** Returns a client with the default options: see {@link #connect(String, Options)}. */
    public static SierraDB connect(String addresses) {
        return connect(addresses, Options.defaults());
    }

    /**
     * Returns a client, which connects on first use.
     *
     * @param addresses one or more nodes, as in {@code db1,db2:9191} or {@code
     *     rediss://app:PASSWORD@db1:9090,db2:9090}; the default port is 9090, but 6379 in a URL. With {@code
     *     ?spread=true} at the end, all clients of the process begin at the same random node
     * @throws IllegalArgumentException if an address is malformed
     */
    public static SierraDB connect(String addresses, Options options) {
        Pool pool = new Pool(Spread.hostsOf(addresses, options), options);
        if (Spread.hasOtherOptions(addresses)) {
            Mistakes.refuse("the options after the ? of an address have no effect, except spread=true; "
                    + "use Options instead");
        }
        return new SierraDB(pool);
    }

    /**
     * Waits until a node answers and has opened its database. A program that may start before its cluster calls this
     * first, because other calls give up after 2 seconds until the client has reached a node.
     *
     * @throws SierraException the error of the last try, if the time runs out
     */
    public void waitForCluster(Duration timeout) {
        new Call(pool, new Command("PING"), Call.Kind.REPEATABLE).runWithin(timeout);
    }

    /** Appends one or more events: see {@link #append(List)}. */
    public Commit append(NewEvent... events) {
        return append(List.of(events));
    }

    /**
     * Appends all events or none. When it returns, they are on disk, and every later read sees them. Their streams must
     * share a partition key, as <code>order-{9}</code> and <code>invoice-{9}</code> do by their key in braces.
     *
     * @throws WrongVersionException if a stream does not have the expected version
     * @throws UnknownOutcomeException if the events may have been stored; after any other error they were not
     */
    public Commit append(List<NewEvent> events) {
        return Spans.ofAppend(pool, events, () -> new Append(events, Strictness.STRICT).run(pool));
    }

    /** Works like {@link #append(List)}, and may take a likely mistake as intended. */
    public Commit append(List<NewEvent> events, Strictness strictness) {
        return Spans.ofAppend(pool, events,
                () -> new Append(events, Objects.requireNonNull(strictness, "strictness")).run(pool));
    }

    /**
     * Returns a view for one transaction that is stored once, however often a job is handled. Each further transaction
     * needs a {@link Once#step step} of its own.
     */
    @CheckReturnValue
    public Once once(Job job) {
        return new Once(pool, job.cause(), "", DecisionSettings.DEFAULTS, null);
    }

    /**
     * Works like {@link #once(Job)} for a request. Make one view for each request, and call its {@link Once#step step}
     * for further ones: a second view can't be told from a repeat. {@link NewEvent#deriveId} makes a UUID from any key.
     */
    @CheckReturnValue
    public Once once(UUID request) {
        Cause cause = Cause.ofRequest(Objects.requireNonNull(request, "request"));
        return new Once(pool, cause, "", DecisionSettings.DEFAULTS, null);
    }

    /** Returns the events of a stream. Like all reads that return a stream, it reads pages as they are consumed. */
    public Stream<Event> read(String stream) {
        return read(stream, Range.all());
    }

    /** Returns a range of the events of a stream. */
    public Stream<Event> read(String stream, Range versions) {
        return read(StreamId.checked(stream, pool.mistakes(), Strictness.STRICT), versions);
    }

    /** Returns a range of the events of a stream that may have a partition key. */
    public Stream<Event> read(StreamId stream, Range versions) {
        return Scan.ofStream(pool, stream, versions).stream();
    }

    /**
     * Passes the events of a stream to a function, and appends those that it returns. If the stream has changed
     * meanwhile, the function is called again after a new read, so it should have no side effects. At least one new
     * event must be of that stream, and has no expected version of its own; an event of another stream needs one.
     *
     * @return the commit, or nothing if the function has returned no events
     * @throws WrongVersionException if other writers have kept winning for the whole patience
     * @throws IncompleteHistoryException if events of the stream are trimmed or erased. With
     *     {@link DecisionOption#ALLOW_DELETED}, the function gets the remaining events, also the erased ones.
     */
    public Optional<Commit> decideStream(String stream, Function<List<Event>, List<NewEvent>> decider,
            DecisionOption... options) {
        return decideStream(checked(stream, options), decider, options);
    }

    /** Does the same for a stream that may have a partition key. */
    public Optional<Commit> decideStream(StreamId stream, Function<List<Event>, List<NewEvent>> decider,
            DecisionOption... options) {
        return Spans.around(pool, "decide", stream.id(), () -> decisions(stream, options).decide(decider));
    }

    /**
     * Works like {@link #decideStream(String, Function, DecisionOption...)} with the state that
     * {@link #load(String, Aggregate)} would return. The call may write a snapshot.
     *
     * @param <S> the type of the state
     */
    public <S> Optional<Commit> decideStream(String stream, Aggregate<S> aggregate,
            Function<S, List<NewEvent>> decider, DecisionOption... options) {
        return decideStream(checked(stream, options), aggregate, decider, options);
    }

    /**
     * Does the same for a stream that may have a partition key.
     *
     * @param <S> the type of the state
     */
    public <S> Optional<Commit> decideStream(StreamId stream, Aggregate<S> aggregate,
            Function<S, List<NewEvent>> decider, DecisionOption... options) {
        return Spans.around(pool, "decide", stream.id(), () -> decisions(stream, options).decide(aggregate, decider));
    }

    private StreamId checked(String stream, DecisionOption... options) {
        return StreamId.checked(stream, pool.mistakes(), DecisionSettings.of(options).strictness());
    }

    private StreamDecisions decisions(StreamId stream, DecisionOption... options) {
        return new StreamDecisions(pool, stream, DecisionSettings.of(options), null);
    }

    private Decisions decisions(String key, Query query, DecisionOption... options) {
        return new Decisions(pool, key, query, DecisionSettings.of(options), null);
    }

    /**
     * Returns the state of a stream, which it reads from its last snapshot on.
     *
     * @param <S> the type of the state
     * @throws IncompleteHistoryException if events that the state needs are trimmed or erased
     */
    public <S> Loaded<S> load(String stream, Aggregate<S> aggregate) {
        return load(StreamId.checked(stream, pool.mistakes(), Strictness.STRICT), aggregate);
    }

    /**
     * Works like {@link #load(String, Aggregate)} for a stream that may have a partition key.
     *
     * @param <S> the type of the state
     */
    public <S> Loaded<S> load(StreamId stream, Aggregate<S> aggregate) {
        return Spans.around(pool, "load", stream.id(), () -> aggregate.load(pool, stream));
    }

    /** Returns the events in a range of a partition that match a query. Only {@link Query#all()} can go backwards. */
    public Stream<Event> readPartition(Partition partition, Range sequences, Query query) {
        return readPartition(partition, sequences, query, Strictness.STRICT);
    }

    /** Works like {@link #readPartition(Partition, Range, Query)}, and may take a likely mistake as intended. */
    public Stream<Event> readPartition(Partition partition, Range sequences, Query query, Strictness strictness) {
        query.mistake().or(() -> query.mistakeFor(List.of(partition)))
                .ifPresent(text -> Mistakes.refuse(text, strictness));
        return Scan.ofPartition(pool, partition.toString(), sequences, query, false).stream();
    }

    /** Returns the event with an id, if there is one. */
    public Optional<Event> get(UUID id) {
        return pool.read(new Command("EGET", id)).optional(Events::plain);
    }

    /** Returns the version of a stream's last event, even if that was deleted, or nothing if it never had one. */
    public OptionalLong version(String stream) {
        return version(StreamId.of(stream));
    }

    /** Returns the last version of a stream that may have a partition key. */
    public OptionalLong version(StreamId stream) {
        return pool.read(stream, stream.command("ESVER")).optionalNumber();
    }

    /** Returns the oldest version of a stream that was not trimmed: that of its next event if all were. */
    public long firstVersion(StreamId stream) {
        return pool.read(stream, stream.command("ESCAN", "-", "+", "COUNT", 1)).get("first_version").numberOr(0);
    }

    /** Returns the sequence of a partition's last event, or nothing if it never had one. */
    public OptionalLong sequence(Partition partition) {
        return pool.read(new Command("EPSEQ", partition)).optionalNumber();
    }

    /** Returns the streams whose ids begin with a prefix, in the order of their ids. */
    public Stream<StreamInfo> streams(String prefix) {
        return StreamInfo.list(pool, prefix);
    }

    /** Returns the position after all existing events. A reader that starts there gets all that is appended later. */
    @Override
    public Position end() {
        return pool.call(new Command("EPREAD", "*", "FROM", "LATEST", "COUNT", 0)).get("position").position();
    }

    /**
     * Returns the selected events after a position, in pages for the calling thread to loop over. Events come in order,
     * a cause before its effect. Close the result.
     *
     * <p>A page may end inside a transaction. A loop that starts at the end of the store yields no page until the
     * position moves. A slow loop delays no other client, because it reads only a little ahead. The server reports its
     * lag.
     *
     * @throws SierraException {@code WRONGPOS} if the position belongs to another store, or to a history that a restore
     *     has undone (see {@link Selection#onLost(java.util.function.Consumer)}); {@code INVALIDARG} if it belongs to
     *     another selection; {@code NOPERM} if the user may not read all selected streams
     */
    public Pages pages(Selection selection, Position from) {
        selection.mistake().ifPresent(Mistakes::refuse);
        selection.checkMissing(pool.mistakes());
        Pages pages = new Pages(pool.dedicated(), selection, from, readers::remove);
        readers.add(pages);
        try {
            pool.checkOpen(); // close may have missed the new reader
            pages.open();
            return pages;
        } catch (RuntimeException e) {
            pages.close();
            throw e;
        }
    }

    /**
     * Starts a thread that passes the same pages as {@link #pages} to a handler, which keeps its own checkpoint.
     * For tables in an SQL database, use {@link #readModel}.
     */
    public Follower follow(Selection selection, Position from, Handler<Page> handler) {
        return follow(selection, from, FollowerOptions.defaults(), handler);
    }

    /** Starts a follower with options, such as one that retries a page after its handler has failed. */
    public Follower follow(Selection selection, Position from, FollowerOptions options, Handler<Page> handler) {
        Objects.requireNonNull(options, "options");
        Objects.requireNonNull(handler, "handler");
        Follower follower = new Follower(pages(selection, from), options, handler);
        start(follower.loop());
        return follower;
    }

    /**
     * Defines a read model in an SQL database, which keeps its checkpoint in the table of
     * {@link ReadModel#CHECKPOINT_TABLE_SQL}. A new name begins at the start. Give it a pool of at least two
     * connections, so that it can tell a slow statement from a lost connection.
     *
     * <p>If the pool lends closed connections again, as Tomcat's does without {@code testOnBorrow}, the model does not
     * recover from a failover of PostgreSQL, and its log says so.
     */
    @CheckReturnValue
    public ReadModel readModel(String name, DataSource database, Projection projection) {
        Objects.requireNonNull(database, "database");
        Checkpoint checkpoint = new Checkpoint(name, new SqlPool(database, name));
        return new ReadModel(probes, this::start, checkpoint, projection);
    }

    /** Returns all events that match a query in the partition of a key: see {@link #find(String, Query, long, int)}. */
    public Found find(String key, Query query) {
        return find(key, query, 0, Integer.MAX_VALUE);
    }

    /**
     * Returns the events that match a query in the partition of a key. Other keys share that partition, so give the
     * query a prefix to leave their streams out.
     *
     * @param key a key in braces such as <code>{school}</code>, or a UUID
     * @param from the sequence at which the search starts
     * @param limit the most events to return; with fewer, the search has reached the end of the partition
     */
    public Found find(String key, Query query, long from, int limit) {
        return find(key, query, from, limit, Strictness.STRICT);
    }

    /** Works like {@link #find(String, Query, long, int)}, and may take a likely mistake as intended. */
    public Found find(String key, Query query, long from, int limit, Strictness strictness) {
        return new Decisions(pool, key, query, strictness).find(from, limit);
    }

    /**
     * Works like {@link #find(String, Query, long, int)} for a program that computes a state from the events.
     *
     * @throws IncompleteHistoryException as {@link #decide} does
     */
    public Found findComplete(String key, Query query, long from, int limit, DecisionOption... options) {
        return decisions(key, query, options).find(from, limit);
    }

    /**
     * Appends events unless an event from a sequence on matches a query. The condition sees only the partition of the
     * key, and each stream id must contain that key. If the condition can't see the events of its own rule,
     * the call fails with {@code INVALIDARG}. {@link Strictness#LENIENT} turns that check off.
     *
     * @param from the {@link Found#nextSequence()} of the search on which the events depend, or 0
     * @throws MatchedException if an event matches
     */
    public Commit appendUnless(String key, Query query, long from, List<NewEvent> events) {
        return appendUnless(key, query, from, events, Strictness.STRICT);
    }

    /** Works like {@link #appendUnless(String, Query, long, List)}, and may turn its checks off. */
    public Commit appendUnless(String key, Query query, long from, List<NewEvent> events, Strictness strictness) {
        return Spans.ofAppend(pool, events,
                () -> new Decisions(pool, key, query, strictness).appendUnless(from, events));
    }

    /**
     * Passes the events that {@link #find(String, Query)} returns to a function, and appends those that it returns. If
     * another matching event was stored meanwhile, the function is called again after a new search, so it should have
     * no side effects. An exception from it ends the call. A lost reply never makes a decision count twice.
     *
     * <p>The call is refused if none of the new events is in a stream with a prefix of the query, or if an operator has
     * accepted a loss of events in the partition. For these cases, call {@code find} and {@code appendUnless} yourself.
     * After a loss, start the search at the sequence that the error READERR names.
     *
     * @return the commit, or nothing if the function has returned no events
     * @throws MatchedException if other writers have kept winning for the whole patience
     * @throws IncompleteHistoryException if a stream of the key and the query's prefixes is trimmed, unless the call
     *     has {@link DecisionOption#ALLOW_DELETED}. Erasures and the streams of snapshots don't count.
     */
    public Optional<Commit> decide(String key, Query query, Function<List<Event>, List<NewEvent>> decider,
            DecisionOption... options) {
        return Spans.around(pool, "decide", key, () -> decisions(key, query, options).decide(decider));
    }

    /**
     * Returns the last events that match a query in the partition of a key, oldest first. It takes as long however many
     * earlier events match.
     *
     * @param count the most events to return
     */
    public Found findLast(String key, Query query, int count) {
        return findLast(key, query, count, Strictness.STRICT);
    }

    /** Works like {@link #findLast(String, Query, int)}, and may take a likely mistake as intended. */
    public Found findLast(String key, Query query, int count, Strictness strictness) {
        return new Decisions(pool, key, query, strictness).findLast(count);
    }

    /**
     * Works like {@link #decide} with the events of {@link #findLast(String, Query, int)}. Only a trimmed event behind
     * the oldest of them counts, unless there are fewer than {@code count}.
     */
    public Optional<Commit> decideLast(String key, Query query, int count,
            Function<List<Event>, List<NewEvent>> decider, DecisionOption... options) {
        return Spans.around(pool, "decide", key, () -> decisions(key, query, options).decideLast(count, decider));
    }

    /**
     * Works like {@link #decide} with a state in place of the events. It adds the new matching events to the cache, and
     * passes the state to the function, which must neither change nor keep it. Only a trimmed event from the cache's
     * last one on counts.
     *
     * @param <S> the type of the state
     */
    public <S> Optional<Commit> decideCached(String key, Query query, Cache<S> cache,
            Function<S, List<NewEvent>> decider, DecisionOption... options) {
        return Spans.around(pool, "decide", key, () -> decisions(key, query, options).decideCached(cache, decider));
    }

    /** Returns the consumer group with a name, which need not exist yet. No node is asked. */
    public Group group(String name) {
        return new Group(pool, this::start, name);
    }

    /** Returns the settings of the consumer groups that the user may use, by name. */
    public Map<String, GroupSettings> groups() {
        return Group.list(pool);
    }

    /** Returns the state of the cluster as one node sees it. The node answers even if others are down. */
    public ClusterState cluster() {
        return ClusterState.of(pool.call(new Command("ECLUSTER", "STATE")));
    }

    /**
     * Sends any command. Once it may have had an effect, it is not sent again. It must not block for long, and what it
     * changes about its connection, such as the user, does not last.
     *
     * @param arguments byte arrays, which are sent as they are; collections of arguments; or anything with a text
     * @throws UnknownOutcomeException if the command may have been carried out
     */
    public Reply execute(String command, Object... arguments) {
        return pool.execute(new Command(command).add(arguments), Call.Kind.AT_MOST_ONCE);
    }

    /**
     * Sends a command that only reads, or carries the ids of its events, and retries it as an append.
     *
     * <p>It is not retried after DBOPFAILED: a custom command may have failed after its write, and a successful retry
     * would hide that.
     */
    public Reply executeRepeatable(String command, Object... arguments) {
        return pool.execute(new Command(command).add(arguments), Call.Kind.RAW_REPEATABLE);
    }

    /**
     * Stops all followers and workers, waits for their handlers, and then closes the connections. Calls that are still
     * running, and all later ones, fail with {@code CLOSED}. A handler or an interrupted thread does not wait, and the
     * connections then close after the last handler.
     */
    @Override
    public void close() {
        synchronized (loops) {
            closing = true;
        }
        loops.forEach(Loop::requestStop);
        loops.forEach(Loop::awaitEnd);
        readers.forEach(Pages::abort); // a handler may wait for one
        CompletableFuture.allOf(loops.stream().map(Loop::done).toArray(CompletableFuture<?>[]::new))
                .whenComplete((nothing, error) -> {
                    pool.close();
                    probes.close();
                    readers.forEach(Pages::abort);
                });
    }

    private void start(Loop loop) {
        synchronized (loops) {
            if (closing) {
                loop.requestStop();
                throw SierraException.closed();
            }
            loops.add(loop);
            loop.done().whenComplete((nothing, error) -> loops.remove(loop));
            loop.start();
        }
    }
}
