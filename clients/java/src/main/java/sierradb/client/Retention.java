package sierradb.client;

import java.lang.System.Logger.Level;
import java.util.List;

/** The calls about retention policies. */
final class Retention {
    private static final int DRY_RUN_MILLIS = 5000;

    private Retention() {
    }

    /** A deletion is final, so the command is not repeated without STRICT for a node that does not know the word. */
    static void keep(Pool pool, Policy policy, Strictness strictness) {
        if (policy.scope() == Policy.Scope.PREFIX && policy.target().isEmpty() && policy.hasLimit()) {
            pool.mistakes().report("a policy with an empty prefix trims all streams; if that is meant, use "
                    + "Policy.ofAllStreams", strictness);
        }
        boolean strict = pool.mistakes().isStrict(strictness);
        Command command = policy.command();
        if (strict && policy.hasLimit()) {
            command.add("STRICT");
        }
        try {
            pool.remove(command.seekNewer(), "the policy may have been " + (policy.hasLimit() ? "set" : "removed"));
        } catch (SierraException e) {
            if (policy.scope() == Policy.Scope.STREAM) {
                throw explained(e, "a policy for one stream", "");
            }
            throw strict ? explained(e, "a strict policy", ", or pass Strictness.LENIENT to keep") : e;
        }
        if (policy.maxAge().isPresent() && strictness != Strictness.LENIENT) {
            SnapshotExpiry.checkUnder(pool, policy.target());
        }
    }

    static DryRun dryRun(Pool pool, Policy policy) {
        if (!policy.hasLimit()) {
            throw SierraException.invalid("a dry run needs a policy with maxAge or maxLength");
        }
        try {
            Reply reply = pool.call(policy.command().add("DRYRUN").takesUpTo(DRY_RUN_MILLIS).seekNewer());
            warnOfGroups(reply.get("missed_by"));
            return DryRun.of(reply);
        } catch (SierraException e) {
            throw explained(e, "a dry run", "");
        }
    }

    /** The groups are no component of {@link DryRun}, because another component would break record patterns. */
    private static void warnOfGroups(Reply missedBy) {
        List<String> groups = missedBy.isNull() ? List.of() : missedBy.list(Reply::text);
        if (!groups.isEmpty()) {
            SierraDB.LOG.log(Level.WARNING, "the policy would delete events before they are due in the groups " + groups
                    + ": raise maxAge above their delay");
        }
    }

    static List<PolicyState> list(Pool pool) {
        try {
            return pool.call(new Command("EKEEP", "LIST").seekNewer()).list(PolicyState::of);
        } catch (SierraException e) {
            throw explained(e, "policies()", ", or call retentionPolicies()");
        }
    }

    /** The client builds only commands that a current node can parse, so SYNTAX comes from an older node. */
    private static SierraException explained(SierraException e, String feature, String alternative) {
        if (!e.is(SierraException.SYNTAX)) {
            return e;
        }
        return new SierraException(e.code(), feature + " needs SierraDB 0.5.0, and the node runs an older release: "
                + "upgrade the node" + alternative, e);
    }
}
