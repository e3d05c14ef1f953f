package sierradb.client;

import java.util.Optional;

/**
 * A reader has no case for an event, or the event does not fit its {@link EventType}. The code is {@code UNREADABLE}.
 * The message quotes no data of the event, because a group stores it as a reason.
 */
public final class UnreadableException extends SierraException {
    private static final long serialVersionUID = 1;

    private final Throwable codecError;

    UnreadableException(Event e, String why, Throwable codecError) {
        super(UNREADABLE, "the event " + e.name() + " with version " + e.version() + " of the stream \"" + e.stream()
                + "\" " + why);
        this.codecError = codecError;
    }

    /** Returns the error of the codec or upcaster. It may quote data, so it is not the cause, which loggers print. */
    public Optional<Throwable> codecError() {
        return Optional.ofNullable(codecError);
    }
}
