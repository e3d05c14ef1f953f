package sierradb.client;

/** Events that a state depends on are trimmed or erased. The code is {@code INCOMPLETE}. */
public final class IncompleteHistoryException extends SierraException {
    private static final long serialVersionUID = 1;

    IncompleteHistoryException(String what, String remedy) {
        super(INCOMPLETE, what + ", so the state would be wrong. If it does not depend on deleted events, " + remedy);
    }
}
