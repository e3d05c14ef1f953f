package sierradb.client;

/** Asks the nodes to check the condition of one append, and repeats the append without the check where it must. */
final class StrictCheck {
    private static final String VERDICT = "INVALIDARG STRICT:";
    // The word follows ETAPPEND WITHPOSITION UNLESS.
    private static final int WORD_INDEX = 3;

    private final boolean failsOnVerdict;
    private String verdict;
    private boolean skipped;

    StrictCheck(boolean failsOnVerdict) {
        this.failsOnVerdict = failsOnVerdict;
    }

    /** Makes one try of the append, whose command does not have the word STRICT. */
    Reply exchange(Connection connection, Command append, int timeoutMillis) {
        if (verdict == null && connection.mayKnowStrict()) {
            try {
                return connection.exchange(append.with(WORD_INDEX, "STRICT"), timeoutMillis);
            } catch (SierraException e) {
                if (isVerdict(e) && !failsOnVerdict) {
                    verdict = e.text();
                } else if (!isVerdict(e) && e.is(SierraException.INVALIDARG) && e.text().contains("got \"STRICT\"")) {
                    connection.noteUnknownStrict();
                } else {
                    throw e;
                }
            }
        }
        skipped = true;
        return connection.exchange(append, timeoutMillis);
    }

    /** Returns whether an error is a verdict that an earlier try has escaped, because it was sent without the word. */
    boolean wasEscaped(SierraException e) {
        return skipped && isVerdict(e);
    }

    /** Logs the verdict, or that a strict append went unchecked. The caller has seen the append succeed. */
    void warn(Mistakes mistakes) {
        if (failsOnVerdict && skipped) {
            mistakes.warn("a node before 0.5.0 can't check the condition of a strict append; the events were appended "
                    + "without the check: upgrade the node");
        }
        if (verdict != null) {
            mistakes.warn(verdict + ". The events were appended. Options.strict(true) refuses such appends, and "
                    + "Strictness.LENIENT marks a call whose condition is intended");
        }
    }

    private static boolean isVerdict(SierraException e) {
        return e.getMessage().startsWith(VERDICT);
    }
}
