package sierradb.client;

import static java.nio.charset.StandardCharsets.UTF_8;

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
import java.util.function.UnaryOperator;
import java.util.regex.Pattern;
import java.util.stream.IntStream;

/**
 * One transaction, which is stored once however often its cause is handled. Its events get their ids from the cause and
 * the step, and {@code $causationId}, {@code $correlationId} and the trace context in their metadata. The first
 * outcome of a decision stands, even if its function later throws or returns something else.
 *
 * <p>Ids are unique only within a partition, so each repeat must write to the same one: derive the id of a new stream
 * from the cause.
 */
public final class Once {
    /** Where the events of a decision lie. The target is the stream or the key, as the program has given it. */
    private record Scope(String target, String key, Predicate<String> has) {
        Scope(String key, Query query) {
            this(key, key, query::hasPrefixOf);
        }

        Scope(StreamId stream) {
            this(stream.id(), stream.withKey().partitionKey().toString(), stream.id()::equals);
        }
    }

    private static final int HASH_BYTES = 16;
    private static final Pattern OBJECT_ADDRESS =
            Pattern.compile("(\\[[BCDFIJSZ]|;|\\.[A-Z][\\w$]*)@[0-9a-f]{6,8}(?![\\w.-])");

    private final Pool pool;
    private final Cause cause;
    private final String step;
    private final DecisionSettings settings;
    private final Strictness strictness;
    private final byte[] content; // null without withContent

    Once(Pool pool, Cause cause, String step, DecisionSettings settings, byte[] content) {
        this.pool = pool;
        this.cause = cause;
        this.step = step;
        this.settings = settings;
        strictness = settings.strictness();
        this.content = content;
    }

    /** Returns the id of the transaction's first event. */
    public UUID id() {
        return cause.idOf(step, 0);
    }

    /** Returns the view for another transaction of the same cause. Its name must be the same in each try. */
    @CheckReturnValue
    public Once step(String name) {
        return new Once(pool, cause, Objects.requireNonNull(name, "name"), DecisionSettings.DEFAULTS, content);
    }

    /** Returns a view of the same transaction whose call is taken as intended, as with {@link Strictness#LENIENT}. */
    @CheckReturnValue
    public Once lenient() {
        return new Once(pool, cause, step, new DecisionSettings(Strictness.LENIENT, settings.allowsDeleted()), content);
    }

    /** Returns a view of the same transaction whose decision has {@link DecisionOption#ALLOW_DELETED}. */
    @CheckReturnValue
    public Once allowDeleted() {
        return new Once(pool, cause, step, new DecisionSettings(strictness, true), content);
    }

    /**
     * Returns the same transaction for a request with some content, such as its path and its body. A call then fails
     * with {@code IDCONFLICT} if the id was used with other content, or for another stream or key. It stores a hash in
     * the metadata, and first looks for that in all partitions. That hash has no key, and outlasts the erasure of other
     * events. So if the content is personal or secret, pass its HMAC.
     *
     * <p>The search for the hash needs all buckets, so the call fails while one is unavailable.
     *
     * <p>Two simultaneous requests with the same id and different content can both succeed if they write to different
     * partitions. Nothing is checked if the first call's first event is deleted, has no hash, or is one that the user
     * may not read. A commit with other data then still fails with IDCONFLICT while the first call's events exist.
     */
    @CheckReturnValue
    public Once withContent(byte[] bytes) {
        return new Once(pool, cause, step, settings, bytes.clone());
    }

    /** Works like {@link #withContent(byte[])} for a text. */
    @CheckReturnValue
    public Once withContent(String text) {
        if (OBJECT_ADDRESS.matcher(text).find()) {
            Mistakes.refuse("the content of a request seems to have the default text of an array or an object, which "
                    + "says nothing about its values; pass the bytes of the body", strictness);
        }
        return withContent(text.getBytes(UTF_8));
    }

    /** Appends one or more events: see {@link #append(List)}. */
    public Handled append(NewEvent... events) {
        return append(List.of(events));
    }

