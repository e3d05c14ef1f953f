package sierradb.client;

import java.time.Duration;
import java.time.Instant;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.TreeMap;
import java.util.UUID;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.stream.Stream;

/**
 * A consumer group, whose workers share its events while the server tracks their progress. Each event is handled at
 * least once, and the events of a stream in order.
 */
public final class Group {
    private static final int RECEIPTS_MAX = 10_000;
    // From here on, a timeout is probably meant as a delay.
    private static final Duration LONG_TIMEOUT = Duration.ofMinutes(5);
    private static final String AFTER_DUE = "DUE";

    private final Pool pool;
    private final Consumer<Loop> starter;
    private final String name;
    private final boolean isForced;
    private final OnPark onPark; // null: not given
    private final Strictness strictness;

    Group(Pool pool, Consumer<Loop> starter, String name) {
        this(pool, starter, name, false, null, Strictness.STRICT);
    }

    private Group(Pool pool, Consumer<Loop> starter, String name, boolean isForced, OnPark onPark,
            Strictness strictness) {
        this.isForced = isForced;
        this.onPark = onPark;
        this.strictness = strictness;
        this.pool = pool;
        this.starter = starter;
        this.name = Objects.requireNonNull(name, "name");
    }

    /** Returns the name of the group. */
    public String name() {
        return name;
    }

    /**
     * Checks that the group exists with these settings. A new group must say where it starts: see
     * {@link #create(GroupSettings, Position)}.
     */
    public Group create(GroupSettings settings) {
        return createWith(settings, null, null);
    }

    /**
     * Creates the group for the events after a position, unless it exists with the same settings. So every program may
     * call this when it starts. {@link Position#LATEST} skips the stored events, and {@link Position#START} delivers
     * them all.
     *
     * @return this group
     * @throws SierraException {@code INVALIDARG} if the group exists with other settings
     */
    public Group create(GroupSettings settings, Position from) {
        return createWith(settings, null, from);
    }

    /**
     * Like {@link #create(GroupSettings, Position)}, for the events that match a query, which may have tags, several
     * items and several prefixes. The settings must have neither a prefix nor names.
     */
    public Group create(Query query, GroupSettings settings, Position from) {
        return createWith(query, settings, null, from);
    }

    /** Like {@link #create(GroupSettings)}, for a group with a delay. */
    public Group createDelayed(GroupSettings settings, Duration after) {
        return createWith(settings, millisOf(after), null);
    }

    /**
     * Like {@link #create(GroupSettings, Position)}, for a group that delivers each event only some time after it was
     * stored, which makes timeouts. {@link #updateDelay} changes that delay.
     */
    public Group createDelayed(GroupSettings settings, Duration after, Position from) {
        return createWith(settings, millisOf(after), from);
    }

    /** Like {@link #createDelayed(GroupSettings, Duration, Position)}, for the events that match a query. */
    public Group createDelayed(Query query, GroupSettings settings, Duration after, Position from) {
        return createWith(query, settings, millisOf(after), from);
    }

    /** Like {@link #create(GroupSettings)}, for a group that goes by due times. */
    public Group createAfterDue(GroupSettings settings) {
        return createWith(settings, AFTER_DUE, null);
    }

    /**
     * Like {@link #create(GroupSettings, Position)}, for a group that delivers each event at its
     * {@link NewEvent#due(Instant) due time}, and an event without one at once. It starts at {@link Position#START},
     * {@link Position#LATEST} or {@link Position#since}. The last two include earlier events that are due later.
     */
    public Group createAfterDue(GroupSettings settings, Position from) {
        return createWith(settings, AFTER_DUE, from);
    }

    /** Like {@link #createAfterDue(GroupSettings, Position)}, for the events that match a query. */
    public Group createAfterDue(Query query, GroupSettings settings, Position from) {
        return createWith(query, settings, AFTER_DUE, from);
    }

    /**
     * Returns a view of this group that accepts a delay or due times even if a retention policy deletes its events
     * before they are due. It also accepts a new filter that drops unfinished jobs.
     */
    public Group force() {
        return new Group(pool, starter, name, true, onPark, strictness);
    }

    /** Returns a view of this group whose calls are taken as intended, as with {@link Strictness#LENIENT}. */
    public Group lenient() {
        return new Group(pool, starter, name, isForced, onPark, Strictness.LENIENT);
    }

