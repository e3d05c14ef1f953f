package sierradb.client;

import com.google.errorprone.annotations.CheckReturnValue;
import java.util.List;
import java.util.Objects;
import java.util.Optional;

/**
 * Changes a read model with a handler for each {@link EventType}. Pass it to {@link Projection#of(Projector)}, or use
 * its {@link #query} and {@link #apply} with {@link SierraDB#follow}. It must have a case for
 * {@link EventType#FORGOTTEN}, or personal data would stay in the tables unnoticed. It skips erased events.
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

    private Projector(Query streams, Cases<Step<C>> cases) {
        this.streams = streams;
        this.cases = cases;
    }

    /**
     * Returns a projector without cases, for the streams with some prefixes. No prefix stands for all streams.
     *
     * @param <C> what the handlers write through
     */
    public static <C> Projector<C> of(String... prefixes) {
        return new Projector<>(new Query(List.of(prefixes), List.of()), new Cases<>());
    }

    /**
     * Adds the handler of a type. That changes the filter, and so stops a read model with a checkpoint, unless that is
     * {@link Projection#exhaustive}.
     *
     * @param <T> the type of the data
     */
    public <T> Projector<C> on(EventType<T> type, TypedHandler<C, T> handler) {
        Objects.requireNonNull(handler, "handler");
        return new Projector<>(streams, cases.on(type, (target, e) -> handler.handle(target, type.typed(e))));
    }

    /** Adds types that change nothing. The filter stays as it is. */
    public Projector<C> ignore(EventType<?>... types) {
        return new Projector<>(streams, cases.ignore(types));
    }

    /**
     * Returns the filter: the prefixes, the types with handlers, and the notice of {@code forget}.
     *
     * @throws IllegalStateException if the notice has no case
     */
    public Query query() {
        checkForgotten();
        return queryFor(typeNames());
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
