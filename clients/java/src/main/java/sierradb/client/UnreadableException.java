package sierradb.client;

/**
 * A reader has no case for an event, or the event does not fit its {@link EventType}. The code is {@code UNREADABLE}.
 * The message quotes no data of the event, because a group stores it as a reason. The details are in the cause.
 */
public final class UnreadableException extends SierraException {
    private static final long serialVersionUID = 1;

    UnreadableException(Event e, String why, Throwable cause) {
        super(UNREADABLE, "the event " + e.name() + " with version " + e.version() + " of the stream \"" + e.stream()
                + "\" " + why, cause);
    }
}
