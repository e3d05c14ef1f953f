package sierradb.client;

import java.lang.System.Logger.Level;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;

/** Renews a worker's leases from a second thread and connection, while the worker is busy with a handler or a node. */
final class Leases {
    private static final int CONFIRMATIONS_MAX = 3;
    private static final int PING_MILLIS = 3000; // less than the idle timeout of a load balancer

    private final Pool pool;
    private final Pool reading; // has the connection with which the leases end
    private final String group;
    private final long renewalNanos;
    private volatile Batch current;
    private volatile long timeoutNanos; // of the group; 0 until a node has told it
    private boolean started;

    Leases(Pool pool, Pool reading, String group, Duration renewal) {
        this.pool = pool;
        this.reading = reading;
        this.group = group;
        renewalNanos = renewal.toNanos();
    }

    /** Returns the jobs as a batch, whose leases are renewed from now on. */
    Batch keep(List<Job> jobs) {
        Batch batch = new Batch(jobs);
        if (timeoutNanos > 0) {
            batch.assume(timeoutNanos);
        }
        current = batch;
        return batch;
    }

    /**
     * Renews leases that may be about to end, as after a pause of the JVM. A reply that has taken long may be out of
     * date itself, so it asks again.
     */
    void confirm(Batch batch, Function<Command, Reply> node) {
        for (int i = 0; i < CONFIRMATIONS_MAX && batch.nanosSinceRenewal() >= timeoutNanos / 3 * 2; i++) {
            renew(batch, node);
        }
        if (!started) { // only now it is known how often to renew
            started = true;
            start(this::run, "sierradb-leases-");
            start(this::ping, "sierradb-pings-"); // a renewal may wait for longer than an idle timeout
        }
    }

    private void start(Runnable task, String prefix) {
        Thread thread = new Thread(task, prefix + group);
        thread.setDaemon(true);
        thread.start();
    }

    private void ping() {
        while (pool.pause(PING_MILLIS)) {
            reading.ping();
        }
    }

    void acknowledge(Batch batch, Function<Command, Reply> node) {
        List<String> receipts = batch.unacknowledged();
        if (!receipts.isEmpty()) {
            node.apply(new Command("EGACK", group, receipts));
            batch.acknowledged(receipts);
        }
    }

    /** Acknowledges the jobs that are done, and returns those that the worker will not begin to the group. */
    void settle(Batch batch, Function<Command, Reply> node) {
        acknowledge(batch, node);
        List<String> receipts = batch.unreleased();
        if (!receipts.isEmpty()) {
            node.apply(new Command("EGRELEASE", group, receipts));
            batch.released(receipts);
        }
    }

    void close() {
        pool.close();
    }

    private void run() {
        Function<Command, Reply> node = this::ask;
        while (pool.pause(Math.max(1, TimeUnit.NANOSECONDS.toMillis(intervalNanos() / 2)))) {
            Batch batch = current;
            if (!batch.isKept() || batch.nanosSinceRenewal() < intervalNanos()) {
                continue;
            }
            try {
                if (batch.isOverdue()) {
                    SierraDB.LOG.log(Level.WARNING, "a handler of group " + group + " takes longer than maxLease");
                    batch.giveUp();
                } else {
                    renew(batch, node);
                    batch.dropWaitingIfSlow();
                }
                settle(batch, node);
            } catch (SierraException e) {
                // The next round tries again, and the worker confirms its leases before it begins a job.
                SierraDB.LOG.log(Level.DEBUG, "the leases of group " + group + " were not renewed", e);
            }
        }
    }

    /** Uses the worker's own connection if the node has no room for a second one. */
    Reply ask(Command command) {
        try {
            return new Call(pool, command, Call.Kind.SINGLE_TRY).run();
        } catch (SierraException e) {
            Connection own = reading.leasing().filter(connection -> e.isFull()).orElseThrow(() -> e);
            return own.exchange(command, Call.TIMEOUT_MAX_MILLIS);
        }
    }

    private long intervalNanos() {
        return Math.min(renewalNanos, timeoutNanos / 3);
    }

    private void renew(Batch batch, Function<Command, Reply> node) {
        long sent = System.nanoTime();
        Reply reply = node.apply(new Command("EGEXTEND", group, batch.receipts()));
        timeoutNanos = reply.get("timeout_ms").millis().toNanos();
        batch.renewed(sent, reply.get("receipts").list(Reply::text), new Deadline(sent + timeoutNanos));
    }
}
