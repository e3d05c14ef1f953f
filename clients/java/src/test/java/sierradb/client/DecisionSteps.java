package sierradb.client;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.BiFunction;
import java.util.function.Function;

/** Executes the steps of one case that decide or load. A view of null stands for a step outside of once. */
final class DecisionSteps {
    private final Servers servers;
    private final Map<String, Cache<Integer>> caches = new HashMap<>();
    private final Map<String, Instant> times = new HashMap<>();
    private final List<Long> folded = new ArrayList<>();

    DecisionSteps(Servers servers) {
        this.servers = servers;
    }

    static List<Long> versions(Fields s, Handled handled) {
        assertEquals(s.flag("repeated"), handled.repeated(), "repeated");
        return handled.commit().map(Commit::versions).orElse(List.of());
    }

    Object decide(SierraDB db, Once view, Fields s) {
        return observe(s, (byCount, byEvents) -> view == null ? new Handled(decide(db, s, byCount, byEvents), false)
                : decide(view, s, byCount, byEvents));
    }

    Object decideStream(SierraDB db, Once view, Fields s) {
        StreamId stream = Arguments.stream(s);
        return observe(s, (byCount, byEvents) -> {
            if (view != null) {
                return s.has("aggregate") ? view.decideStream(stream, aggregate(s), byCount)
                        : view.decideStream(stream, byEvents);
            }
            return new Handled(s.has("aggregate") ? db.decideStream(stream, aggregate(s), byCount, Arguments.options(s))
                    : db.decideStream(stream, byEvents, Arguments.options(s)), false);
        });
    }

    Object keepCommitTime(SierraDB db, Fields s) throws InterruptedException {
        Event last = db.read(Arguments.stream(s), Range.all().backwards()).findFirst().orElseThrow();
        Instant time = last.commitTime().orElseThrow();
        times.put(s.text("keep"), time);
        Servers.waitFor(() -> Instant.now().isAfter(time.plusMillis(2)));
        return null;
    }

    Object load(SierraDB db, Fields s) {
        Loaded<Integer> loaded = s.has("key") ? db.load(Arguments.stream(s), aggregate(s))
                : db.load(s.text("stream"), aggregate(s));
        Map<String, Object> result = new HashMap<>(Map.of("state", loaded.state()));
        result.put("version", Judge.orNull(loaded.version()));
        return result;
    }

    Object snapshot(Fields s) {
        if (s.has("snapshot")) {
            Fields given = new Fields(s.get("snapshot"));
            cache(s).restore((int) given.number("state"), given.text("checkpoint"));
        }
        Map<String, Object> saved = new HashMap<>();
        cache(s).save((state, checkpoint) -> saved.putAll(Map.of("state", state, "checkpoint", checkpoint)));
        return saved;
    }

    /** Gives a call the function of the step, for a state and for a list of events, and returns what that has seen. */
    private Object observe(Fields s,
            BiFunction<Function<Integer, List<NewEvent>>, Function<List<Event>, List<NewEvent>>, Handled> call) {
        List<Integer> seen = new ArrayList<>();
        Iterator<NewEvent> rivals = s.list("rivals", Arguments::event).iterator();
        List<NewEvent> events = Arguments.events(s);
        long limit = s.number("count", Long.MAX_VALUE);
        boolean refuses = s.flag("refuses");
        try (SierraDB rival = servers.connect()) {
            Function<Integer, List<NewEvent>> byCount = count -> {
                if (seen.isEmpty() && s.text("do").equals("decide") && s.has("stream")) {
                    rival.trim(StreamId.of(s.text("stream")), 0);
                }
                if (rivals.hasNext()) {
                    rival.append(rivals.next());
                }
                seen.add(count);
                if (count >= limit && refuses) {
                    throw new SierraException("REFUSED", "the decider refuses");
                }
                return count < limit ? events : List.of();
            };
            folded.clear();
            List<Long> versions = versions(s, call.apply(byCount, byCount.compose(List::size)));
            return s.has("cache") ? Map.of("seen", seen, "versions", versions, "folded", folded)
                    : Map.of("seen", seen, "versions", versions);
        }
    }

    private Optional<Commit> decide(SierraDB db, Fields s, Function<Integer, List<NewEvent>> byCount,
            Function<List<Event>, List<NewEvent>> byEvents) {
        String key = s.text("key");
        Query query = Arguments.query(s);
        if (s.has("cache")) {
            return db.decideCached(key, query, cache(s), byCount, Arguments.options(s));
        }
        if (s.has("last")) {
            return db.decideLast(key, query, (int) s.number("last"), byEvents, Arguments.options(s));
        }
        return db.decide(key, query, byEvents, Arguments.options(s));
    }

    private Handled decide(Once view, Fields s, Function<Integer, List<NewEvent>> byCount,
            Function<List<Event>, List<NewEvent>> byEvents) {
        String key = s.text("key");
        Query query = Arguments.query(s);
        if (s.has("cache")) {
            return view.decideCached(key, query, cache(s), byCount);
        }
        return s.has("last") ? view.decideLast(key, query, (int) s.number("last"), byEvents)
                : view.decide(key, query, byEvents);
    }

    private Cache<Integer> cache(Fields s) {
        return caches.computeIfAbsent(s.text("cache"), name -> new Cache<>(() -> 0, (count, e) -> {
            folded.add(e.sequence());
            return count + 1;
        }));
    }

    private Aggregate<Integer> aggregate(Fields step) {
        Fields f = new Fields(step.get("aggregate"));
        Aggregate<Integer> count = new Aggregate<>(() -> 0, (events, e) -> events + 1);
        if (f.has("revision")) {
            count = count.snapshots(f.text("revision"), (int) f.number("every"), String::valueOf, Integer::valueOf);
        }
        count = f.flag("allow_deleted") ? count.allowDeleted() : count;
        count = f.flag("trust_snapshots") ? count.trustSnapshots() : count;
        count = f.has("at") ? count.at(f.number("at")) : count;
        if (f.has("at_time")) {
            Instant saved = times.get(f.text("at_time"));
            count = count.at(saved != null ? saved : Instant.ofEpochMilli(f.number("at_time")));
        }
        f.checkAllRead();
        return count;
    }
}
