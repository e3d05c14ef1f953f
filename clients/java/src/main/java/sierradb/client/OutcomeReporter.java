package sierradb.client;

import java.util.List;
import sierradb.client.HeldJobs.Failure;

/** Tells a group what has become of a worker's jobs. */
final class OutcomeReporter {
    private static final int REASON_BYTES_MAX = 1024;

    private final String group;
    private final WorkerOptions options;
    private final HeldJobs held;
    private final Leases leases;
    private final Mistakes mistakes;

    OutcomeReporter(String group, WorkerOptions options, HeldJobs held, Leases leases, Mistakes mistakes) {
        this.group = group;
        this.options = options;
        this.held = held;
        this.leases = leases;
        this.mistakes = mistakes;
    }

    void report(HeldJobs.Outcomes outcomes) {
        tell("EGACK", outcomes.done());
        held.noteAcknowledged(outcomes);
        boolean isPaused = pauseFor(outcomes.failures().stream().filter(OutcomeReporter::asksForPause).toList());
        for (Failure failure : outcomes.failures()) {
            if (!(isPaused && asksForPause(failure))) {
                leases.tell(commandFor(failure));
                held.noteReported(failure);
            }
        }
        tell("EGRELEASE", outcomes.unwanted());
        held.noteReleased(outcomes);
        if (outcomes.needConfirmation()) {
            leases.confirm();
        }
    }

    private void tell(String name, List<HeldJob> jobs) {
        if (!jobs.isEmpty()) {
            leases.tell(new Command(name, group, jobs.stream().map(HeldJob::receipt).toList()));
        }
    }

    private static boolean asksForPause(Failure failure) {
        return failure.error() instanceof LaterException later && later.pausesGroup();
    }

    /** Tries once, because a pause needs all buckets. A timeout on the connection that reads would end the leases. */
    private boolean pauseFor(List<Failure> asking) {
        if (asking.isEmpty()) {
            return false;
        }
        long millis = asking.stream().mapToLong(f -> ((LaterException) f.error()).delayMillis()).max().orElseThrow();
        try {
            leases.ask(new Command("EGROUP", "PAUSE", group, "FOR", millis));
        } catch (SierraException e) {
            mistakes.warn("a handler could not pause the group \"" + group + "\", so its jobs are postponed singly; "
                    + "the cause is " + e.getMessage());
            return false;
        }
        held.notePaused(asking); // only now, because another worker would take the jobs before the pause
        return true;
    }

    private Command commandFor(Failure failure) {
        Job job = failure.job().job();
        if (failure.error() instanceof LaterException later) {
            return new Command("EGRELEASE", group, "DELAY", later.delayMillis(), job.receipt());
        }
        List<?> outcome = failure.error() instanceof ParkException ? List.of("PARK")
                : List.of("DELAY", options.delayMillis(job.tries()));
        String reason = Command.cut(ErrorLog.reasonOf(failure.error()), REASON_BYTES_MAX);
        return new Command("EGFAIL", group, job.receipt(), outcome, "REASON", reason);
    }
}
