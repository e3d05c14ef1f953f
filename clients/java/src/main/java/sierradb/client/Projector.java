package sierradb.client;

import com.google.errorprone.annotations.CheckReturnValue;
import java.util.List;
import java.util.Objects;
import java.util.Optional;

/**
 * Changes a read model with a handler for each {@link EventType}. Pass it to {@link Projection#of(Projector)}, or use
 * its {@link #query} and {@link #apply} with {@link SierraDB#follow}. It must have a case for
 * {@link EventType#FORGOTTEN}, or personal data would stay in the tables unnoticed. It skips erased events and
 * snapshots, and fails at any other event of its streams that has no case.
 *
 * <pre>{@code
 * Projector.<Connection>of("wallet-").on(DEPOSITED, Deposits::insert).on(EventType.FORGOTTEN, Deposits::remove)
 * }</pre>
 *
 * @param <C> what the handlers write through, such as a {@link java.sql.Connection}
 */
@CheckReturnValue
public final class Projector<C> {
    private interface Step<C> {
        void apply(C target, Event e) throws Exception;
    }

    private final Query streams;
    private final Cases<Step<C>> cases;
    private final int code; // differs between projectors whose handlers are written in different places
    private final boolean ignoresOthers;

    private Projector(Query streams, Cases<Step<C>> cases, int code, boolean ignoresOthers) {
        this.streams = streams;
        this.cases = cases;
        this.code = code;
        this.ignoresOthers = ignoresOthers;
    }

    /**
     * Returns a projector without cases, for the streams with some prefixes. No prefix stands for all streams.
     *
     * @param <C> what the handlers write through
     */
    public static <C> Projector<C> of(String... prefixes) {
        return new Projector<>(new Query(List.of(prefixes), List.of()), new Cases<>(), 0, false);
    }

    /**
     * Adds the handler of a type. A read model keeps its tables unless its checkpoint has passed an event of that type.
     *
     * @param <T> the type of the data
     */
    public <T> Projector<C> on(EventType<T> type, TypedHandler<C, T> handler) {
        Objects.requireNonNull(handler, "handler");
        return new Projector<>(streams, cases.on(type, (target, e) -> handler.handle(target, type.typed(e))),
                code + Objects.hash(type.name(), handler.getClass()), ignoresOthers);
    }

    /** Adds types that change nothing. The filter stays as it is. */
    public Projector<C> ignore(EventType<?>... types) {
        return new Projector<>(streams, cases.ignore(types), code, ignoresOthers);
    }

    /**
     * Passes over all types without a case, also those that a later release adds. The filter then has the names of the
     * handlers, so a new handler changes it, and stops a read model with a checkpoint.
     */
    public Projector<C> ignoreOthers() {
        return new Projector<>(streams, cases, code, true);
    }

    /**
     * Returns the filter: the prefixes, and with {@link #ignoreOthers} the types with handlers and the notice of
     * {@code forget}.
     *
     * @throws IllegalStateException if the notice has no case
     */
    public Query query() {
        checkForgotten();
        return ignoresOthers ? queryFor(typeNames()) : streams;
    }

    boolean ignoresOthers() {
        return ignoresOthers;
    }

    int code() {
        return code;
    }

    List<String> typeNames() {
        return cases.names().stream().filter(name -> !name.equals(Event.FORGOTTEN)).toList();
    }

    boolean ignores(String name) {
        return Optional.empty().equals(cases.byName().get(name));
    }

    /** The notice has an item of its own, as in any read model, so that the checkpoints of all clients fit. */
    Query queryFor(List<String> names) {
        return (names.isEmpty() ? streams : streams.names(names).or()).names(Event.FORGOTTEN);
    }

    /**
     * Passes an event to the handler of its type.
     *
     * @throws UnreadableException if the event has no case, or does not fit its type
     */
    public void apply(C target, Event e) throws Exception {
        checkForgotten();
        if (!cases.byName().containsKey(e.name()) && (ignoresOthers || Snapshots.isUnwanted(e, streams))) {
            return;
        }
        Step<C> step = cases.handlerOf(e).orElse(null);
        if (step != null) {
            step.apply(target, e);
        }
    }

    private void checkForgotten() {
        if (!cases.byName().containsKey(Event.FORGOTTEN)) {
            throw new IllegalStateException("a projector must say what becomes of a forgotten stream: add "
                    + "on(EventType.FORGOTTEN, ...) or ignore(EventType.FORGOTTEN)");
        }
    }
}
