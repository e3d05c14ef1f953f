package sierradb.client;

import java.lang.System.Logger.Level;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;

/**
 * A thread that handles the events of a {@link Group}. It renews its leases in the background, never begins an event
 * whose lease has ended, and outlasts any outage. It stops if a node reports a permanent error or the handler throws
 * an {@link Error}; that is logged, and completes {@link #done()}.
 */
public final class Worker implements AutoCloseable {
    // This bounds how long an idle worker takes to stop.
    private static final int BLOCK_MILLIS = 1000;
    // A worker that runs until the end looks at the state of the group after this time.
    private static final int UNTIL_END_BLOCK_MILLIS = 100;
    // While more jobs wait, acknowledgements are gathered for this long.
    private static final Duration ACKNOWLEDGE_EVERY = Duration.ofMillis(100);
    private static final int REASON_BYTES_MAX = 1024;

    private final Pool pool;
    private final String group;
    private final String consumer;
    private final WorkerOptions options;
    private final Handler<Job> handler;
    private final boolean untilEnd;
    private final Leases leases;
    private final Loop loop;

    Worker(Pool shared, String group, WorkerOptions options, Handler<Job> handler, boolean untilEnd) {
        this.group = group;
        this.options = options;
        this.handler = handler;
        this.untilEnd = untilEnd;
        consumer = options.consumerName();
        pool = shared.dedicated();
        leases = new Leases(shared.dedicated(), pool, group, options.renewal());
        loop = new Loop("sierradb-worker-" + group, pool.errorLog(), this::run, pool::stop);
    }

    /** Returns a future that completes when the worker has stopped, exceptionally if an error has stopped it. */
    public CompletableFuture<Void> done() {
        return loop.done();
    }

    /**
     * Stops the worker, and waits until the handler has finished its event. The worker's other events return to the
     * group without using up a try. A handler's call does not wait.
     */
    @Override
    public void close() {
        loop.requestStop();
        loop.awaitEnd();
    }

    Loop loop() {
        return loop;
    }

    /** Waits until the worker has stopped, and throws the error that has stopped it. An interrupt stops it. */
    void join() {
        try {
            done().get();
        } catch (InterruptedException e) {
            loop.requestStop();
            throw SierraException.interrupted(e);
        } catch (ExecutionException e) {
            if (e.getCause() instanceof Error error) {
                throw error;
            }
            throw (RuntimeException) e.getCause();
        }
    }

    private Void run() {
        Batch batch = new Batch(List.of());
        try {
            while (!pool.isStopped()) {
                pool.endLeases();
                List<Job> jobs = read();
                if (untilEnd && jobs.isEmpty() && hasEnded()) {
                    return null;
                }
                pool.beginLeases();
                batch = leases.keep(jobs);
                work(batch);
            }
            throw SierraException.closed();
        } catch (SierraException e) {
            // A worker that should run until the end must not take a closed client for the end.
            if (!e.is(SierraException.CLOSED) || untilEnd) {
                throw e;
            }
            return null;
        } finally {
            leave(batch);
        }
    }

    private List<Job> read() {
        Command read = new Command("EGREAD", group, consumer, "COUNT", options.count())
                .block(untilEnd ? UNTIL_END_BLOCK_MILLIS : BLOCK_MILLIS);
        return call(read).get("events").list(leased -> new Job(leased, options.idsOfOr(group)));
    }

    private boolean hasEnded() {
        Reply state = call(new Command("EGROUP", "STATE", group));
        return state.get("lag").number() == 0 && state.get("delayed").number() == 0 && state.get("due_ms").isNull();
    }

    private void work(Batch batch) {
        Deadline acknowledge = Deadline.after(ACKNOWLEDGE_EVERY);
        while (batch.hasWaiting()) {
            leases.confirm(batch, this::call);
            if (pool.isStopped()) {
                return;
            }
            Job job = batch.begin(options);
            if (job != null) {
                handle(batch, job);
            }
            if (acknowledge.passed()) {
                leases.acknowledge(batch, this::call);
                acknowledge = Deadline.after(ACKNOWLEDGE_EVERY);
            }
        }
        leases.settle(batch, this::call);
        batch.giveUp();
    }

    private void handle(Batch batch, Job job) {
        try {
            new Handling(pool, job, handler).run(group);
            batch.succeed();
        } catch (LaterException later) {
            postpone(batch, job, later);
        } catch (Exception e) {
            fail(batch, job, e);
        } catch (Error e) {
            pool.stop();
            try {
                fail(batch, job, e); // without a failure, the event would stop every further worker, too
            } catch (SierraException unsent) {
                e.addSuppressed(unsent);
            }
            throw e;
        }
    }

    /** Has an event delivered again later. */
    private void postpone(Batch batch, Job job, LaterException later) {
        if (later.pausesGroup() && pauseGroup(later)) {
            batch.dropUnfinished(); // only now, because another worker would take the job before the pause
            return;
        }
        batch.fail();
        call(new Command("EGRELEASE", group, "DELAY", later.delayMillis(), job.receipt()));
    }

    /** Tries once, because a pause needs all buckets. A timeout on the worker's own connection would end its leases. */
    private boolean pauseGroup(LaterException later) {
        Thread.interrupted(); // a handler may have left the status set
        try {
            leases.ask(new Command("EGROUP", "PAUSE", group, "FOR", later.delayMillis()));
            return true;
        } catch (SierraException e) {
            pool.mistakes().warn("a handler could not pause the group \"" + group + "\", so its jobs are postponed "
                    + "singly; the cause is " + e.getMessage());
            return false;
        }
    }

    private void fail(Batch batch, Job job, Throwable error) {
        batch.fail();
        pool.errorLog().log(Level.WARNING,
                "event " + job.event() + " (" + job.event().id() + ") of group " + group + " has failed in try "
                        + job.tries(), error);
        List<?> outcome = error instanceof ParkException ? List.of("PARK")
                : List.of("DELAY", options.delayMillis(job.tries()));
        String reason = Command.cut(ErrorLog.reasonOf(error), REASON_BYTES_MAX);
        call(new Command("EGFAIL", group, job.receipt(), outcome, "REASON", reason));
    }

    /** Gives back what is not done. It waits for no node that is away: the group then delivers the events again. */
    private void leave(Batch batch) {
        pool.stop();
        batch.giveUp();
        try {
            leases.settle(batch, this::call);
        } catch (SierraException e) {
            SierraDB.LOG.log(Level.DEBUG, "a worker of group " + group + " could not give its events back", e);
        } finally {
            leases.close();
            pool.close();
        }
    }

    private Reply call(Command command) {
        Thread.interrupted(); // a handler may have left the status set, and only close stops a worker
        return new Call(pool, command, untilEnd ? Call.Kind.LEASED_UNTIL_END : Call.Kind.LEASED).run();
    }
}
