package sierradb.client;

/** Thrown by a worker's handler, it parks the event without further tries. Its message becomes the reason. */
public final class ParkException extends RuntimeException {
    private static final long serialVersionUID = 1;

    /** Parks an event for the given reason. */
    public ParkException(String reason) {
        super(reason);
        Handling.noteOutcome();
    }

    /** Parks an event for the given reason, and logs the type and the stack frames of the cause. */
    public ParkException(String reason, Throwable cause) {
        super(reason, cause);
        Handling.noteOutcome();
    }
}
