package sierradb.client;

/** Overrides {@link Options#strict(boolean)} for one call. */
public enum Strictness {
    /** The call fails with {@code INVALIDARG} if it has a likely mistake, in any client. */
    STRICT,
    /**
     * The call is taken as intended, and nothing is logged. Use this for a condition that is only about other
     * events, as in "ship unless cancelled".
     */
    LENIENT
}
