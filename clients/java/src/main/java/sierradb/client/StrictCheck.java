package sierradb.client;

/** Asks the nodes to check the condition of one append, and repeats the append without the check where it must. */
final class StrictCheck {
    private static final String VERDICT = "INVALIDARG STRICT:";
    // The word follows ETAPPEND WITHPOSITION UNLESS.
    private static final int WORD_INDEX = 3;

    private final boolean failsOnVerdict;
    private String verdict;

    StrictCheck(boolean failsOnVerdict) {
        this.failsOnVerdict = failsOnVerdict;
    }

    /** Makes one try of the append, whose command does not have the word STRICT. */
    Reply exchange(Connection connection, Command append, int timeoutMillis) {
        if (verdict == null) {
            try {
                return connection.exchange(append.with(WORD_INDEX, "STRICT"), timeoutMillis);
            } catch (SierraException e) {
                if (failsOnVerdict || !e.getMessage().startsWith(VERDICT)) {
                    throw e;
                }
                verdict = e.text();
            }
        }
        return connection.exchange(append, timeoutMillis);
    }

    /** Logs the verdict, if there is one. The caller has seen the append succeed. */
    void warn(Mistakes mistakes) {
        if (verdict != null) {
            mistakes.warn(verdict + ". The events were appended. Options.strict(true) refuses such appends, and "
                    + "Strictness.LENIENT marks a call whose condition is intended");
        }
    }
}
