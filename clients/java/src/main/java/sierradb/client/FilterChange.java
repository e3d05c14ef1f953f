package sierradb.client;

import java.util.List;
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
                .map(added -> "has a new case for " + String.join(" and ", added) + ", which changes its filter")
                .orElse("has another filter than its checkpoint");
        return new SierraException(SierraException.INVALIDARG, "the read model " + model + " " + change
                + ": rebuild it under a new name. If no added type has events yet, you can instead stop all instances, "
                + "and store this result of refilter in its row of " + Checkpoint.TABLE + ": " + checkpoint.refilter(),
                refusal);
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
