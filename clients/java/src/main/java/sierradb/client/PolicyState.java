package sierradb.client;

import java.util.List;

/**
 * A retention policy that the store has.
 *
 * @param policy the policy
 * @param complete whether all buckets have the policy; if not, set it again
 * @param overruledBy the prefixes of the wider policies that delete events which this one would keep
 */
public record PolicyState(Policy policy, boolean complete, List<String> overruledBy) {
    static PolicyState of(Reply r) {
        boolean ofStream = !r.get("stream").isNull();
        String target = r.get(ofStream ? "stream" : "prefix").text();
        Policy.Scope scope = ofStream ? Policy.Scope.STREAM : Policy.Scope.PREFIX;
        Policy policy = new Policy(target.isEmpty() ? Policy.Scope.ALL_STREAMS : scope, target,
                r.get("max_age").optional(Reply::millis), r.get("max_length").optionalNumber());
        return new PolicyState(policy, r.get("complete").isTrue(), r.get("overruled_by").list(Reply::text));
    }
}
