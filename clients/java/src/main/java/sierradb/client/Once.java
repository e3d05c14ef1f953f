package sierradb.client;

import com.google.errorprone.annotations.CheckReturnValue;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.BooleanSupplier;
import java.util.function.Function;
import java.util.function.Predicate;

/**
 * One transaction, which is stored once however often its cause is handled. Its events get their ids from the cause and
 * the step, and {@code $causationId}, {@code $correlationId} and the trace context in their metadata. Its calls are
 * strict in any client. The first outcome of a decision stands, even if its function later throws or returns something
 * else.
 *
 * <p>Ids are unique only within a partition, so each repeat must write to the same one: derive the id of a new stream
 * from the cause.
 */
public final class Once {
    private final Pool pool;
    private final Cause cause;
    private final String step;
    private final Strictness strictness;

    Once(Pool pool, Cause cause, String step, Strictness strictness) {
        this.pool = pool;
        this.cause = cause;
        this.step = step;
        this.strictness = strictness;
    }

    /** Returns the id of the transaction's first event. */
    public UUID id() {
        return cause.idOf(step, 0);
    }

    /** Returns the view for another transaction of the same cause. Its name must be the same in each try. */
    @CheckReturnValue
    public Once step(String name) {
        return new Once(pool, cause, Objects.requireNonNull(name, "name"), Strictness.STRICT);
    }

    /** Returns a view of the same transaction whose call is taken as intended, as with {@link Strictness#LENIENT}. */
    @CheckReturnValue
    public Once lenient() {
        return new Once(pool, cause, step, Strictness.LENIENT);
    }

    /** Appends one or more events: see {@link #append(List)}. */
    public Handled append(NewEvent... events) {
        return append(List.of(events));
    }

    /**
     * Appends all events or none. If a job comes again, its first events stand.
     *
     * @throws SierraException {@code IDCONFLICT} if a request comes again with other events, because its id was
     *     probably used for two requests, or if an event of another stream has one of the ids
     */
    public Handled append(List<NewEvent> events) {
        return cause.inStep(step, pool.mistakes(), keepStep -> {
            try {
                return new Handled(Optional.of(new Append(events, strictness, this::asEffects).run(pool)), false);
            } catch (SierraException e) {
                if (differsIn(e, "metadata") || (differsIn(e, "content") && cause.isJob())) {
                    return Handled.REPEAT;
                }
                throw e;
            }
        });
    }

    /** Works like {@link SierraDB#decide(String, Query, Function)}. */
    public Handled decide(String key, Query query, Function<List<Event>, List<NewEvent>> decider) {
        Decisions decisions = new Decisions(pool, key, query, this::asEffects);
        return settle(key, query::hasPrefixOf, decider, watched -> decisions.decide(watched, strictness));
    }

    /** Works like {@link SierraDB#decideLast(String, Query, int, Function)}, for a query with one item. */
    public Handled decideLast(String key, Query query, int count, Function<List<Event>, List<NewEvent>> decider) {
        Decisions decisions = new Decisions(pool, key, query, this::asEffects);
        return settle(key, query::hasPrefixOf, decider, watched -> decisions.decideLast(count, watched, strictness));
    }

    /**
     * Works like {@link SierraDB#decideCached(String, Query, Cache, Function)}.
     *
     * @param <S> the type of the state
     */
    public <S> Handled decideCached(String key, Query query, Cache<S> cache, Function<S, List<NewEvent>> decider) {
        Decisions decisions = new Decisions(pool, key, query, this::asEffects);
        return settle(key, query::hasPrefixOf, decider, watched -> decisions.decideCached(cache, watched, strictness));
    }

    /**
     * Works like {@link SierraDB#decideStream(String, Function)}.
     *
     * @throws IncompleteHistoryException if events of the stream are trimmed or erased
     */
    public Handled decideStream(String stream, Function<List<Event>, List<NewEvent>> decider) {
        return decideStream(StreamId.checked(stream, pool.mistakes(), strictness), decider);
    }

    /** Works like {@link #decideStream(String, Function)} for a stream that may have a partition key. */
    public Handled decideStream(StreamId stream, Function<List<Event>, List<NewEvent>> decider) {
        StreamDecisions decisions = new StreamDecisions(pool, stream, strictness, this::asEffects);
        return settle(keyOf(stream), stream.id()::equals, decider, decisions::decide);
    }

