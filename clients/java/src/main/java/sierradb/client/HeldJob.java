package sierradb.client;

import java.time.Duration;
import java.util.UUID;

/** A job and the state of its lease, from its reply until the group knows its outcome. {@link HeldJobs} guards it. */
final class HeldJob {
    // After so many confirmations a job begins, although each reply was out of date when it came.
    private static final int CONFIRMATIONS_MAX = 3;

    /** What the jobs of one reply share. Their leases end with the connection. */
    record Delivery(Connection connection, long arrivedNanos) {
    }

    /** Streams with one id under different partition keys are different streams. */
    record StreamKey(UUID partitionKey, String id) {
    }

    private final Job job;
    private final Delivery delivery;
    private final long number;
    private final StreamKey stream;
    private long renewed;
    private int lateRenewals;
    private long began;
    private boolean isInHandler;
    private boolean isOverdue;

    HeldJob(Job job, Delivery delivery, long number) {
        this.job = job;
        this.delivery = delivery;
        this.number = number;
        stream = new StreamKey(job.event().partitionKey(), job.event().stream());
        renewed = delivery.arrivedNanos();
    }

    Job job() {
        return job;
    }

    String receipt() {
        return job.receipt();
    }

    Delivery delivery() {
        return delivery;
    }

    /** Returns its place in the order in which the worker has got its jobs. */
    long number() {
        return number;
    }

    StreamKey stream() {
        return stream;
    }

    Duration sinceArrival() {
        return Duration.ofNanos(System.nanoTime() - delivery.arrivedNanos());
    }

    long nanosSinceRenewal() {
        return System.nanoTime() - renewed;
    }

    /** Returns whether the lease may be about to end, as after a pause of the JVM, or if the timeout is not known. */
    boolean isInDoubt(long timeoutNanos) {
        return lateRenewals < CONFIRMATIONS_MAX && nanosSinceRenewal() >= timeoutNanos / 3 * 2;
    }

    void begin(long timeoutNanos) {
        began = System.nanoTime();
        isInHandler = true;
        job.leaseUntil(new Deadline(renewed + timeoutNanos));
    }

    /** Returns the nanoseconds that the handler has taken. */
    long end() {
        isInHandler = false;
        return System.nanoTime() - began;
    }

    /** Notes that a renewal which was sent at some time has found the lease. */
    void renew(long sent, long timeoutNanos) {
        if (sent - renewed > 0) {
            renewed = sent;
        }
        if (isInDoubt(timeoutNanos)) {
            lateRenewals++;
        }
        if (isInHandler) {
            job.leaseUntil(new Deadline(renewed + timeoutNanos));
        }
    }

    /** Tells a running handler that its lease has ended. */
    void lose() {
        if (isInHandler) {
            job.leaseUntil(Deadline.after(Duration.ZERO));
        }
    }

    /** Gives the job up if its handler has reached a limit, and returns true the first time. */
    boolean becomesOverdue(Duration maxLease) {
        if (isOverdue || !isInHandler || Duration.ofNanos(System.nanoTime() - began).compareTo(maxLease) < 0) {
            return false;
        }
        isOverdue = true;
        return true;
    }

    /** Returns whether the worker has given the job up. Its handler may never end. */
    boolean isOverdue() {
        return isOverdue && isInHandler;
    }
}