    /**
     * Appends all events or none. If a job comes again, its first events stand. So do those of a request that comes
     * again with the same {@link #withContent(byte[]) content}, if the first keeps its name and is readable. Without
     * a content, a request is a repeat if the types of its events read the stored ones as the same data.
     *
     * @throws SierraException {@code IDCONFLICT} if any other request comes again with other events, because its id
     *     was probably used for two requests, or if an event of another stream has one of the ids
     */
    public Handled append(List<NewEvent> given) {
        List<NewEvent> events = List.copyOf(given);
        String target = Spans.firstStream(events);
        return inStep("append", target, keepStep -> {
            try {
                return new Handled(Optional.of(new Append(events, strictness, effectsFor(target)).run(pool)), false);
            } catch (SierraException e) {
                if (differsIn(e, "metadata") || (differsIn(e, "content")
                        && (cause.isJob() || checkContent(target).equals(events.get(0).name())))) {
                    return Handled.REPEAT;
                }
                if (content == null && isConflict(e) && areStoredByAnotherRelease(events)) {
                    return Handled.REPEAT;
                }
                throw e;
            }
        });
    }

    /** Returns whether the transaction of the step has just these events, though perhaps in another schema. */
    private boolean areStoredByAnotherRelease(List<NewEvent> events) {
        UUID key = new StreamId(events.get(0).stream(), events.get(0).partitionKey()).withKey().partitionKey();
        return events.stream().anyMatch(NewEvent::isTyped) && IntStream.range(0, events.size())
                .allMatch(i -> lookUp(cause.idOf(step, i), key).filter(events.get(i)::isStoredAs).isPresent())
                && lookUp(cause.idOf(step, events.size()), key).isEmpty();
    }

    /** Works like {@link SierraDB#decide(String, Query, Function, DecisionOption...)}. */
    public Handled decide(String key, Query query, Function<List<Event>, List<NewEvent>> decider) {
        Decisions decisions = new Decisions(pool, key, query, settings, effectsFor(key));
        return settle(new Scope(key, query), decider, decisions::decide);
    }

    /** Works like {@link SierraDB#decideLast}, for a query with one item. */
    public Handled decideLast(String key, Query query, int count, Function<List<Event>, List<NewEvent>> decider) {
        Decisions decisions = new Decisions(pool, key, query, settings, effectsFor(key));
        return settle(new Scope(key, query), decider, watched -> decisions.decideLast(count, watched));
    }

    /**
     * Works like {@link SierraDB#decideCached(String, Query, Cache, Function, DecisionOption...)}.
     *
     * @param <S> the type of the state
     */
    public <S> Handled decideCached(String key, Query query, Cache<S> cache, Function<S, List<NewEvent>> decider) {
        Decisions decisions = new Decisions(pool, key, query, settings, effectsFor(key));
        return settle(new Scope(key, query), decider, watched -> decisions.decideCached(cache, watched));
    }

    /**
     * Works like {@link SierraDB#decideStream(String, Function, DecisionOption...)}.
     *
     * @throws IncompleteHistoryException if events of the stream are trimmed or erased
     */
    public Handled decideStream(String stream, Function<List<Event>, List<NewEvent>> decider) {
        return decideStream(StreamId.checked(stream, pool.mistakes(), strictness), decider);
    }

    /** Works like {@link #decideStream(String, Function)} for a stream that may have a partition key. */
    public Handled decideStream(StreamId stream, Function<List<Event>, List<NewEvent>> decider) {
        StreamDecisions decisions = new StreamDecisions(pool, stream, settings, effectsFor(stream.id()));
        return settle(new Scope(stream), decider, decisions::decide);
    }

