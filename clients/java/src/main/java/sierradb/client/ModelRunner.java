package sierradb.client;

import java.lang.System.Logger.Level;
import java.sql.Connection;
import java.sql.SQLException;
import java.sql.SQLNonTransientConnectionException;
import java.sql.SQLTransientConnectionException;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;

/** One instance of a read model. docs/decisions/0277 explains the algorithm. */
final class ModelRunner {
    // A standby takes over once the checkpoint has stood still for so many looks.
    private static final int LOOKS = 3;
    private static final long LOOK_MILLIS = 500;
    private static final int TRIES_UNTIL_END = 3;
    // A connection has failed, or PostgreSQL is stopping or starting.
    private static final String OUTAGE_STATES = "08...|57P0.";
    private static final Set<String> FINAL = Set.of(SierraException.WRONGPOS, ReadModel.INCONSISTENT,
            SierraException.INVALIDARG, SierraException.SYNTAX, SierraException.NOPERM, SierraException.NOAUTH,
            SierraException.WRONGPASS, SierraException.INCOMPLETE);

    private final Pool pool;
    private final WriteCheck writes = new WriteCheck();
    private final RunCheckpoint checkpoint;
    private final Projection projection;
    private final FilterChange filter;
    private final AtomicReference<String> failure;
    private final Commits commits;
    private final Backlog goal; // null if the runner does not end when it has caught up
    private final CountDownLatch stopping = new CountDownLatch(1);
    private volatile Pool own;
    private ModelReports reports; // on the connection of the current turn
    private FilterChange.Checked at; // the checkpoint, as this instance has last seen it
    private Event last; // that a handler has got in the current try
    private int failures; // since the last progress
    private boolean inOutage; // the last try has not reached the database

    ModelRunner(Pool pool, Checkpoint checkpoint, Projection projection, FilterChange filter,
            AtomicReference<String> failure, Commits commits, Backlog goal) {
        this.pool = pool;
        this.checkpoint = new RunCheckpoint(checkpoint, projection, writes);
        this.projection = projection;
        this.filter = filter;
        this.failure = failure;
        this.commits = commits;
        this.goal = goal;
    }

    Void run() throws Exception {
        while (!isStopping()) {
            own = pool.dedicated(checkpoint.name());
            reports = new ModelReports(own);
            try {
                if (takeTurn()) {
                    return null;
                }
            } catch (Exception e) {
                reports.failure(e);
                backOff(e);
            } finally {
                own.close();
            }
        }
        if (goal != null) {
            throw SierraException.closed();
        }
        return null;
    }

    void stop() {
        stopping.countDown();
        if (own != null) {
            own.close();
        }
    }

    private boolean isStopping() {
        return stopping.getCount() == 0;
    }

    /** Applies events, or stands by, and returns whether the goal is reached. */
    private boolean takeTurn() throws Exception {
        try {
            return follow() || standBy();
        } catch (IncompleteHistoryException e) {
            if (checkpoint.load().equals(at.stored())) {
                throw e;
            }
            return false; // another instance may have applied the events before their trim
        }
    }

    /** Applies events until another instance is faster, and returns whether it has reached the goal. */
    private boolean follow() throws Exception {
        at = filter.check(checkpoint.load(), new Backlog(own, projection.filter(), e -> true, false, own.patience()));
        Selection selection = Selection.all().matching(projection.filter()).withEventPositions();
        Pages pages = new Pages(own, goal == null ? selection : selection.untilEnd(), at.position(), Pages::abort);
        pages.refuseTrimmed(projection.refusesTrimmed());
        pages.keepPool(); // for the reports
        List<Event> events = new ArrayList<>(); // between pages, those of a transaction that may go on
        while (!isStopping()) {
            Page page = pages.read(true);
            if (page == null) {
                return goal != null;
            }
            events.addAll(page.events());
            boolean whole = page.caughtUp() || events.isEmpty();
            List<Event> batch = whole ? events : events.subList(0, startOfTransaction(events, events.size() - 1));
            if (!whole && batch.isEmpty()) {
                continue;
            }
            boolean won = commit(batch, whole ? page.position() : endOf(batch));
            reports.progress();
            writes.report(checkpoint.name());
            if (!won) {
                return false;
            }
            batch.clear();
            if (goal != null && goal.mayEndBefore(at.position()) && goal.search(at.position()).isEmpty()) {
                return true;
            }
        }
        return false;
    }

    /** Returns false if the checkpoint was elsewhere. It halves a batch that fails, down to one transaction. */
    private boolean commit(List<Event> events, Position position) throws Exception {
        String from = at.stored();
        FilterChange.Checked to = filter.after(at, events, position);
        last = null;
        long watched = writes.isActive() ? events.stream().filter(projection::selects).count() : 0;
        Handler<Connection> work = sql -> projection.apply(sql, events, e -> last = e);
        try {
            // An idle instance looks, too: the database may have lost commits, in a failover or a restore.
            boolean won = to.stored().equals(from) ? checkpoint.load().equals(from)
                    : checkpoint.swap(from, to.stored(), watched, work);
            if (won) {
                if (!to.stored().equals(from)) {
                    commits.note(to.position());
                }
                logBeginning(Position.parse(from), Position.parse(to.stored()));
            }
            at = to;
            failures = 0;
            inOutage = false;
            failure.set(null);
            return won;
        } catch (Exception | AssertionError | LinkageError | StackOverflowError e) {
            if (e instanceof SierraException refusal && refusal.is(ReadModel.INCONSISTENT)) {
                throw e;
            }
            if (last != null) {
                writes.noteRetry();
            }
            if (!checkpoint.load().equals(from)) { // a conflict, or a commit whose reply was lost
                return false;
            }
            if (last == null || SqlSession.isSilence(e)) {
                throw e;
            }
            int middle = startOfTransaction(events, events.size() / 2);
            int cut = middle > 0 ? middle : startOfTransaction(events, events.size() - 1);
            if (cut == 0) {
                reports.stuck(last, ErrorLog.WITHOUT_TEXTS.describe(e));
                throw stuck(events, e);
            }
            List<Event> first = events.subList(0, cut);
            return commit(first, endOf(first)) && commit(events.subList(cut, events.size()), position);
        }
    }

