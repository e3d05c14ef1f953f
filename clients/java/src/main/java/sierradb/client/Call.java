package sierradb.client;

import static sierradb.client.SierraException.BUSY;
import static sierradb.client.SierraException.CERTIFICATE;
import static sierradb.client.SierraException.CONNECTION;
import static sierradb.client.SierraException.DBOPFAILED;
import static sierradb.client.SierraException.DENIED;
import static sierradb.client.SierraException.INTERRUPTED;
import static sierradb.client.SierraException.LOADING;
import static sierradb.client.SierraException.NOTLEADER;
import static sierradb.client.SierraException.TIMEOUT;
import static sierradb.client.SierraException.UNAVAILABLE;

import java.lang.System.Logger.Level;
import java.time.Duration;
import java.util.HashSet;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import java.util.regex.Pattern;

/** One command, from its first try to its reply or its final error. */
final class Call {
    /** How a call is retried. */
    enum Kind {
        /** A command that is safe to repeat, until the patience is used up. */
        REPEATABLE,
        /** The same for events with ids, which are also safe to repeat after DBOPFAILED. */
        APPEND,
        /** The read of a loop, until its pool is stopped. */
        ENDLESS,
        /** The same for a worker. It waits longer for a node, because leaving a connection ends its leases. */
        LEASED,
        /** The read of a worker that runs until the end, and so only until the patience is used up. */
        LEASED_UNTIL_END,
        /** A raw command, only while no try can have had an effect. */
        AT_MOST_ONCE,
        /** A raw command that is safe to repeat. A retry after DBOPFAILED could hide the fault of a module. */
        RAW_REPEATABLE,
        /** A command that its caller repeats. */
        SINGLE_TRY
    }

    /** Makes one try on a connection. */
    interface Exchange {
        Reply exchange(Connection connection, Command command, int timeoutMillis);
    }

    private static final Set<String> TRANSIENT = Set.of(CONNECTION, BUSY, UNAVAILABLE, LOADING, NOTLEADER, TIMEOUT);
    private static final Set<String> FAIL_OVER = Set.of(CONNECTION, UNAVAILABLE, LOADING, TIMEOUT);
    static final Set<String> UNCERTAIN = Set.of(CONNECTION, INTERRUPTED, TIMEOUT, DBOPFAILED);
    // These are final once every node has said so.
    private static final Set<String> REFUSALS = Set.of(CERTIFICATE, DENIED);
    // After these commands, a connection is of no use to other calls.
    private static final Set<String> STATEFUL =
            Set.of("HELLO", "AUTH", "RESET", "QUIT", "MULTI", "CLIENT", "ESUB", "EPSUB");
    // The command needs a store format or a release that some node lacks. No other node would serve it either.
    private static final Pattern NEEDS_UPGRADE = Pattern.compile("^UNAVAILABLE .*\\bneeds? (format|version) \\d");
    // No retry can end this refusal.
    private static final Pattern NEEDS_OPERATOR =
            Pattern.compile("^UNAVAILABLE .*\\bneeds format \\d+: send ECLUSTER UPGRADE");

    // A leader that is cut off holds an append for 10 s, so the longest timeout is above that. The first try has a
    // shorter one if another node could answer.
    static final int TIMEOUT_MAX_MILLIS = 15_000;
    private static final int FIRST_TIMEOUT_MILLIS = 4000;
    private static final int TIMEOUT_MIN_MILLIS = 1000;
    private static final int PAUSE_MAX_MILLIS = 1000;

    private final Pool pool;
    private final Command command;
    private final Kind kind;
    private final Exchange exchange;
    private final Set<Integer> refusing = new HashSet<>();
    private final Map<Integer, String> lastErrors = new TreeMap<>();
    private Duration patience;
    private Duration firstContact;
    private Deadline deadline;
    private Connection tried; // by the last try, or null if that has got none
    private boolean sent; // the last try may have reached its node
    private boolean hasTurn;
    private boolean mayShare;
    private boolean uncertain;
    private boolean uncertainAtLeader;

    Call(Pool pool, Command command, Kind kind) {
        this(pool, command, kind, Connection::exchange);
    }

    Call(Pool pool, Command command, Kind kind, Exchange exchange) {
        this.pool = pool;
        this.command = command;
        this.kind = kind;
        this.exchange = exchange;
        patience = pool.patience();
        firstContact = pool.firstContact();
    }

