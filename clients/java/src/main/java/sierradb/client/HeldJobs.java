package sierradb.client;

import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.locks.Condition;
import java.util.concurrent.locks.Lock;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * All jobs that a worker holds, and the decisions when it reads, begins a job, and reports outcomes. The threads of the
 * worker share nothing else. They wait here for their next task, and never hold the lock during a request or a handler.
 */
final class HeldJobs {
    // While their streams have further jobs, acknowledgements are gathered for this long.
    private static final Duration ACKNOWLEDGE_EVERY = Duration.ofMillis(100);
    // This limits the jobs that pile up in long streams, or await their acknowledgement. A command takes 10,000.
    private static final int HELD_MAX = 5000;

    /** A job whose handler has thrown, and the later jobs of its lease. It keeps its slot until the group knows. */
    record Failure(HeldJob job, Throwable error, List<HeldJob> later) {
    }

    /** What the worker has to tell the group, and whether it must confirm its leases before a job can begin. */
    record Outcomes(List<HeldJob> done, List<Failure> failures, List<HeldJob> unwanted, boolean needConfirmation) {
    }

    private final WorkerOptions options;
    private final Lock lock = new ReentrantLock();
    private final Condition forReader = lock.newCondition();
    private final Condition forHandlers = lock.newCondition();
    private final Condition forReporter = lock.newCondition();
    private final StreamQueues queues = new StreamQueues();
    private final ReadAhead readAhead;
    // An entry stays in these lists until the group has answered.
    private final List<HeldJob> done = new ArrayList<>();
    private final List<Failure> failures = new ArrayList<>();
    private final List<HeldJob> unwanted = new ArrayList<>();
    private volatile long timeoutNanos; // of the group; 0 until a node has told it
    private long tries; // likewise
    private long received;
    private Deadline nextReport = Deadline.after(Duration.ZERO);
    private boolean isAckAwaited; // the group hands out a stream's next event only after the acknowledgement
    private boolean wasRefused; // the last report was
    private boolean isolates; // the last reply had a suspect job, which must run alone
    private boolean stopped;
    private boolean closed;

    HeldJobs(WorkerOptions options) {
        this.options = options;
        readAhead = new ReadAhead(options.concurrency());
    }

    /** Waits until the worker should read, and returns how many jobs it wants. That is 0 once it is stopped. */
    int awaitRoom() {
        return compute(() -> {
            while (!stopped) {
                int count = wanted();
                if (count > 0) {
                    isolates = false;
                    return count;
                }
                forReader.awaitUninterruptibly();
            }
            return 0;
        });
    }

    /** Queues the jobs of a reply, and returns how many handlers can be busy now. */
    int receive(List<Job> jobs, boolean isSuspect, Connection connection) {
        HeldJob.Delivery delivery = new HeldJob.Delivery(connection, System.nanoTime());
        return compute(() -> {
            isolates = isSuspect && tries != 1; // with one try, a crash would park the job while it waits
            for (Job job : jobs) {
                HeldJob held = new HeldJob(job, delivery, received++);
                endEarlierLease(held);
                queues.add(held);
            }
            if (stopped || isolates) {
                giveUp(held -> stopped || held.delivery() != delivery);
            }
            return Math.min(queues.running().size() + queues.readyCount(), options.concurrency());
        });
    }

    /** The group hands out a stream only when its last lease has ended. */
    private void endEarlierLease(HeldJob job) {
        HeldJob first = queues.firstOf(job.stream());
        if (first != null && first.delivery() != job.delivery()) {
            queues.take(job.stream(), earlier -> true);
        }
        HeldJob running = queues.runningOf(job.stream());
        if (running != null) {
            running.lose();
            isolates &= !running.isOverdue(); // or one handler that hangs would stop the whole worker
        }
    }

    /** Waits for a job that may begin, and returns it. Returns null once the worker is stopped. */
    HeldJob awaitJob() {
        return compute(() -> {
            while (!stopped) {
                if (canBegin()) {
                    HeldJob job = queues.begin();
                    job.begin(timeoutNanos);
                    return job;
                }
                if (needsConfirmation()) { // mere time can cause that
                    forReporter.signal();
                }
                forHandlers.awaitUninterruptibly();
            }
            return null;
        });
    }

