package sierradb.client;

/** Overrides {@link Options#strict(boolean)} for one conditional append or one retention policy. */
public enum Strictness {
    /** The call fails with {@code INVALIDARG} if the server finds a likely mistake, in any client. */
    STRICT,
    /**
     * The server does not look for mistakes, and nothing is logged. Use this for a condition that is only about other
     * events, as in "ship unless cancelled", and for a policy that is meant to overrule others.
     */
    LENIENT
}
