package sierradb.client;

/** An option of a decision: {@link #ALLOW_DELETED} or a {@link Strictness}. */
public sealed interface DecisionOption permits Strictness, DecisionSettings.Allowance {
    /** The decision passes over deleted events, in place of throwing {@link IncompleteHistoryException}. */
    DecisionOption ALLOW_DELETED = DecisionSettings.Allowance.ALLOW_DELETED;
}
