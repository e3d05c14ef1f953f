package sierradb.client;

import java.lang.System.Logger.Level;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.atomic.AtomicReference;

/**
 * The threads that handle the events of a {@link Group}. A worker renews its leases in the background, never begins an
 * event whose lease has ended, and outlasts any outage. It stops if a node reports a permanent error or the handler
 * throws an {@link Error}; that is logged, and completes {@link #done()} when the running handlers have ended.
 *
 * <p>The worker renews its leases about once a second. If it has lost one, it starts no further event of that stream,
 * but still sends the result of a running handler to the group. One read takes at most 100 events for each handler that
 * may run at once, and 1,000 in all. An event that the worker can't decode is a failed try. The wait of a
 * {@link LaterException} lasts at least 100 milliseconds, and does not count as lag. The worker waits for a call of
 * {@link Once} that its handler has left running.
 *
 * <p>A stopped worker ends within a second after its handlers have returned. If its node does not answer, that can take
 * up to about 45 seconds with the default timeouts.
 */
public final class Worker implements AutoCloseable {
    // This bounds how long an idle worker takes to stop.
    private static final int BLOCK_MILLIS = 1000;
    // A worker that runs until the end looks at the state of the group after this time.
    private static final int UNTIL_END_BLOCK_MILLIS = 100;

    private final Pool pool;
    private final String group;
    private final String consumer;
    private final WorkerOptions options;
    private final Handler<Job> handler;
    private final boolean untilEnd;
    private final HeldJobs held;
    private final Leases leases;
    private final Loop loop;
    private final AtomicReference<Throwable> fatal = new AtomicReference<>(); // the first error that stops the worker
    private int handlerThreads; // only the loop uses it

    Worker(Pool shared, String group, WorkerOptions options, Handler<Job> handler, boolean untilEnd) {
        this.group = group;
        this.options = options;
        this.handler = handler;
        this.untilEnd = untilEnd;
        consumer = options.consumerName();
        pool = shared.dedicated();
        held = new HeldJobs(options);
        leases = new Leases(pool, group, options, untilEnd ? Call.Kind.LEASED_UNTIL_END : Call.Kind.LEASED, held);
        loop = new Loop("sierradb-worker-" + group, pool.errorLog(), this::run, this::stop);
    }

    /** Returns a future that completes when the worker has stopped, exceptionally if an error has stopped it. */
    public CompletableFuture<Void> done() {
        return loop.done();
    }

    /**
     * Stops the worker, and waits until the handlers have finished their events. The worker's other events return to
     * the group without using up a try. A handler's call does not wait.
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
        boolean hasEnded = false;
        try {
            start("outcomes", this::report);
            hasEnded = read();
        } catch (RuntimeException | Error e) {
            stopFor(e);
        }
        stop();
        held.close();
        leases.close();
        if (fatal.get() instanceof Error error) {
            throw error;
        }
        if (fatal.get() instanceof RuntimeException error) {
            throw error;
        }
        if (untilEnd && !hasEnded) { // it must not take a closed client for the end
            throw SierraException.closed();
        }
        return null;
    }

    /** Reads until the worker is stopped. Returns true if it has instead reached the end that it should run to. */
    private boolean read() {
        for (int count = held.awaitRoom(); count > 0; count = held.awaitRoom()) {
            pool.endLeasesExcept(held.connections());
            Command read = new Command("EGREAD", group, consumer, "COUNT", count)
                    .block(untilEnd ? UNTIL_END_BLOCK_MILLIS : BLOCK_MILLIS);
            List<Reply> events = leases.read(options.concurrency() > 1 ? read.add("WITHSUSPECT") : read)
                    .get("events").list();
            if (!events.isEmpty()) {
                receive(events);
            } else if (untilEnd && held.isEmpty() && hasEnded()) {
                return true;
            }
        }
        return false;
    }

    private void receive(List<Reply> events) {
        List<Job> jobs = events.stream().map(leased -> new Job(leased, options.idsOfOr(group))).toList();
        boolean isSuspect = events.get(0).get("suspect").isSet(); // such a job has a reply of its own
        int busy = held.receive(jobs, isSuspect, pool.beginLeases());
        for (; handlerThreads < busy; handlerThreads++) {
            start("handler-" + handlerThreads, this::handleJobs);
        }
    }

    private boolean hasEnded() {
        Reply state = leases.read(new Command("EGROUP", "STATE", group));
        return state.get("lag").number() == 0 && state.get("delayed").number() == 0 && state.get("due_ms").isNull();
    }

    private void handleJobs() {
        for (HeldJob job = held.awaitJob(); job != null; job = held.awaitJob()) {
            Thread.interrupted(); // the last handler may have left the status set
            handle(job);
        }
    }

    private void handle(HeldJob job) {
        try {
            new Handling(pool, job.job(), handler).run(group);
        } catch (LaterException later) {
            held.fail(job, later);
            return;
        } catch (Throwable e) {
            fail(job, e);
            return;
        }
        held.succeed(job);
    }

    /** An Error is a failed try, too. Otherwise its event would stop every further worker. */
    private void fail(HeldJob job, Throwable error) {
        try {
            if (error instanceof Error) {
                stopFor(error);
            }
            Event event = job.job().event();
            pool.errorLog().log(Level.WARNING, "event " + event + " (" + event.id() + ") of group " + group
                    + " has failed in try " + job.job().tries(), error);
        } finally {
            held.fail(job, error);
        }
    }

    private void report() {
        OutcomeReporter reporter = new OutcomeReporter(group, options, held, leases, pool.mistakes());
        boolean renews = false;
        for (HeldJobs.Outcomes outcomes = held.awaitOutcomes(); outcomes != null; outcomes = held.awaitOutcomes()) {
            try {
                reporter.report(outcomes);
                if (!renews && held.timeoutNanos() > 0) {
                    renews = true;
                    start("leases", leases::keepRenewing);
                    start("pings", leases::keepPinging);
                }
            } catch (RuntimeException | Error e) {
                SierraDB.LOG.log(Level.DEBUG, "a worker of group " + group + " could not report on its events", e);
                if (held.noteRefusal()) {
                    stopFor(e);
                }
            }
        }
    }

    /** Starts a further thread of the worker. It is a Loop, so that a handler's call of close does not wait. */
    private void start(String name, Runnable task) {
        new Loop(loop.getName() + "-" + name, pool.errorLog(), () -> {
            try {
                task.run();
            } catch (RuntimeException | Error e) {
                stopFor(e);
            }
            return null;
        }, this::stop).start();
    }

    /** Once the worker is stopped, a request that fails is no error of the worker. */
    private void stopFor(Throwable error) {
        if (!(error instanceof SierraException && pool.isStopped())) {
            fatal.compareAndSet(null, error);
        }
        stop();
    }

    private void stop() {
        leases.stop();
        held.stop();
    }
}