    /** Runs the call with a patience of its own, which applies even if no node has ever answered. */
    Reply runWithin(Duration time) {
        patience = time;
        firstContact = time;
        return run();
    }

    Reply run() {
        return inTurn(this::retry);
    }

    /** Runs an append, which first goes to the leader for its partition key if the pool has a link to that node. */
    Reply runAppend(String key) {
        mayShare = command.isSmall();
        return inTurn(() -> pool.leaderOf(key).flatMap(this::attemptAtLeader).orElseGet(this::retry));
    }

    /** Runs a read, which first goes over a link if there is one. */
    Reply runRead(Optional<Leaders.Link> link) {
        mayShare = command.isSmall();
        return inTurn(() -> link.flatMap(this::attemptAtLeader).orElseGet(this::retry));
    }

    private Reply inTurn(Supplier<Reply> tries) {
        deadline = Deadline.after(patience);
        beginTurn(deadline);
        try {
            return tries.get();
        } finally {
            if (hasTurn) {
                pool.endTurn();
            }
        }
    }

    private void beginTurn(Deadline until) {
        try {
            pool.beginTurn(until);
            hasTurn = true;
        } catch (InterruptedException e) {
            throw SierraException.interrupted(e);
        }
    }

    /** Returns whether a try that failed may have had an effect, or may still have one. */
    boolean isUncertain() {
        return uncertain || uncertainAtLeader;
    }

    /**
     * Returns nothing if the command has to take the usual way, which event ids make safe. That includes a refusal
     * such as WRONGVER, which tells of an event but has no tick.
     */
    private Optional<Reply> attemptAtLeader(Leaders.Link link) {
        try {
            return Optional.of(attempt(link, kind != Kind.APPEND, pool.leaderPatienceMillis()));
        } catch (SierraException e) {
            uncertainAtLeader = sent && UNCERTAIN.contains(e.code());
            if (e.is(INTERRUPTED)) {
                throw e;
            }
            if (tried == null || FAIL_OVER.contains(e.code()) || REFUSALS.contains(e.code())) {
                link.drop();
            }
            deadline = Deadline.after(patience);
            return Optional.empty();
        }
    }

    private Reply retry() {
        Deadline contact = Deadline.after(firstContact);
        Deadline quiet = isEndless() ? OutageLog.quietWith(patience) : null;
        long pause = 10;
        for (long tries = 1;; tries++) {
            if (!hasTurn) { // the pipeline may have used up the patience, through no fault of this call
                beginTurn(Deadline.after(Duration.ofMillis(TIMEOUT_MIN_MILLIS)).orLater(deadline));
            }
            long generation = pool.generation();
            try {
                Reply reply = attempt(pool.lender(generation), false, timeoutMillis());
                if (isEndless()) {
                    pool.outage().noteReply(tries > 1);
                }
                return reply;
            } catch (SierraException e) {
                uncertain |= sent && UNCERTAIN.contains(e.code());
                mayShare = false; // so that what has failed one pipeline can't fail each try of this call
                pool.checkOpen();
                if (e.is(INTERRUPTED)) {
                    throw e;
                }
                note(generation, e);
                boolean late = deadline.passed() || (!pool.wasAnswered() && contact.passed());
                if (isFinal(e) || (late && tries > pool.nodes() && !isEndless())) {
                    throw explained(e);
                }
                if (isEndless()) {
                    pool.outage().noteFailure(quiet, e);
                    deadline = Deadline.after(patience);
                }
                SierraDB.LOG.log(Level.DEBUG, () -> "retrying " + command.name() + " after " + e.getMessage());
            }
            if (!pool.pause(ThreadLocalRandom.current().nextLong(pause / 2, pause))) {
                throw SierraException.closed();
            }
            pause = Math.min(2 * pause, PAUSE_MAX_MILLIS);
        }
    }

    private Reply attempt(Lender lender, boolean asksForTick, int timeout) {
        tried = null;
        sent = false;
        if (!mayShare) {
            return attemptAlone(lender, asksForTick, timeout);
        }
        Pipelines pipelines = lender.pipelines(kind == Kind.APPEND);
        try {
            return attemptAmong(pipelines, lender, asksForTick, timeout);
        } finally {
            pipelines.leave();
        }
    }

