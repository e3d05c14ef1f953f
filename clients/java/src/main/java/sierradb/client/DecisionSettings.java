package sierradb.client;

import java.util.List;

/** What the options of one decision say. */
record DecisionSettings(Strictness strictness, boolean allowsDeleted) {
    static final DecisionSettings DEFAULTS = new DecisionSettings(Strictness.STRICT, false);
    /** The remedy for a decision that fails on deleted events. */
    static final String ALLOWING = "pass DecisionOption.ALLOW_DELETED to the decision, or use once.allowDeleted()";

    /** The options other than a {@link Strictness}. */
    enum Allowance implements DecisionOption {
        ALLOW_DELETED
    }

    static DecisionSettings of(DecisionOption... options) {
        List<DecisionOption> given = List.of(options);
        return new DecisionSettings(given.contains(Strictness.LENIENT) ? Strictness.LENIENT : Strictness.STRICT,
                given.contains(DecisionOption.ALLOW_DELETED));
    }
}
