package sierradb.client;

import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;

/** Loads a stream, decides, and appends with an expected version. */
final class StreamDecisions {
    private final Pool pool;
    private final StreamId stream;
    private final Strictness strictness;
    private final boolean allowsDeleted;
    private final UnaryOperator<List<NewEvent>> asEffects; // only Once has it

    StreamDecisions(Pool pool, StreamId stream, DecisionSettings settings, UnaryOperator<List<NewEvent>> asEffects) {
        this.pool = pool;
        this.stream = stream;
        strictness = settings.strictness();
        allowsDeleted = settings.allowsDeleted();
        this.asEffects = asEffects;
    }

    Optional<Commit> decide(Function<List<Event>, List<NewEvent>> decider) {
        return decideOn(this::loadEvents, decider);
    }

    <S> Optional<Commit> decide(Aggregate<S> aggregate, Function<S, List<NewEvent>> decider) {
        Aggregate<S> loader = allowsDeleted ? aggregate.allowDeleted() : aggregate;
        return decideOn(() -> loader.loadToDecide(pool, stream), decider);
    }

    private Loaded<List<Event>> loadEvents() {
        List<Event> events = new ArrayList<>();
        History history = new History(pool, stream, History.END, allowsDeleted, events::add);
        history.visitAll();
        return new Loaded<>(List.copyOf(events), history.version());
    }

    private <T> Optional<Commit> decideOn(Supplier<Loaded<T>> load, Function<T, List<NewEvent>> decider) {
        Deadline deadline = null;
        for (long pause = 0;; pause = Math.min(Math.max(2 * pause, 10), 1000)) {
            Loaded<T> loaded = load.get();
            List<NewEvent> decision = Objects.requireNonNull(decider.apply(loaded.state()),
                    "the decider returned null");
            if (decision.isEmpty()) {
                return Optional.empty();
            }
            List<NewEvent> events = expecting(loaded.version(), decision);
            Mistakes.checkGuarded(events, e -> false, strictness);
            try {
                return Optional.of(new Append(events, strictness, asEffects).run(pool));
            } catch (WrongVersionException e) {
                OptionalLong current = pool.read(stream, stream.command("ESVER")).optionalNumber();
                boolean aboutAnotherStream = current.equals(loaded.version());
                deadline = deadline == null ? Deadline.after(pool.patience()) : deadline;
                if (aboutAnotherStream || deadline.passed()) {
                    throw e;
                }
            }
            pool.pause(ThreadLocalRandom.current().nextLong(pause / 2, pause + 1)); // so that rivals don't meet again
        }
    }

    /**
     * Returns a decision in which the events of the stream must get the versions after the loaded one. Each of them
     * has an expectation, because append.strict_versioning demands that.
     */
    private List<NewEvent> expecting(OptionalLong version, List<NewEvent> decision) {
        if (decision.stream().noneMatch(e -> e.stream().equals(stream.id()))) {
            throw SierraException.invalid("no event of the decision is of the stream \"" + stream.id()
                    + "\", so its version can't be checked: correct the stream of the events");
        }
        List<NewEvent> events = new ArrayList<>();
        long next = version.orElse(-1) + 1;
        for (NewEvent decided : decision) {
            if (decided.partitionKey() != null && !decided.partitionKey().equals(stream.partitionKey())) {
                throw SierraException.invalid("event " + events.size()
                        + " has a partition key of its own: give the key to decideStream");
            }
            NewEvent e = stream.partitionKey() == null ? decided : decided.partitionKey(stream.partitionKey());
            if (e.stream().equals(stream.id())) {
                if (!e.expected().equals(Expected.ANY)) {
                    throw SierraException.invalid("event " + events.size()
                            + " has an expected version, which decideStream sets itself: leave it out");
                }
                e = e.boundTo(next == 0 ? Expected.EMPTY : Expected.version(next - 1));
                next++;
            }
            events.add(e);
        }
        return events;
    }
}
