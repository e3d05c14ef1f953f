package sierradb.client;

import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.Function;

/** Searches in one partition, and the appends that depend on them. */
final class Decisions {
    // How often a decision is sent although no new event matches. A condition that had too many events to check
    // succeeds from a later sequence, but a transaction that is too large gets the same error every time.
    private static final int ATTEMPTS = 3;
    private static final int UUID_DIGITS = 32;

    private final Pool pool;
    private final String key;
    private final Query query;

    Decisions(Pool pool, String key, Query query) {
        // A partition id would do for the search, and fail only after the decision.
        if (!key.startsWith("{") && key.length() < UUID_DIGITS) {
            throw SierraException.invalid("partition key \"" + key
                    + "\": expected a name in braces, as {school}, or a UUID");
        }
        this.pool = pool;
        this.key = key;
        this.query = query;
    }

    Found find(long from, int limit, Strictness strictness) {
        query.mistake().or(this::prefixMistake).ifPresent(text -> pool.mistakes().report(text, strictness));
        // Only a filtered page says where the search has ended, which may be far behind its last event.
        Query filter = query.equals(Query.all()) ? query.prefixes("") : query;
        Scan scan = Scan.ofPartition(pool, key, Range.from(from).limit(limit), filter);
        List<Event> events = scan.stream().toList();
        return new Found(events, scan.next());
    }

    Commit appendUnless(long from, List<NewEvent> events, Strictness strictness) {
        query.mistake().ifPresent(text -> pool.mistakes().report(text, strictness));
        return new Append(events, strictness).runUnless(pool, key, query, from);
    }

    Optional<Commit> decide(Function<List<Event>, List<NewEvent>> decider, Strictness strictness) {
        List<NewEvent> decision = null;
        Deadline deadline = null;
        long from = 0;
        int attempts = 0;
        for (long pause = 0;; pause = Math.min(Math.max(2 * pause, 10), 1000)) {
            Found found = find(0, Integer.MAX_VALUE, strictness); // events of an earlier round may have been deleted
            List<Event> matching = found.events();
            if (decision == null || !matching.isEmpty() && matching.get(matching.size() - 1).sequence() >= from) {
                decision = Objects.requireNonNull(decider.apply(matching), "the decider returned null");
                checkPrefixes(decision);
                attempts = 0;
            }
            from = found.nextSequence();
            try {
                return decision.isEmpty() ? Optional.empty() : Optional.of(appendUnless(from, decision, strictness));
            } catch (SierraException e) {
                deadline = deadline == null ? Deadline.after(pool.patience()) : deadline;
                boolean mayPassLater = e.is(SierraException.MATCHED) || e.is(SierraException.TOOLARGE);
                if (!mayPassLater || ++attempts == ATTEMPTS || deadline.passed()) {
                    throw e;
                }
            }
            pool.pause(ThreadLocalRandom.current().nextLong(pause / 2, pause + 1)); // so that rivals don't meet again
        }
    }

    /** Returns why a prefix can't match the streams of the key. */
    private Optional<String> prefixMistake() {
        if (!key.startsWith("{") || !key.endsWith("}")) {
            return Optional.empty();
        }
        String name = key.substring(1, key.length() - 1);
        for (String prefix : query.prefixes()) {
            if (prefix.equals(name) && !prefix.contains("{")) {
                return Optional.of("a prefix lacks the braces of the key, which are part of the stream ids; "
                        + "in place of \"" + prefix + "\", pass \"" + key + "\"");
            }
        }
        return query.mistakeFor(List.of(Partition.ofStream(name)));
    }

    /** Refuses a decision that the prefixes of its own query would hide from the next one. */
    private void checkPrefixes(List<NewEvent> decision) {
        boolean hidden = decision.stream().noneMatch(e -> query.prefixes().stream().anyMatch(e.stream()::startsWith));
        if (hidden && !decision.isEmpty() && !query.prefixes().isEmpty()) {
            throw SierraException.invalid("the stream \"" + decision.get(0).stream() + "\" begins with no prefix of "
                    + "the query, so the condition can't see it: correct the prefix, which includes the braces, or "
                    + "add one");
        }
    }
}
