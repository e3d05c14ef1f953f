package sierradb.client;

import java.util.List;

/**
 * The events of an append may be stored already, or may be stored later. To settle that, append {@link #events()} in
 * the same way again: they are stored once. The code is {@code UNKNOWN}, and the cause is the error of the last try.
 *
 * <p>A raw command that may have been carried out has no events. It keeps the code of the cause, such as {@code
 * CONNECTION}, unless that would say that nothing was done.
 */
public final class UnknownOutcomeException extends SierraException {
    private static final long serialVersionUID = 1;

    private final transient List<NewEvent> events;

    UnknownOutcomeException(List<NewEvent> events, SierraException cause) {
        super(UNKNOWN, "the append that begins with event " + events.get(0).id() + " may have been stored: "
                + cause.getMessage(), cause);
        this.events = events;
    }

    UnknownOutcomeException(SierraException cause) {
        super(keepsCode(cause) ? cause.code() : UNKNOWN, (keepsCode(cause) ? cause.text() : cause.getMessage())
                + "; the outcome is unknown: the command may have been carried out", cause);
        events = List.of();
    }

    private static boolean keepsCode(SierraException cause) {
        return Call.UNCERTAIN.contains(cause.code()) || cause.is(CLOSED);
    }

    /** Returns the events of the append, with the ids under which they were sent. They are not serialized. */
    public List<NewEvent> events() {
        return events == null ? List.of() : events;
    }
}
