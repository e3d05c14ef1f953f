package sierradb.client;

import java.util.Optional;
import java.util.UUID;

/** An event that a consumer group has leased to a worker. */
public final class Job {
    private final Event event;
    private final Cause cause;
    private final int tries;
    private final String receipt;
    private final String run; // empty if the job has none
    private volatile Deadline leaseEnd; // null while it is not known

    Job(Reply leased, String idsOf) {
        this(Events.plain(leased), leased.get("tries").integer(), leased.get("receipt").text(),
                leased.get("run").textOrEmpty(), idsOf);
    }

    Job(Event event, int tries, String receipt, String run, String idsOf) {
        this.event = event;
        cause = new Cause(event.id(), event.metadata(), run, idsOf, event.partitionKey().toString());
        this.tries = tries;
        this.receipt = receipt;
        this.run = run;
    }

    /** Returns the event. It may have been handled before, so append its effects with {@link SierraDB#once(Job)}. */
    public Event event() {
        return event;
    }

    /** Returns the number of this delivery, from 1. */
    public int tries() {
        return tries;
    }

    /** Returns the name of the run, if a move with {@link GroupMove#again} has brought the event again. */
    public Optional<String> run() {
        return run.isEmpty() ? Optional.empty() : Optional.of(run);
    }

    /**
     * Returns the key by which another system can tell a repeat of this job. It is the id of the event, and in a
     * {@link #run() run} an id that is derived from both.
     */
    public UUID idempotencyKey() {
        return cause.idempotencyKey();
    }

    /**
     * Returns whether another worker may have the event by now. A handler that takes long should check, and give up.
     */
    public boolean isLeaseLost() {
        Deadline end = leaseEnd;
        return end != null && end.passed();
    }

    Cause cause() {
        return cause;
    }

    String receipt() {
        return receipt;
    }

    /** Sets when the lease ends, unless it has ended. */
    void leaseUntil(Deadline end) {
        if (!isLeaseLost()) {
            leaseEnd = end;
        }
    }
}
