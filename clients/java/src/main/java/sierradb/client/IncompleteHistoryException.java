package sierradb.client;

/** Events that a state depends on are trimmed or erased. The code is {@code INCOMPLETE}. */
public final class IncompleteHistoryException extends SierraException {
    private static final long serialVersionUID = 1;

    IncompleteHistoryException(String what, String remedy) {
        this(what + ", so the state would be wrong. If it does not depend on deleted events, " + remedy);
    }

    IncompleteHistoryException(String text) {
        super(INCOMPLETE, text);
    }

    /** Throws if the reply to a read {@link Command#withTrimmed} says that it has passed over a trimmed event. */
    static void checkPage(Reply page, String remedy) {
        Reply stream = page.get("trimmed");
        if (!stream.isNull()) {
            throw new IncompleteHistoryException("events of the stream \"" + stream.text() + "\" are trimmed", remedy);
        }
    }
}