    private SierraException stuck(List<Event> transaction, Throwable cause) {
        String text = "the read model " + checkpoint.name() + " can't apply the transaction of " + describe(last) + ": "
                + ErrorLog.WITHOUT_TEXTS.describe(cause) + "\nCorrect this reader and deploy it. Only as a last "
                + "resort, correct the event by replacing it: see \"Correct a wrong event\" in docs/guides/changes.md";
        if (Skip.isAllowed(transaction)) {
            text += "\nTo go on without this transaction, which a rebuild meets again, call skip, or run:\n"
                    + checkpoint.statement(at.stored(), filter.after(at, transaction, endOf(transaction)).stored());
        }
        return new SierraException(ReadModel.STUCK, text, cause);
    }

    /** Reports a first batch that is wrong for tables with older rows. */
    private void logBeginning(Position from, Position to) {
        String model = "the read model " + checkpoint.name();
        if (!from.isExact()) {
            SierraDB.LOG.log(Level.WARNING, model + " has no checkpoint, and starts from the first event");
        } else if (from.digest().isEmpty() && !to.digest().isEmpty()) {
            SierraDB.LOG.log(Level.WARNING,
                    model + " continues with a new filter, and keeps the rows of earlier events");
        }
    }

    /** Waits while another instance moves the checkpoint, and returns whether that one has reached the goal. */
    private boolean standBy() throws Exception {
        own.close(); // the node would report an idle connection as a stuck reader
        String seen = null;
        int looks = 0;
        while (!isStopping()) {
            String now = checkpoint.load();
            if (goal != null && goal.search(filter.check(now, goal).position()).isEmpty()) {
                return true;
            }
            looks = now.equals(seen) ? looks + 1 : 0;
            seen = now;
            if (looks > LOOKS) {
                break;
            }
            if (looks == LOOKS) {
                checkpoint.awaitLock(now); // the other instance may only be slow
            } else {
                stopping.await(LOOK_MILLIS, TimeUnit.MILLISECONDS);
            }
        }
        return false;
    }

    /** Logs a failure and pauses, or throws the error that ends the runner. */
    private void backOff(Exception error) throws Exception {
        if (isStopping()) {
            return;
        }
        String before = failure.getAndSet(error.toString());
        boolean repeats = error.toString().equals(before);
        // The text of an outage varies, as by the milliseconds that a pool has waited.
        boolean news = isOutage(error) ? !inOutage : !repeats || failures % 30 == 0;
        inOutage = isOutage(error);
        failures++;
        if (failures == TRIES_UNTIL_END) { // a model that stays stuck completes no batch
            writes.report(checkpoint.name());
        }
        boolean incurable = error instanceof SierraException e && FINAL.contains(e.code());
        if (incurable || error instanceof InterruptedException || (goal != null && failures == TRIES_UNTIL_END)) {
            throw error;
        }
        String text = "the read model " + checkpoint.name() + " will try again";
        if (news && !repeats && error instanceof SierraException e && e.is(ReadModel.STUCK)) {
            pool.errorLog().log(Level.WARNING, text + ": " + e.getMessage() + "\nThe cause", e.getCause());
        } else if (news && !repeats && !inOutage) {
            // The runner's own statements have no data of events.
            (error instanceof SierraException ? pool.errorLog() : new ErrorLog(true)).log(Level.WARNING, text, error);
        } else if (news) {
            SierraDB.LOG.log(Level.WARNING, text + " after " + withDatabaseError(error));
        }
        stopping.await(Math.min(50L << Math.min(failures, 6), 2000), TimeUnit.MILLISECONDS);
    }

    private static boolean isOutage(Exception error) {
        return error instanceof SQLTransientConnectionException || error instanceof SQLNonTransientConnectionException
                || error instanceof SQLException e && String.valueOf(e.getSQLState()).matches(OUTAGE_STATES);
    }

    /** A pool wraps the error of the database, often in a text that does not say what is wrong. */
    private static String withDatabaseError(Throwable error) {
        boolean wraps = !(error instanceof SierraException) && error.getCause() != null;
        return wraps ? error + ", caused by " + error.getCause() : error.toString();
    }

    static Position endOf(List<Event> events) {
        return events.get(events.size() - 1).position().orElseThrow();
    }

    private static int startOfTransaction(List<Event> events, int inside) {
        int i = inside;
        while (i > 0 && events.get(i - 1).transaction().equals(events.get(i).transaction())) {
            i--;
        }
        return i;
    }

    static String describe(Event e) {
        return "the event " + e.id() + " (" + e.name() + ", version " + e.version() + " of " + e.stream() + ")";
    }
}
