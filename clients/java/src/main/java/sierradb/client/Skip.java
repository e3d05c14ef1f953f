package sierradb.client;

import java.lang.System.Logger.Level;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.UUID;

/** Moves the checkpoint of a read model past one transaction. */
final class Skip {
    private static final String REMEDY = "give skip the id that STUCK names";

    private final Pool pool;
    private final RunCheckpoint checkpoint;
    private final Projection projection;
    private final FilterChange filter;

    Skip(Pool pool, Checkpoint checkpoint, Projection projection, FilterChange filter) {
        this.pool = pool;
        this.checkpoint = new RunCheckpoint(checkpoint, projection, new WriteCheck());
        this.projection = projection;
        this.filter = filter;
    }

    /** Returns false for a transaction with a notice, without which the tables would keep erased data. */
    static boolean isAllowed(List<Event> transaction) {
        return transaction.stream().noneMatch(e -> e.name().equals(Event.FORGOTTEN));
    }

    Void run(UUID eventId) throws Exception {
        Event target = pool.call(new Command("EGET", eventId)).optional(Events::plain).orElseThrow(
                () -> new SierraException(SierraException.NOTFOUND, "there is no event " + eventId + ": " + REMEDY));
        String stored;
        do { // an instance may move the checkpoint past events that the model does not select
            stored = checkpoint.load();
        } while (!checkpoint.swap(stored, checkpointBehind(stored, target), 0, sql -> { }));
        SierraDB.LOG.log(Level.WARNING, "the read model " + checkpoint.name() + " has skipped the transaction of "
                + ModelRunner.describe(target));
        return null;
    }

    /** Returns the checkpoint after the transaction of an event, if that is the next one to apply. */
    private String checkpointBehind(String stored, Event target) {
        Backlog via = new Backlog(pool, projection.filter(), e -> true, false, pool.patience());
        FilterChange.Checked at = filter.check(stored, via);
        Map<String, Event> passed = new HashMap<>(); // a checkpoint depends only on their names
        List<Event> transaction = new ArrayList<>();
        Selection selection = Selection.all().matching(projection.filter()).withEventPositions().untilEnd();
        try (Pages pages = new Pages(pool.dedicated(), selection, at.position(), Pages::abort)) {
            pages.refuseTrimmed(projection.refusesTrimmed());
            for (Iterator<Event> all = pages.stream().flatMap(page -> page.events().stream()).iterator();
                    all.hasNext();) {
                Event e = all.next();
                if (e.transaction().equals(target.transaction())) {
                    transaction.add(e);
                } else if (!transaction.isEmpty()) {
                    break;
                } else if (projection.selects(e)) {
                    throw notBefore(target, "its next event is " + ModelRunner.describe(e));
                }
                passed.put(e.name(), e);
            }
        }
        if (transaction.isEmpty()) {
            throw notBefore(target, "it has passed that event, or does not read it");
        }
        if (!isAllowed(transaction)) {
            throw SierraException.invalid("the read model " + checkpoint.name() + " must not skip the notice "
                    + "Forgotten, or its tables would keep erased data: correct its handler");
        }
        return filter.after(at, List.copyOf(passed.values()), ModelRunner.endOf(transaction)).stored();
    }

    private SierraException notBefore(Event target, String why) {
        return SierraException.invalid("the read model " + checkpoint.name() + " does not stand directly before the "
                + "transaction of " + ModelRunner.describe(target) + ": " + why + "; " + REMEDY);
    }
}
