package sierradb.client;

/**
 * A stored event, with its data in the present schema of its {@link EventType}.
 *
 * @param <T> the type of the data
 * @param event the event as it is stored, with its stream, version and time
 * @param data its decoded payload
 */
public record Typed<T>(Event event, T data) {
    /** Names the event, and leaves out its data, which does not belong in a log. */
    @Override
    public String toString() {
        return event.toString();
    }
}
