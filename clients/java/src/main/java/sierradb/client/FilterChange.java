package sierradb.client;

import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Explains why a node refuses the checkpoint of a read model. A position has only a digest of its filter, so the
 * earlier filter is found by trying which one the node accepts.
 */
final class FilterChange {
    private static final int TRIES_MAX = 300;

    private FilterChange() {
    }

    /** Returns an error that names the added types and the remedies, if the filter is the cause. */
    static SierraException explain(SierraException refusal, Pool pool, String model, Projection projection,
            Position checkpoint) {
        if (!refusal.is(SierraException.INVALIDARG) || !accepts(pool, checkpoint.refilter(), projection.filter())) {
            return refusal;
        }
        String change = onesAndPairs(projection.typeNames()).limit(TRIES_MAX)
                .filter(added -> accepts(pool, checkpoint, projection.filterWithout(added))).findFirst()
                .map(added -> "has gained " + String.join(", ", added) + ", and its checkpoint "
                        + remedy(pool, model, new Query(projection.filter().prefixes(), List.of()).names(added),
                                checkpoint))
                .orElse("has changed since its checkpoint was stored: rebuild it under a new name");
        return new SierraException(SierraException.INVALIDARG, "the filter of the read model " + model + " " + change,
                refusal);
    }

    private static String remedy(Pool pool, String model, Query added, Position checkpoint) {
        if (mayHavePassed(pool, added, checkpoint.refilter())) {
            return "may have passed such events: rebuild it under a new name";
        }
        // The statement changes nothing once an old instance has moved the checkpoint, perhaps past such an event.
        return "has passed no such event. To keep its tables, stop its old instances, and run: UPDATE "
                + Checkpoint.TABLE + " SET position = '" + checkpoint.refilter() + "' WHERE name = '" + model
                + "' AND position = '" + checkpoint + "'";
    }

    /** Returns false only if one page has all events of a filter, and each of them follows a position. */
    private static boolean mayHavePassed(Pool pool, Query filter, Position position) {
        Reply all = read(pool, Position.START, filter);
        return all.get("has_more").isTrue() || !idsIn(read(pool, position, filter)).containsAll(idsIn(all));
    }

    private static Reply read(Pool pool, Position from, Query filter) {
        Command command = new Command("EPREAD", "*", "FROM", from.words(), filter.words(), "COUNT", 1000, "BLOCK", 1);
        return pool.call(command.packed(true));
    }

    private static Set<UUID> idsIn(Reply page) {
        return Events.ofPage(page, true).stream().map(Event::id).collect(Collectors.toSet());
    }

    private static Stream<List<String>> onesAndPairs(List<String> names) {
        return Stream.concat(names.stream().map(List::of), names.stream()
                .flatMap(a -> names.stream().filter(b -> a.compareTo(b) < 0).map(b -> List.of(a, b))));
    }

    private static boolean accepts(Pool pool, Position from, Query filter) {
        try {
            pool.call(new Command("EPREAD", "*", "FROM", from.words(), filter.words(), "COUNT", 0));
            return true;
        } catch (SierraException e) {
            if (!e.is(SierraException.INVALIDARG)) {
                throw e;
            }
            return false;
        }
    }
}