    /**
     * Returns a view of this group whose {@code create} and {@code createDelayed} say whether a parked event holds back
     * its stream. Without it, they accept an existing group with either value.
     */
    public Group onPark(OnPark choice) {
        return new Group(pool, starter, name, isForced, Objects.requireNonNull(choice, "choice"), strictness);
    }

    private static String millisOf(Duration after) {
        if (after.toMillis() < 1) {
            throw new IllegalArgumentException("after must be at least a millisecond, got " + after);
        }
        return Long.toString(after.toMillis());
    }

    private Group createWith(GroupSettings settings, String after, Position from) {
        Query.mistakeInPrefixes(List.of(settings.prefix())).or(() -> Query.mistakeIn(settings.names()))
                .ifPresent(text -> Mistakes.refuse(text, strictness));
        Command command = command("CREATE").option("PREFIX", settings.prefix().isEmpty() ? null : settings.prefix())
                .option("EVENTS", settings.names().isEmpty() ? null : Query.nameList(settings.names()));
        return send(command, settings, after, from);
    }

    private Group createWith(Query query, GroupSettings settings, String after, Position from) {
        if (!settings.prefix().isEmpty() || !settings.names().isEmpty()) {
            throw SierraException.invalid("a query goes with neither a prefix nor names in the settings: put them into "
                    + "the query");
        }
        query.mistake().ifPresent(text -> Mistakes.refuse(text, strictness));
        query.checkMissing(pool.mistakes(), strictness);
        return send(command("CREATE").add(query.words()), settings, after, from);
    }

    /** Without a position, the node accepts only a group that exists. */
    private Group send(Command create, GroupSettings settings, String after, Position from) {
        Mistakes.checkLease("timeout", settings.timeout(), strictness);
        if (after == null && settings.timeout().compareTo(LONG_TIMEOUT) >= 0) {
            pool.mistakes().warn("the timeout of a group delays no event, and only says how long those of a silent "
                    + "worker wait; for a delay, use createDelayed. Workers extend their leases, so a slow handler "
                    + "needs no long timeout");
        }
        if (from != null) {
            create.add("FROM", from.words());
        }
        pool.call(forced(create).option("AFTER", after).option("ONPARK", onPark == null ? null : onPark.name())
                .add("TIMEOUT", settings.timeout().toMillis(), "TRIES", settings.tries()));
        return this;
    }

    private Command forced(Command command) {
        return isForced ? command.add("FORCE") : command;
    }

    /** Returns the whole filter of the group. */
    public Query query() {
        return GroupFilters.of(pool.call(command("STATE")));
    }

    /** Returns the delay of the group, if it has one. */
    public Optional<Duration> after() {
        return pool.call(command("STATE")).get("after_ms").optional(Reply::millis);
    }

    /**
     * Replaces all names and tags of the group by the items of a query; {@link Query#all()} selects every event of the
     * group's streams. If the query has prefixes, they replace those of the group, and the empty prefix selects all
     * streams. The group keeps its progress, and the new filter selects all events that are stored after the call has
     * returned.
     *
     * @throws SierraException {@code INVALIDARG} if the change drops names or prefixes, or if the group selects by tag
     *     and the query has only names
     */
    public void updateFilter(Query query) {
        updateFilter(query, strictness);
    }

    /** Works like {@link #updateFilter(Query)}. {@link Strictness#LENIENT} lets it drop names and prefixes. */
    public void updateFilter(Query query, Strictness ofCall) {
        if (Objects.requireNonNull(ofCall, "strictness") == Strictness.STRICT) {
            query.mistake().ifPresent(Mistakes::refuse);
            listing().ifPresent(listed -> GroupFilters.checkChange(name, GroupFilters.of(listed), query));
        }
        pool.call(forced(command("UPDATE").add(query.words()))
                .add(query.items().isEmpty() ? List.of("ALLEVENTS") : List.of()));
    }

    /** Changes the delay for the events that the group has not read yet. {@link Duration#ZERO} removes it. */
    public void updateDelay(Duration after) {
        pool.call(forced(command("UPDATE").add("AFTER", after.isZero() ? "0" : millisOf(after))));
    }

