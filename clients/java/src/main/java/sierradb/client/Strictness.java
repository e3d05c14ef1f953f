package sierradb.client;

/** Says whether one call refuses likely mistakes. */
public enum Strictness implements DecisionOption {
    /** The call fails with {@code INVALIDARG} if it has a likely mistake. That is the default. */
    STRICT,
    /**
     * The call is taken as intended, and nothing is logged. Use this for a condition that is only about other
     * events, as in "ship unless cancelled". It allows no deleted events: see {@link DecisionOption#ALLOW_DELETED}.
     */
    LENIENT
}
