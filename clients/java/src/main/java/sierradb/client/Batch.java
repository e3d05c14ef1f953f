package sierradb.client;

import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Collection;
import java.util.Deque;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.function.BooleanSupplier;

/** The jobs of one reply and their leases. A worker shares it with the thread that renews the leases. */
final class Batch {
    private final List<Job> jobs;
    private final Deque<Job> waiting;
    private final Set<String> unacknowledged = new LinkedHashSet<>();
    private final Set<String> unreleased = new LinkedHashSet<>();
    private long renewed = System.nanoTime();
    private Deadline leaseEnd;
    private Job running;
    private Deadline overdue;
    private BooleanSupplier slow;
    private boolean kept;

    Batch(List<Job> jobs) {
        this.jobs = jobs;
        waiting = new ArrayDeque<>(jobs);
        kept = !jobs.isEmpty();
    }

    List<String> receipts() {
        return jobs.stream().map(Job::receipt).toList();
    }

    synchronized boolean hasWaiting() {
        return !waiting.isEmpty();
    }

    /** Returns whether the leases should still be renewed. */
    synchronized boolean isKept() {
        return kept;
    }

    synchronized long nanosSinceRenewal() {
        return System.nanoTime() - renewed;
    }

    /** Returns the next job whose lease is not known to have ended, or null. */
    synchronized Job begin(WorkerOptions options) {
        running = waiting.poll();
        overdue = Deadline.after(options.maxLease());
        long began = System.nanoTime();
        slow = () -> options.isSlow(Duration.ofNanos(System.nanoTime() - began));
        if (running != null) {
            running.leaseUntil(leaseEnd);
        }
        return running;
    }

    synchronized void succeed() {
        unacknowledged.add(running.receipt());
        running = null;
    }

    /** Ends the running job. The later events of its stream return to the group with it. */
    synchronized void fail() {
        waiting.removeIf(running::isOfStream);
        running = null;
    }

    /** Ends the running job, and leaves it and the jobs that have not begun to other workers. */
    synchronized void dropUnfinished() {
        unreleased.add(running.receipt());
        running = null;
        dropWaiting();
    }

    synchronized boolean isOverdue() {
        return running != null && overdue.passed();
    }

    /** Leaves the jobs that have not begun to other workers, if the running one has taken a second. */
    synchronized void dropWaitingIfSlow() {
        if (running != null && slow.getAsBoolean()) {
            dropWaiting();
        }
    }

    /** Ends the renewals, and leaves the jobs that have not begun to other workers. */
    synchronized void giveUp() {
        dropWaiting();
        kept = false;
    }

    private void dropWaiting() {
        waiting.forEach(job -> unreleased.add(job.receipt()));
        waiting.clear();
    }

    synchronized List<String> unreleased() {
        return List.copyOf(unreleased);
    }

    synchronized void released(List<String> receipts) {
        receipts.forEach(unreleased::remove);
    }

    synchronized List<String> unacknowledged() {
        return List.copyOf(unacknowledged);
    }

    synchronized void acknowledged(List<String> receipts) {
        receipts.forEach(unacknowledged::remove);
    }

    /** Notes the reply to a renewal: when it was sent, which leases last, and until when. */
    synchronized void renewed(long sent, Collection<String> receipts, Deadline end) {
        Set<String> held = new HashSet<>(receipts);
        waiting.removeIf(job -> !held.contains(job.receipt()));
        if (sent - renewed >= 0) {
            renewed = sent;
            leaseEnd = end;
        }
        if (running != null) {
            running.leaseUntil(held.contains(running.receipt()) ? leaseEnd : Deadline.after(Duration.ZERO));
        }
    }

    /** Sets the end of the leases from the timeout that an earlier renewal has reported. */
    synchronized void assume(long timeoutNanos) {
        leaseEnd = new Deadline(renewed + timeoutNanos);
    }
}
