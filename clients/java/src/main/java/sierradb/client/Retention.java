package sierradb.client;

import java.lang.System.Logger.Level;
import java.util.List;

/** The calls about retention policies. */
final class Retention {
    private static final int DRY_RUN_MILLIS = 5000;

    private Retention() {
    }

    static void keep(Pool pool, Policy policy, Strictness strictness) {
        Command command = policy.command();
        if (strictness == Strictness.STRICT && policy.hasLimit()) {
            command.add("STRICT");
        }
        send(pool, policy, command);
    }

    static void forceKeep(Pool pool, Policy policy) {
        send(pool, policy, policy.command().add("FORCE"));
    }

    private static void send(Pool pool, Policy policy, Command command) {
        pool.remove(command, "the policy may have been " + (policy.hasLimit() ? "set" : "removed"));
    }

    static DryRun dryRun(Pool pool, Policy policy) {
        if (!policy.hasLimit()) {
            throw SierraException.invalid("a dry run needs a policy with maxAge or maxLength");
        }
        Reply reply = pool.call(policy.command().add("DRYRUN").takesUpTo(DRY_RUN_MILLIS));
        warnOfGroups(reply.get("missed_by").list(Reply::text));
        return DryRun.of(reply);
    }

    /** The groups are no component of {@link DryRun}, because another component would break record patterns. */
    private static void warnOfGroups(List<String> groups) {
        if (!groups.isEmpty()) {
            SierraDB.LOG.log(Level.WARNING, "the policy would delete events before they are due in the groups " + groups
                    + ": raise maxAge above their delay");
        }
    }

    static List<PolicyState> list(Pool pool) {
        return pool.call(new Command("EKEEP", "LIST")).list(PolicyState::of);
    }
}