    /**
     * Works like {@link SierraDB#decideStream(String, Aggregate, Function)}.
     *
     * @param <S> the type of the state
     */
    public <S> Handled decideStream(String stream, Aggregate<S> aggregate, Function<S, List<NewEvent>> decider) {
        return decideStream(StreamId.checked(stream, pool.mistakes(), strictness), aggregate, decider);
    }

    /**
     * Works like {@link #decideStream(String, Aggregate, Function)} for a stream that may have a partition key.
     *
     * @param <S> the type of the state
     */
    public <S> Handled decideStream(StreamId stream, Aggregate<S> aggregate, Function<S, List<NewEvent>> decider) {
        StreamDecisions decisions = new StreamDecisions(pool, stream, strictness, this::asEffects);
        return settle(keyOf(stream), stream.id()::equals, decider, watched -> decisions.decide(aggregate, watched));
    }

    /** Runs a decision. If that appends nothing, its own earlier effect may be why. */
    private <T> Handled settle(String key, Predicate<String> inScope, Function<T, List<NewEvent>> decider,
            Function<Function<T, List<NewEvent>>, Optional<Commit>> decision) {
        Objects.requireNonNull(decider, "decider");
        AtomicBoolean refused = new AtomicBoolean();
        Function<T, List<NewEvent>> watched = input -> {
            refused.set(true);
            List<NewEvent> events = decider.apply(input);
            refused.set(false);
            return events;
        };
        return cause.inStep(step, pool.mistakes(), keepStep -> {
            BooleanSupplier wasStored = () -> {
                keepStep.run();
                return isStored(key, inScope);
            };
            Optional<Commit> commit;
            try {
                commit = decision.apply(watched);
            } catch (Exception e) {
                boolean mayBeRepeat = refused.get() || isConflict(e) || e instanceof IncompleteHistoryException;
                // A conflict that the program's function throws is about the ids of another append.
                boolean isRepeat = !refused.get() && (differsIn(e, "metadata") || differsIn(e, "content"));
                if (isRepeat || (mayBeRepeat && wasStored.getAsBoolean())) {
                    return Handled.REPEAT;
                }
                throw e;
            }
            return new Handled(commit, commit.isEmpty() && wasStored.getAsBoolean());
        });
    }

    /** Anybody who can read the cause can compute the ids, so only an event within the decision's scope counts. */
    private boolean isStored(String key, Predicate<String> inScope) {
        UUID partitionKey = Route.parseKey(key).orElseThrow(() -> SierraException.invalid(
                "partition key \"" + key + "\": expected a name in braces, as {school}, or a UUID"));
        for (int index = 0;; index++) {
            Optional<Event> e = lookUp(cause.idOf(step, index), partitionKey);
            if (e.isEmpty() || (e.get().partitionKey().equals(partitionKey) && inScope.test(e.get().stream()))) {
                return e.isPresent();
            }
        }
    }

    /** An older node searches all partitions. A user who may read only some streams gets NOPERM in place of null. */
    private Optional<Event> lookUp(UUID id, UUID key) {
        try {
            return pool.call(new Command("EGET", id).option("PARTITION_KEY", key)).optional(Events::plain);
        } catch (SierraException e) {
            if (e.is(SierraException.SYNTAX) && key != null) {
                return lookUp(id, null);
            }
            if (e.is(SierraException.NOPERM)) {
                return Optional.empty();
            }
            throw e;
        }
    }

    private List<NewEvent> asEffects(List<NewEvent> events) {
        Lineage ofCause = cause.lineage();
        Lineage lineage = pool.tracing().flatMap(Tracing::current).map(ofCause::inSpan).orElse(ofCause);
        Runnable onOtherCause = () -> pool.mistakes().report("the metadata of an event names another cause; once sets "
                + "$causationId itself, so copy only your own fields from the cause's metadata", strictness);
        List<NewEvent> effects = new ArrayList<>();
        for (NewEvent e : events) {
            int index = effects.size();
            if (e.id() != null) {
                throw SierraException.invalid("event " + index + " has an id, which once sets itself: leave it out");
            }
            effects.add(lineage.addTo(e, pool.addsCorrelationTag(), onOtherCause).id(cause.idOf(step, index)));
        }
        return effects;
    }

    private static String keyOf(StreamId stream) {
        return stream.withKey().partitionKey().toString();
    }

    private static boolean isConflict(Exception e) {
        return e instanceof SierraException refusal && refusal.is(SierraException.IDCONFLICT);
    }

    /** An older node names no difference. */
    private static boolean differsIn(Exception e, String part) {
        return isConflict(e) && e.getMessage().contains("; it differs in: " + part);
    }
}
