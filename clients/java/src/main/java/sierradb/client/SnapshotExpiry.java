package sierradb.client;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/**
 * Snapshots have streams of their own, so they outlive the events that a policy expires. Whichever of the two comes
 * second causes a warning. The reads for it make no call fail, since the user may lack the rights for them.
 */
final class SnapshotExpiry {
    private SnapshotExpiry() {
    }

    /** Checks some of the streams of a new policy that have snapshots. */
    static void checkUnder(Pool pool, String prefix) {
        List<String> streams = new ArrayList<>(withSnapshots(pool, "snapshot-{", prefix, "}"));
        streams.addAll(withSnapshots(pool, "snapshot-", prefix, ""));
        if (!streams.isEmpty()) {
            check(pool, streams);
        }
    }

    /** Takes streams that have snapshots. */
    static void check(Pool pool, List<String> streams) {
        List<Policy> policies = ask(pool, new Command("EKEEP", "LIST"))
                .map(reply -> reply.list(p -> PolicyState.of(p).policy())).orElse(List.of());
        for (String stream : streams) {
            if (expires(policies, stream) && !expires(policies, Snapshots.idOf(stream))) {
                pool.mistakes().warn("the events of a stream expire, but its snapshots keep their data for ever; "
                        + "give \"" + Snapshots.idOf(stream) + "\" a policy with maxAge, too, by a prefix that covers "
                        + "only the snapshots of streams that expire");
            }
        }
    }

    private static List<String> withSnapshots(Pool pool, String before, String prefix, String after) {
        List<String> ids = ask(pool, new Command("ESTREAMS", "PREFIX", before + prefix, "COUNT", 100))
                .map(page -> page.get("streams").list(s -> s.get("stream_id").text())).orElse(List.of());
        return ids.stream().filter(id -> id.endsWith(after))
                .map(id -> id.substring(before.length(), id.length() - after.length()))
                .filter(stream -> ids.contains(Snapshots.idOf(stream))).toList();
    }

    private static boolean expires(List<Policy> policies, String id) {
        return policies.stream().filter(p -> p.maxAge().isPresent())
                .anyMatch(p -> p.scope() == Policy.Scope.STREAM ? id.equals(p.target()) : id.startsWith(p.target()));
    }

    private static Optional<Reply> ask(Pool pool, Command command) {
        try {
            return Optional.of(pool.call(command));
        } catch (SierraException e) {
            return Optional.empty();
        }
    }
}
