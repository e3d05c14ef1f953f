package sierradb.client;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.OptionalLong;
import java.util.UUID;

/**
 * A cluster as one of its nodes sees it. The reference of {@code ECLUSTER} explains the states.
 *
 * @param node the index of the node that has answered
 * @param nodes the nodes, without removed ones
 * @param buckets the buckets
 * @param factor the target replication factor
 * @param settled whether no replica is moving or about to move
 * @param waiting a text for each move that is blocked
 */
public record ClusterState(int node, List<Node> nodes, List<Bucket> buckets, int factor, boolean settled,
        List<String> waiting) {
    /**
     * A node. A text is empty if it is not known.
     *
     * @param index its index
     * @param state up, lost, stopped or unheard
     * @param role joining, active, draining or drained
     * @param id its node id
     * @param address where clients connect
     * @param version its release
     * @param uptime its uptime at the last contact
     * @param heard the time since that contact
     * @param reason why it is unreachable
     * @param leads the number of buckets that it leads
     * @param replicas the number of replicas that it holds or is receiving
     * @param bytes their size
     * @param freeBytes its free disk space
     */
    public record Node(int index, String state, String role, Optional<UUID> id, String address, String version,
            Optional<Duration> uptime, Optional<Duration> heard, String reason, int leads, int replicas, long bytes,
            OptionalLong freeBytes) {
    }

    /**
     * A bucket.
     *
     * @param index its number
     * @param state ok, full, read_only, damaged or unavailable
     * @param leader the index of the node that leads it
     * @param leaderFor the time since the leader changed
     * @param term the Raft term
     * @param reason why the leader changed, or empty
     * @param replicas its replicas
     * @param move the replica that is being copied
     */
    public record Bucket(int index, String state, OptionalInt leader, Optional<Duration> leaderFor, long term,
            String reason, List<Replica> replicas, Optional<Move> move) {
    }

    /**
     * A bucket on one node.
     *
     * @param node the index of the node
     * @param state that of a bucket, or voteless, mending, filling, standby or leaving
     * @param entriesBehind the number of committed transactions that it has not stored
     * @param behind it has all transactions that were committed longer ago than this
     */
    public record Replica(int node, String state, OptionalLong entriesBehind, Optional<Duration> behind) {
    }

    /**
     * A replica that is being copied.
     *
     * @param from the node that gives it up; none for an additional replica
     * @param to the node that receives it
     * @param reason balance, drain, loss, factor or zone
     * @param bytes its size
     * @param bytesDone how much of it has arrived
     */
    public record Move(OptionalInt from, int to, String reason, long bytes, long bytesDone) {
    }

    static ClusterState of(Reply r) {
        return new ClusterState(r.get("node").integer(), r.get("nodes").list(ClusterState::node),
                r.get("buckets").list(ClusterState::bucket), r.get("factor").integer(), r.get("settled").isTrue(),
                r.get("waiting").list(Reply::text));
    }

    private static Node node(Reply n) {
        return new Node(n.get("node").integer(), n.get("state").text(), n.get("role").text(),
                n.get("node_id").optional(Reply::uuid), n.get("address").textOrEmpty(), n.get("version").textOrEmpty(),
                n.get("up_ms").optional(Reply::millis), n.get("heard_ms").optional(Reply::millis),
                n.get("reason").textOrEmpty(), n.get("leads").integer(), n.get("copies").integer(),
                n.get("bytes").number(), n.get("free_bytes").optionalNumber());
    }

    private static Bucket bucket(Reply b) {
        List<Replica> replicas = b.get("replicas").list(r -> new Replica(r.get("node").integer(), r.get("state").text(),
                r.get("entries_behind").optionalNumber(), r.get("behind_ms").optional(Reply::millis)));
        Optional<Move> move = b.get("move")
                .optional(m -> new Move(m.get("from").optionalInteger(), m.get("to").integer(),
                m.get("reason").text(), m.get("bytes").number(), m.get("bytes_done").number()));
        return new Bucket(b.get("bucket").integer(), b.get("state").text(), b.get("leader").optionalInteger(),
                b.get("leader_ms").optional(Reply::millis), b.get("term").number(), b.get("reason").textOrEmpty(),
                replicas, move);
    }
}