    /**
     * Works like {@link SierraDB#decideStream(String, Aggregate, Function, DecisionOption...)}.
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
        StreamDecisions decisions = new StreamDecisions(pool, stream, settings, effectsFor(stream.id()));
        return settle(new Scope(stream), decider, watched -> decisions.decide(aggregate, watched));
    }

    /** Runs a decision. If that appends nothing, its own earlier effect may be why. */
    private <T> Handled settle(Scope scope, Function<T, List<NewEvent>> decider,
            Function<Function<T, List<NewEvent>>, Optional<Commit>> decision) {
        Objects.requireNonNull(decider, "decider");
        AtomicBoolean refused = new AtomicBoolean();
        Function<T, List<NewEvent>> watched = input -> {
            refused.set(true);
            List<NewEvent> events = decider.apply(input);
            refused.set(false);
            return events;
        };
        return inStep("decide", scope.target(), keepStep -> {
            BooleanSupplier wasStored = () -> {
                keepStep.run();
                return isStored(scope.key(), scope.has());
            };
            Optional<Commit> commit;
            try {
                commit = decision.apply(watched);
            } catch (Exception e) {
                boolean mayBeRepeat = refused.get() || isConflict(e) || e instanceof IncompleteHistoryException
                        || e instanceof WrongVersionException || e instanceof UnreadableException;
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

    /** Runs a call in its step and its span, and notices if its id is that of another request. */
    private Handled inStep(String operation, String target, Function<Runnable, Handled> call) {
        return cause.inStep(step, strictness, keepStep -> Spans.around(pool, operation, target, () -> {
            checkContent(target);
            UUID id = id();
            pool.mistakes().checkRequest(id, target, strictness);
            Handled handled = call.apply(keepStep);
            if (handled.repeated()) { // the other request may have come after the first check
                checkContent(target);
            }
            if (!cause.isJob() && (handled.repeated() || handled.commit().isPresent())) {
                pool.mistakes().noteRequest(id, target);
            }
            return handled;
        }));
    }

    /** Returns the name of the first event if its stored hash proves that the request has come before, or else "". */
    private String checkContent(String target) {
        Optional<Event> first = content == null ? Optional.empty() : lookUp(id(), null);
        String stored = first.map(e -> Lineage.requestHashIn(e.metadata())).orElse("");
        if (!stored.isEmpty() && !stored.equals(hashFor(target))) {
            throw new SierraException(SierraException.IDCONFLICT, "the id of this request was used with other "
                    + "content, or for another stream or key: give each request an id of its own, and each of its "
                    + "transactions a step");
        }
        return stored.isEmpty() ? "" : first.get().name();
    }

    /** The hash is empty without content. clients/cases/README.md specifies its bytes. */
    private String hashFor(String target) {
        return content == null ? "" : Sha256.hex(HASH_BYTES, (id() + " " + target + "\0").getBytes(UTF_8), content);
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

    /** A user who may read only some streams gets NOPERM in place of null. */
    private Optional<Event> lookUp(UUID id, UUID key) {
        try {
            return pool.read(new Command("EGET", id).option("PARTITION_KEY", key)).optional(Events::plain);
        } catch (SierraException e) {
            if (e.is(SierraException.NOPERM)) {
                return Optional.empty();
            }
            throw e;
        }
    }

    private UnaryOperator<List<NewEvent>> effectsFor(String target) {
        return events -> asEffects(events, hashFor(target));
    }

    private List<NewEvent> asEffects(List<NewEvent> events, String requestHash) {
        Lineage ofCause = cause.lineage().withRequestHash(requestHash);
        Lineage lineage = pool.tracing().flatMap(Tracing::current).map(ofCause::inSpan).orElse(ofCause);
        Runnable onOtherCause = () -> Mistakes.refuse("the metadata of an event names another cause; once sets "
                + "$causationId itself, so copy only your own fields from the cause's metadata", strictness);
        List<NewEvent> effects = new ArrayList<>();
        for (NewEvent e : events) {
            int index = effects.size();
            if (e.id() != null) {
                throw SierraException.invalid("event " + index + " has an id, which once sets itself: leave it out");
            }
            effects.add(lineage.addTo(e, pool.addsCorrelationTag(), onOtherCause).id(cause.idOf(step, index)));
        }
        if (content != null && !Lineage.requestHashIn(effects.get(0).metadata()).equals(requestHash)) {
            throw SierraException.invalid("withContent can't store its hash: give the first event metadata that is a "
                    + "JSON object without $requestHash, or none");
        }
        return effects;
    }

    private static boolean isConflict(Exception e) {
        return e instanceof SierraException refusal && refusal.is(SierraException.IDCONFLICT);
    }

    private static boolean differsIn(Exception e, String part) {
        return isConflict(e) && e.getMessage().contains("; it differs in: " + part);
    }
}
