package sierradb.client;

import java.lang.System.Logger.Level;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Lock;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Function;

/**
 * A worker's two connections, and the renewal of its leases. The leases end with the connection that reads. The second
 * one has the requests that must not wait behind a read.
 */
final class Leases {
    private static final Duration PING_EVERY = Duration.ofSeconds(3); // less than the idle timeout of a load balancer

    private final Pool reading;
    private final Pool second;
    private final Lock secondInUse = new ReentrantLock(true);
    private final String group;
    private final WorkerOptions options;
    private final Call.Kind kind;
    private final HeldJobs held;
    private final CountDownLatch closed = new CountDownLatch(1);
    private volatile Deadline nextPing = Deadline.after(PING_EVERY); // on the second connection

    Leases(Pool reading, String group, WorkerOptions options, Call.Kind kind, HeldJobs held) {
        this.reading = reading;
        this.group = group;
        this.options = options;
        this.kind = kind;
        this.held = held;
        second = reading.dedicated();
    }

    /** Sends a command on the connection that reads, and outlasts an outage. */
    Reply read(Command command) {
        return new Call(reading, command, kind).run();
    }

    /** Sends a command about jobs, and outlasts an outage. */
    Reply tell(Command command) {
        if (options.concurrency() == 1) { // such a worker never reads while it holds jobs
            return read(command);
        }
        try {
            return ask(command);
        } catch (SierraException e) {
            // The retries take no turns with the renewals, so that one unavailable bucket ends no lease in the others.
            return new Call(second, command, kind).run();
        }
    }

    /** Makes one try on the second connection, or on the first if the node has no room for another. */
    Reply ask(Command command) {
        secondInUse.lock();
        try {
            nextPing = Deadline.after(PING_EVERY);
            return new Call(second, command, Call.Kind.SINGLE_TRY).run();
        } catch (SierraException e) {
            Connection own = reading.leasing().filter(connection -> e.isFull()).orElseThrow(() -> e);
            return own.exchange(command, Call.TIMEOUT_MAX_MILLIS);
        } finally {
            secondInUse.unlock();
        }
    }

    /** Renews all leases, because the next job must not begin otherwise. */
    void confirm() {
        renew(held.toRenew(0), this::tell);
    }

    /** Renews the leases until the worker has ended. It needs the group's timeout, which {@link #confirm} learns. */
    void keepRenewing() {
        while (pause(intervalNanos() / 2)) {
            for (int n = held.giveUpOverdue(); n > 0; n--) {
                SierraDB.LOG.log(Level.WARNING, "a handler of group " + group + " takes longer than maxLease");
            }
            try {
                renew(held.toRenew(intervalNanos()), this::ask);
                if (options.concurrency() > 1 && nextPing.passed()) {
                    ask(new Command("PING"));
                }
            } catch (SierraException e) {
                // The next round tries again, and the worker confirms its leases before it begins a job.
                SierraDB.LOG.log(Level.DEBUG, "the leases of group " + group + " were not renewed", e);
            }
        }
    }

    /** Keeps the leases' connections from being idle. A renewal may wait for longer than an idle timeout. */
    void keepPinging() {
        while (pause(PING_EVERY.toNanos())) {
            reading.ping();
        }
    }

    /** Ends all retries. The renewals go on, because handlers may still be running. */
    void stop() {
        reading.stop();
        second.stop();
    }

    void close() {
        closed.countDown();
        second.close();
        reading.close();
    }

    private boolean pause(long nanos) {
        try {
            return !closed.await(Math.max(nanos, TimeUnit.MILLISECONDS.toNanos(1)), TimeUnit.NANOSECONDS);
        } catch (InterruptedException e) {
            throw SierraException.interrupted(e);
        }
    }

    private long intervalNanos() {
        return Math.min(options.renewal().toNanos(), held.timeoutNanos() / 3);
    }

    private void renew(List<HeldJob> jobs, Function<Command, Reply> node) {
        if (!jobs.isEmpty()) {
            long sent = System.nanoTime();
            Reply reply = node.apply(new Command("EGEXTEND", group, jobs.stream().map(HeldJob::receipt).toList()));
            held.noteRenewal(jobs, sent, Set.copyOf(reply.get("receipts").list(Reply::text)),
                    reply.get("timeout_ms").millis(), reply.get("tries").numberOr(0));
        }
    }
}