    void succeed(HeldJob job) {
        change(() -> {
            readAhead.noteJob(job.end());
            if (!mayTakeAhead() && queues.firstOf(job.stream()) != null) {
                queues.block(job.stream());
                isAckAwaited = true;
            }
            queues.end(job);
            done.add(job);
            isAckAwaited |= queues.firstOf(job.stream()) == null;
            if (done.size() == 1) {
                forReporter.signal(); // it begins to watch the time
            }
        });
    }

    void fail(HeldJob job, Throwable error) {
        change(() -> {
            readAhead.noteJob(job.end());
            // A redelivery of the stream may be waiting already.
            List<HeldJob> later = queues.take(job.stream(), other -> other.delivery() == job.delivery());
            failures.add(new Failure(job, error, later));
        });
    }

    /** Waits until there is something to tell the group. Returns null once the worker has ended. */
    Outcomes awaitOutcomes() {
        return compute(() -> {
            while (!closed) {
                long nanos = nanosUntilReport();
                if (nanos <= 0) {
                    isAckAwaited = false;
                    nextReport = Deadline.after(ACKNOWLEDGE_EVERY);
                    return new Outcomes(List.copyOf(done), List.copyOf(failures), List.copyOf(unwanted),
                            needsConfirmation());
                }
                try {
                    forReporter.awaitNanos(nanos);
                } catch (InterruptedException e) {
                    continue; // only close stops a worker
                }
            }
            return null;
        });
    }

    void noteAcknowledged(Outcomes outcomes) {
        change(() -> {
            done.subList(0, outcomes.done().size()).clear();
            outcomes.done().forEach(job -> queues.unblock(job.stream()));
        });
    }

    /** Notes that the group has got a failure, and has taken the later jobs of its lease back with it. */
    void noteReported(Failure failure) {
        change(() -> remove(failure));
    }

    /** Notes that the group is paused, as a handler has asked. All jobs that are not running go back. */
    void notePaused(List<Failure> asking) {
        change(() -> {
            for (Failure failure : asking) {
                remove(failure);
                unwanted.add(failure.job());
                unwanted.addAll(failure.later());
            }
            giveUp(job -> true);
        });
    }

    /** Notes that the group has got the last of some outcomes. */
    void noteReleased(Outcomes outcomes) {
        change(() -> {
            unwanted.subList(0, outcomes.unwanted().size()).clear();
            wasRefused = false;
        });
    }

    /**
     * Notes that a report has failed for good. The worker then begins no job, and repeats the report while a handler
     * runs. Returns true if none does, so that the worker must stop.
     */
    boolean noteRefusal() {
        return compute(() -> {
            wasRefused = true;
            isAckAwaited = true;
            nextReport = Deadline.after(options.renewal());
            giveUp(job -> true);
            if (isAnyHandlerRunning()) {
                return false;
            }
            List.copyOf(failures).forEach(this::remove);
            if (stopped) { // it waits for no node that is away: the group then delivers the events again
                done.clear();
                unwanted.clear();
            }
            return true;
        });
    }

    /** Gives up the jobs whose handlers have just exceeded maxLease, and returns how many those are. */
    int giveUpOverdue() {
        return compute(() -> {
            int count = 0;
            for (HeldJob job : queues.running()) {
                if (job.becomesOverdue(options.maxLease())) {
                    count++;
                    giveUp(waiting -> true);
                }
            }
            return count;
        });
    }

    /** Returns the jobs whose leases the worker wants to keep, if one of them was last renewed some time ago. */
    List<HeldJob> toRenew(long ageNanos) {
        return compute(() -> {
            List<HeldJob> kept = all().filter(job -> !job.isOverdue()).toList();
            return kept.stream().anyMatch(job -> job.nanosSinceRenewal() >= ageNanos) ? kept : List.of();
        });
    }

    /** Notes the reply to a renewal, and leaves the jobs that have waited for too long to other workers. */
    void noteRenewal(List<HeldJob> jobs, long sent, Set<String> lasting, Duration timeout, long groupTries) {
        change(() -> {
            timeoutNanos = timeout.toNanos();
            tries = groupTries;
            Set<HeldJob> lost = new HashSet<>();
            for (HeldJob job : jobs) {
                if (lasting.contains(job.receipt())) {
                    job.renew(sent, timeoutNanos);
                } else {
                    job.lose();
                    lost.add(job);
                }
            }
            queues.take(lost::contains);
            // If the next job can begin, it has only waited for this reply.
            if (!queues.running().isEmpty() && !canBegin()) {
                giveUp(job -> options.isSlow(job.sinceArrival()));
            }
        });
    }

