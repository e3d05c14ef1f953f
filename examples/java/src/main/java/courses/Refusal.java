package courses;

/** The answer of a decision that a rule forbids. */
final class Refusal extends RuntimeException {
    private static final long serialVersionUID = 1;

    private final Reason reason;

    enum Reason { NOT_FOUND, CONFLICT, UNKNOWN_CUSTOMER }

    Refusal(Reason reason, String text) {
        super(text);
        this.reason = reason;
    }

    Reason reason() {
        return reason;
    }
}