    /** Changes the timeout and the number of tries. The group keeps its progress. */
    public void update(Duration timeout, int tries) {
        Mistakes.checkLease("timeout", timeout, strictness);
        pool.call(command("UPDATE").add("TIMEOUT", timeout.toMillis(), "TRIES", tries));
    }

    /** Changes whether the events that are parked from now on hold back their streams. */
    public void update(OnPark choice) {
        pool.call(command("UPDATE").add("ONPARK", choice.name()));
    }

    /**
     * Stops the deliveries until {@link #resume}. Workers may finish the jobs that they have, and then wait. They have
     * none left when {@link GroupState#pending} is 0.
     */
    public void pause() {
        pool.call(command("PAUSE"));
    }

    /** Like {@link #pause()}, for a millisecond to 24 days. It never shortens a pause. */
    public void pause(Duration duration) {
        pool.call(command("PAUSE").add("FOR", duration.toMillis()));
    }

    /** Like {@link #pause()}, until a time by the clock of the server. It never shortens a pause. */
    public void pause(Instant until) {
        pool.call(command("PAUSE").add("UNTIL", until.toEpochMilli()));
    }

    /** Ends any pause. */
    public void resume() {
        pool.call(command("RESUME"));
    }

    /**
     * Moves the group, also while its workers run. The events after the target come again, and unfinished jobs before
     * it are given up. Running handlers are not stopped: {@link #pause()} first to avoid an overlap. The user needs
     * {@code admin=yes}.
     *
     * @throws UnknownOutcomeException if the group may have moved. The client does not repeat the call, because each
     *     move delivers the events again
     */
    public void move(GroupMove move) {
        pool.execute(move.addTo(command("MOVE")), Call.Kind.AT_MOST_ONCE);
    }

    /** Counts what {@link #move} would do, and changes nothing. */
    public MoveEffect dryRun(GroupMove move) {
        return MoveEffect.of(pool.call(move.addTo(command("MOVE")).add("DRYRUN")));
    }

    /** Starts a worker with the default options: see {@link #work(WorkerOptions, Handler)}. */
    public Worker work(Handler<Job> handler) {
        return work(WorkerOptions.defaults(), handler);
    }

    /**
     * Starts a worker that passes events to a handler, one at a time unless {@link WorkerOptions#concurrency(int)} says
     * otherwise. Start as many as you like, in any processes. If the handler returns, the event is acknowledged. If it
     * throws, the event is delivered again after a delay, and is parked after its last try or a {@link ParkException}.
     * A {@link LaterException} uses no try.
     *
     * @throws SierraException {@code NOTFOUND} if the group does not exist, or {@code NOPERM}
     */
    public Worker work(WorkerOptions options, Handler<Job> handler) {
        return start(options, handler, false);
    }

    /** Runs a worker with the default options: see {@link #workUntilEnd(WorkerOptions, Handler)}. */
    public void workUntilEnd(Handler<Job> handler) {
        workUntilEnd(WorkerOptions.defaults(), handler);
    }

    /**
     * Runs a worker, and returns when all events of the group are done or parked, also those that are delayed or not
     * yet due. So a test needs no sleep.
     *
     * @throws SierraException if the client is closed before that, or an outage outlasts its patience
     */
    public void workUntilEnd(WorkerOptions options, Handler<Job> handler) {
        start(options, handler, true).join();
    }

    private Worker start(WorkerOptions options, Handler<Job> handler, boolean untilEnd) {
        Objects.requireNonNull(handler, "handler");
        options.check(pool.mistakes(), strictness);
        Reply listed = listing().orElseGet(() -> pool.call(command("STATE"))); // the node says why it is not listed
        if (handler instanceof JobHandler byType) {
            GroupFilters.of(listed).selectedNames().ifPresent(selected -> checkCases(byType, selected));
        }
        Worker worker = new Worker(pool, name, options, handler, untilEnd);
        starter.accept(worker.loop());
        return worker;
    }

    private Optional<Reply> listing() {
        return pool.call(new Command("EGROUP", "LIST")).list().stream().filter(g -> g.get("group").text().equals(name))
                .findFirst();
    }