    long timeoutNanos() {
        return timeoutNanos;
    }

    /** Returns the connections with which the leases of the jobs end. */
    Set<Connection> connections() {
        return compute(() -> all().map(job -> job.delivery().connection()).collect(Collectors.toSet()));
    }

    boolean isEmpty() {
        return compute(() -> count() == 0);
    }

    /** Lets no further job begin, and leaves those that wait to other workers. */
    void stop() {
        change(() -> {
            stopped = true;
            giveUp(job -> true);
            forHandlers.signalAll();
        });
    }

    /** Waits after a stop until the handlers have ended, and their outcomes are reported. */
    void close() {
        change(() -> {
            while (count() > 0) {
                forReader.awaitUninterruptibly();
            }
            closed = true;
        });
    }

    private int wanted() {
        // With one slot, the worker does not ask which jobs are suspect, so it holds only one reply at a time.
        if (wasRefused || options.concurrency() == 1 && count() > 0) {
            return 0;
        }
        if (isolates && (queues.waitingCount() > 0 || !isQuiet())) {
            return 0;
        }
        int free = options.concurrency() - queues.running().size();
        int beginning = Math.min(free, queues.readyCount());
        int count = readAhead.count(free - beginning, queues.waitingCount() - beginning);
        if (!mayTakeAhead()) {
            count = Math.min(count, options.concurrency() - queues.streamCount());
        }
        return Math.min(count, Math.min(options.count(), HELD_MAX - count()));
    }

    /**
     * Returns whether the group is known to have several tries. With one try, a crash parks the first unacknowledged
     * job of each stream that the worker holds, so that must be the job which is running.
     */
    private boolean mayTakeAhead() {
        return tries > 1;
    }

    private boolean hasSlotForNext() {
        return queues.readyCount() > 0 && queues.running().size() < options.concurrency() && (!isolates || isQuiet());
    }

    private boolean canBegin() {
        return hasSlotForNext() && !queues.next().isInDoubt(timeoutNanos);
    }

    private boolean needsConfirmation() {
        return hasSlotForNext() && queues.next().isInDoubt(timeoutNanos);
    }

    /** Returns whether a crash would cost no job a try. It does so even to one that is done but not acknowledged. */
    private boolean isQuiet() {
        return done.isEmpty() && unwanted.isEmpty() && queues.running().stream().allMatch(HeldJob::isOverdue);
    }

    private boolean isAnyHandlerRunning() {
        return queues.running().size() > failures.size();
    }

    private long nanosUntilReport() {
        boolean isUrgent = !failures.isEmpty() || !unwanted.isEmpty() || needsConfirmation();
        if (!isUrgent && done.isEmpty()) {
            return Long.MAX_VALUE;
        }
        boolean waits = wasRefused ? isAnyHandlerRunning() : !isUrgent && !isAckAwaited;
        return waits ? nextReport.nanosLeft() : 0;
    }

    private void giveUp(Predicate<HeldJob> isUnwanted) {
        unwanted.addAll(queues.take(isUnwanted));
    }

    private void remove(Failure failure) {
        failures.remove(failure);
        queues.end(failure.job());
    }

    private int count() {
        return queues.waitingCount() + queues.running().size() + done.size() + unwanted.size();
    }

    private Stream<HeldJob> all() {
        return Stream.of(done.stream(), queues.running().stream(), queues.waiting(), unwanted.stream())
                .flatMap(jobs -> jobs);
    }

    private void change(Runnable action) {
        compute(() -> {
            action.run();
            return null;
        });
    }

    /** Calls a function under the lock, and then wakes the threads that have a task. */
    private <T> T compute(Supplier<T> function) {
        lock.lock();
        try {
            T result = function.get();
            if (stopped || wanted() > 0) {
                forReader.signal();
            }
            if (hasSlotForNext()) {
                forHandlers.signal(); // that thread wakes the next one
            }
            if (closed || nanosUntilReport() <= 0) {
                forReporter.signal();
            }
            return result;
        } finally {
            lock.unlock();
        }
    }
}