    private Reply attemptAmong(Pipelines pipelines, Lender lender, boolean asksForTick, int timeout) {
        Attempt shared = new Attempt(command, asksForTick, timeout);
        Pipelines.Place place = pipelines.enter(shared, lender, pool::endTurn);
        if (place == Pipelines.Place.ALONE) {
            return attemptAlone(lender, asksForTick, timeout);
        }
        hasTurn = false; // a turn stands for a connection, so a pipeline keeps only that of its first call
        if (place == Pipelines.Place.JOINED) {
            pool.endTurn();
        }
        try {
            return shared.await();
        } finally {
            tried = shared.connection();
            sent = shared.mayBeSent();
        }
    }

    private Reply attemptAlone(Lender lender, boolean asksForTick, int timeout) {
        Connection connection = lender.take(timeout);
        tried = connection;
        boolean isRaw = kind == Kind.AT_MOST_ONCE || kind == Kind.RAW_REPEATABLE;
        try {
            if (kind == Kind.AT_MOST_ONCE || (isRaw && connection.usesTicks())) {
                // An idle connection may have broken unnoticed. And the command may be an append, which names no tick.
                connection.exchange(connection.usesTicks() ? Ticks.request() : new Command("PING"), timeout);
            }
            sent = true;
            return asksForTick ? connection.readWithTick(command, timeout)
                    : exchange.exchange(connection, command, timeout);
        } finally {
            if (isRaw && STATEFUL.contains(command.name())) {
                pool.discard(connection);
            } else {
                lender.giveBack(connection);
            }
        }
    }

    private int timeoutMillis() {
        long left = TimeUnit.NANOSECONDS.toMillis(deadline.nanosLeft());
        long timeout = isEndless() ? TIMEOUT_MAX_MILLIS : Math.min(left, TIMEOUT_MAX_MILLIS);
        boolean leased = kind == Kind.LEASED || kind == Kind.LEASED_UNTIL_END;
        if (pool.nodes() > 1 && !uncertain && !leased && kind != Kind.AT_MOST_ONCE) {
            timeout = Math.min(FIRST_TIMEOUT_MILLIS, isEndless() ? timeout : left / pool.nodes());
        }
        return (int) Math.max(timeout, TIMEOUT_MIN_MILLIS);
    }

    private void note(long generation, SierraException e) {
        int node = pool.node(generation);
        boolean answered = !e.is(CONNECTION) && !e.is(CERTIFICATE);
        lastErrors.put(node, answered ? "node " + pool.address(node) + ": " + e.getMessage() : e.text());
        if (REFUSALS.contains(e.code())) {
            refusing.add(node);
        } else {
            refusing.remove(node);
        }
        if (e.isFull()) {
            if (!pool.makeRoom(generation) && pool.nodes() > 1 && kind != Kind.SINGLE_TRY) {
                pool.leave(generation);
            }
        } else if (refusing.contains(node) || (FAIL_OVER.contains(e.code()) && !needsUpgrade(e))) {
            leave(generation);
        }
        if (answered) {
            pool.noteAnswer();
        }
    }

    private void leave(long generation) {
        if (tried != null) {
            tried.noteFailure();
        }
        // If the only address takes no new connection, the present ones are the best there are.
        if (tried != null || pool.nodes() > 1) {
            pool.leave(generation);
        }
    }

    private static boolean needsUpgrade(SierraException e) {
        return NEEDS_UPGRADE.matcher(e.getMessage()).find();
    }

    /** Names all nodes that were out of reach, and tells a program that starts during an outage how to wait. */
    private SierraException explained(SierraException e) {
        if (!e.is(CONNECTION) && !e.is(LOADING)) {
            return e;
        }
        String text = e.is(CONNECTION) ? String.join("; ", lastErrors.values()) : e.text();
        if (e.is(LOADING)) {
            text += "; to wait longer for the node, call waitForCluster or set Options.patience";
        } else if (!pool.wasAnswered()) {
            text += "; no node has answered yet: check the addresses, or call waitForCluster or set Options.patience";
        }
        return new SierraException(e.code(), text, e.getCause());
    }

    private boolean isFinal(SierraException e) {
        if (kind == Kind.SINGLE_TRY || (kind == Kind.AT_MOST_ONCE && uncertain)) {
            return true;
        }
        if (NEEDS_OPERATOR.matcher(e.getMessage()).find()) {
            return true;
        }
        if (REFUSALS.contains(e.code())) {
            return refusing.size() == pool.nodes();
        }
        return !TRANSIENT.contains(e.code()) && !e.isFull() && !(kind == Kind.APPEND && e.is(DBOPFAILED));
    }

    private boolean isEndless() {
        return kind == Kind.ENDLESS || kind == Kind.LEASED;
    }
}