    /** It only warns, because the workers with a new case may be deployed before the filter is changed. */
    private void checkCases(JobHandler handler, List<String> selected) {
        List<String> skipped = handler.names().stream().filter(type -> !selected.contains(type)).toList();
        if (!skipped.isEmpty()) {
            pool.mistakes().warn("the group \"" + name + "\" skips events for which its worker has a case; add "
                    + String.join(", ", skipped) + " to its filter with updateFilter. Skipped events don't come "
                    + "again, so if some are stored, move those cases to a new group instead");
        }
    }

    /** Returns the progress of the group. */
    public GroupState state() {
        return GroupState.of(pool.call(command("STATE")));
    }

    /**
     * Returns what has become of one event in the group.
     *
     * @throws SierraException {@code NOTFOUND} if the group or the event does not exist
     */
    public JobState jobState(UUID eventId) {
        return JobState.of(pool.call(command("STATE").add("EVENT", eventId)));
    }

    /** Returns the time until the next event is due, while a group with a delay or due times waits for one. */
    public Optional<Duration> due() {
        return pool.call(command("STATE")).get("due_ms").optional(Reply::millis);
    }

    /** Returns the number of buckets that deliver no more events, because leased and delayed ones take all the room. */
    public int fullBuckets() {
        return pool.call(command("STATE")).get("full_buckets").optionalInteger().orElse(0);
    }

    /** Returns the workers that hold events, or have asked for some in the last 30 seconds. */
    public List<GroupConsumer> consumers() {
        return pool.call(command("CONSUMERS")).list(GroupConsumer::of);
    }

    /** Returns the events that the group waits for. In a busy group, some may be skipped or repeated. */
    public Stream<PendingEvent> pending() {
        return listed("PENDING", PendingEvent::of);
    }

    /** Ends the delays of the events with some receipts, and returns their number. They keep their tries. */
    public long retry(List<String> receipts) {
        return unpark("RETRY", receipts);
    }

    /** Ends the delays of all events, and returns their number. They keep their tries. */
    public long retryAll() {
        return pool.call(command("RETRY").add("ALL")).number();
    }

    /** Returns the parked events, which are read as the stream is consumed. */
    public Stream<ParkedEvent> parked() {
        return listed("PARKED", ParkedEvent::of);
    }

    private <T> Stream<T> listed(String subcommand, Function<Reply, T> decoder) {
        return new Paged<T>() {
            private String next = "0";

            @Override
            List<T> read() {
                Reply page = pool.call(command(subcommand).add("FROM", next));
                next = page.get("next").toString();
                if (!page.get("has_more").isTrue()) {
                    end();
                }
                return page.get("events").list(decoder);
            }
        }.stream();
    }

    /** Delivers the parked events with some receipts again, with all their tries, and returns their number. */
    public long replay(List<String> receipts) {
        return unpark("REPLAY", receipts);
    }

    /** Delivers all parked events again, with all their tries, and returns their number. */
    public long replayAll() {
        return pool.call(command("REPLAY")).number();
    }

    /** Gives up the parked events with some receipts, and returns their number. They stay in their streams. */
    public long discard(List<String> receipts) {
        return unpark("DISCARD", receipts);
    }

    /** Gives up all parked events, and returns their number. They stay in their streams. */
    public long discardAll() {
        return pool.call(command("DISCARD").add("ALL")).number();
    }

    /** Deletes the group and its progress. The user needs {@code admin=yes}. */
    public void drop() {
        pool.remove(command("DROP"), "the group may have been dropped");
    }

    static Map<String, GroupSettings> list(Pool pool) {
        Map<String, GroupSettings> groups = new TreeMap<>();
        pool.call(new Command("EGROUP", "LIST")).list()
                .forEach(g -> groups.put(g.get("group").text(), GroupSettings.of(g)));
        return Collections.unmodifiableMap(groups);
    }

    /** Sends nothing that a node would take for all events: neither an empty list nor the word ALL. */
    private long unpark(String subcommand, List<String> receipts) {
        if (receipts.stream().anyMatch("ALL"::equalsIgnoreCase)) {
            throw SierraException.invalid("ALL is not a receipt");
        }
        long count = 0;
        for (int i = 0; i < receipts.size(); i += RECEIPTS_MAX) {
            count += pool.call(command(subcommand)
                    .add(receipts.subList(i, Math.min(i + RECEIPTS_MAX, receipts.size()))))
                    .number();
        }
        return count;
    }

    private Command command(String subcommand) {
        return new Command("EGROUP", subcommand, name);
    }
}
