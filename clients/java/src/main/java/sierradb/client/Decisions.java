package sierradb.client;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;

/** Searches in one partition, and the appends that depend on them. */
final class Decisions {
    // How often a decision is sent although no new event matches. A condition that had too many events to check
    // succeeds from a later sequence, but a transaction that is too large gets the same error every time.
    private static final int ATTEMPTS = 3;
    private static final int UUID_DIGITS = 32;
    private static final int SCOPE_BYTES = 8;

    private final Pool pool;
    private final String key;
    private final Query query;
    private final Strictness strictness;
    private final boolean refusesTrimmed;
    private final UnaryOperator<List<NewEvent>> asEffects; // only Once has it

    /**
     * What a search has found for a decision.
     *
     * @param <T> the type of the input
     * @param input what the program's function gets
     * @param last the sequence of the last matching event, or -1
     * @param next where the search has ended
     */
    record Basis<T>(T input, long last, long next) {
        static Basis<List<Event>> of(Found found) {
            List<Event> events = found.events();
            long last = events.isEmpty() ? -1 : events.get(events.size() - 1).sequence();
            return new Basis<>(events, last, found.nextSequence());
        }
    }

    /** Takes a search or an append. Unlike a decision, neither fails on deleted events. */
    Decisions(Pool pool, String key, Query query, Strictness strictness) {
        this(pool, key, query, new DecisionSettings(Objects.requireNonNull(strictness, "strictness"), true), null);
    }

    Decisions(Pool pool, String key, Query query, DecisionSettings settings, UnaryOperator<List<NewEvent>> asEffects) {
        // A partition id would do for the search, and fail only after the decision.
        if (!key.startsWith("{") && key.length() < UUID_DIGITS) {
            throw SierraException.invalid("partition key \"" + key
                    + "\": expected a name in braces, as {school}, or a UUID");
        }
        this.pool = pool;
        this.key = key;
        this.query = query;
        strictness = settings.strictness();
        refusesTrimmed = !settings.allowsDeleted();
        this.asEffects = asEffects;
    }

    Found find(long from, int limit) {
        Scan scan = Scan.ofPartition(pool, key, Range.from(from).limit(limit), filter(), refusesTrimmed);
        List<Event> events = scan.stream().toList();
        return new Found(events, scan.next());
    }

    Found findLast(int count) {
        if (count < 1) {
            throw SierraException.invalid("last must be at least 1, got " + count);
        }
        List<String> filter = filter().words();
        Reply page = pool.read(new Command("EPSCAN", key, "+", "-", filter, "COUNT", Math.min(count, Paged.PAGE)));
        long end = page.get("next_sequence").number(); // later pages end earlier
        List<Event> events = new ArrayList<>(Events.ofPage(page, false));
        while (page.get("has_more").isTrue() && events.size() < count) {
            int wanted = Math.min(count - events.size(), Paged.PAGE);
            page = pool.read(new Command("EPSCAN", key, page.get("next_start").number(), "-", filter, "COUNT", wanted));
            events.addAll(Events.ofPage(page, false));
        }
        Collections.reverse(events);
        if (refusesTrimmed) { // EPSCAN does not report trimmed events
            Range searched = Range.from(events.size() == count ? events.get(0).sequence() : 0).until(end);
            Scan.ofPartition(pool, key, searched, filter(), true).stream().forEach(e -> { });
        }
        return new Found(List.copyOf(events), end);
    }

    /** Returns the filter of a search, or refuses the probable mistakes of the query. */
    private Query filter() {
        query.mistake().or(this::prefixMistake).ifPresent(text -> Mistakes.refuse(text, strictness));
        pool.mistakes().checkMissing(key, strictness);
        query.checkMissing(pool.mistakes(), strictness);
        // Only a filtered page says where the search has ended, which may be far behind its last event.
        return query.equals(Query.all()) ? query.prefixes("") : query;
    }

    Commit appendUnless(long from, List<NewEvent> events) {
        query.mistake().ifPresent(text -> Mistakes.refuse(text, strictness));
        return new Append(events, strictness, asEffects).runUnless(pool, key, query, from);
    }

    Optional<Commit> decide(Function<List<Event>, List<NewEvent>> decider) {
        // Each round reads from the beginning, because events of an earlier round may have been deleted.
        return decideOn(() -> Basis.of(find(0, Integer.MAX_VALUE)), decider);
    }

    Optional<Commit> decideLast(int count, Function<List<Event>, List<NewEvent>> decider) {
        if (query.items().size() > 1) {
            Mistakes.refuse("decideLast counts the events of all items together, so the events of one item can hide "
                    + "those of another; use a query with one item, or a cache. If that is meant, make the call "
                    + "lenient", strictness);
        }
        return decideOn(() -> Basis.of(findLast(count)), decider);
    }

    <S> Optional<Commit> decideCached(Cache<S> cache, Function<S, List<NewEvent>> decider) {
        Query filter = filter();
        String text = key + "\0" + String.join("\0", filter.words());
        Cache.Scopes scopes = new Cache.Scopes(digest(text), digest(text + "\0TRIMMED"));
        Supplier<Basis<S>> search = () -> cache.update(scopes, !refusesTrimmed,
                from -> Scan.ofPartition(pool, key, Range.from(from), filter, true).allowingTrims(!refusesTrimmed));
        return cache.inTurn(() -> decideOn(search, decider));
    }

    private static String digest(String text) {
        return Sha256.hex(SCOPE_BYTES, text.getBytes(UTF_8));
    }

    private <T> Optional<Commit> decideOn(Supplier<Basis<T>> search, Function<T, List<NewEvent>> decider) {
        List<NewEvent> decision = null;
        Deadline deadline = null;
        long from = 0;
        int attempts = 0;
        for (long pause = 0;; pause = Math.min(Math.max(2 * pause, 10), 1000)) {
            Basis<T> found = search.get();
            if (decision == null || found.last() >= from) {
                decision = Objects.requireNonNull(decider.apply(found.input()), "the decider returned null");
                checkPrefixes(decision);
                // If no event matches, the node's strict check names the cause.
                if (asEffects != null || decision.stream().anyMatch(query::matches)) {
                    Mistakes.checkGuarded(decision, query::matches, strictness);
                }
                attempts = 0;
            }
            from = found.next();
            try {
                return decision.isEmpty() ? Optional.empty() : Optional.of(appendUnless(from, decision));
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
        if (!decision.isEmpty() && decision.stream().noneMatch(e -> query.hasPrefixOf(e.stream()))) {
            throw SierraException.invalid("the stream \"" + decision.get(0).stream() + "\" begins with no prefix of "
                    + "the query, so the condition can't see it: correct the prefix, which includes the braces, or "
                    + "add one");
        }
    }
}
