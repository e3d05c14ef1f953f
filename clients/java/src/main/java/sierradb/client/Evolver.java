package sierradb.client;

import com.google.errorprone.annotations.CheckReturnValue;
import java.util.List;
import java.util.Objects;
import java.util.function.BiFunction;

/**
 * Changes a state with a handler for each {@link EventType}. It is the function {@code evolve} of an {@link Aggregate}
 * or a {@link Cache}. It skips erased events, and the notice of {@code forget} unless that has a handler. Let its
 * query select by tags alone, because a list of names would hide a new type from an old instance.
 *
 * <pre>{@code
 * Evolver<Long> balance = Evolver.<Long>of().on(DEPOSITED, (cents, e) -> cents + e.data().cents()).ignore(NOTED);
 * }</pre>
 *
 * @param <S> the type of the state
 */
@CheckReturnValue
public final class Evolver<S> implements BiFunction<S, Event, S> {
    private final Cases<BiFunction<S, Event, S>> cases;
    private final int code; // differs between evolvers whose handlers are written in different places
    private final List<String> ignored; // each load with snapshots needs them

    private Evolver(Cases<BiFunction<S, Event, S>> cases, int code) {
        this.cases = cases;
        this.code = code;
        ignored = cases.ignored();
    }

    /**
     * Returns an evolver without cases.
     *
     * @param <S> the type of the state
     */
    public static <S> Evolver<S> of() {
        return new Evolver<>(new Cases<>(), 0);
    }

    /**
     * Adds a handler, which returns the state after an event, and may change the state that it gets.
     *
     * @param <T> the type of the data
     */
    public <T> Evolver<S> on(EventType<T> type, BiFunction<S, Typed<T>, S> handler) {
        return new Evolver<>(cases.on(type, (state, e) -> handler.apply(state, type.typed(e))),
                Objects.hash(code, type.name(), handler.getClass()));
    }

    /** Adds types that leave the state as it is. */
    public Evolver<S> ignore(EventType<?>... types) {
        return new Evolver<>(cases.ignore(types), code);
    }

    /**
     * Returns the state after an event.
     *
     * @throws UnreadableException if the event has no case, or does not fit its type
     */
    @Override
    public S apply(S state, Event e) {
        BiFunction<S, Event, S> handler = cases.handlerOf(e).orElse(null);
        return handler == null ? state : handler.apply(state, e);
    }

    /** Returns the state after some events, such as those of {@link SierraDB#decide} or {@link Event#given}. */
    public S fold(S initial, List<Event> events) {
        S state = initial;
        for (Event e : events) {
            state = apply(state, e);
        }
        return state;
    }

    /** Returns the names that a function is known to ignore. */
    static List<String> ignoredBy(BiFunction<?, Event, ?> evolve) {
        return evolve instanceof Evolver<?> evolver ? evolver.ignored : List.of();
    }

    /** Returns the same number for functions that one place in a program makes again and again. */
    static int codeOf(BiFunction<?, Event, ?> evolve) {
        return evolve instanceof Evolver<?> evolver ? evolver.code : evolve.getClass().hashCode();
    }
}
