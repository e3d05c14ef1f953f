package sierradb.client;

import com.google.errorprone.annotations.CheckReturnValue;
import java.time.Duration;
import java.util.Optional;
import java.util.OptionalLong;

/**
 * Has the server trim the streams whose ids begin with a prefix.
 *
 * @param prefix the prefix; the empty one applies to all streams
 * @param maxAge how long events are kept, at least a second
 * @param maxLength how many of the newest events of each stream are kept
 * @param complete in a listing, whether all buckets have the policy; if not, set it again
 * @deprecated Use {@link Policy}, which can also be for one stream.
 */
@Deprecated(since = "0.5.0")
@CheckReturnValue
public record RetentionPolicy(String prefix, Optional<Duration> maxAge, OptionalLong maxLength, boolean complete) {
    /** Returns a policy without limits. Setting it as it is removes the policy of its prefix. */
    public static RetentionPolicy of(String prefix) {
        return new RetentionPolicy(prefix, Optional.empty(), OptionalLong.empty(), true);
    }

    /** Deletes the events that were stored longer ago than a time. */
    public RetentionPolicy maxAge(Duration age) {
        return new RetentionPolicy(prefix, Optional.of(age), maxLength, complete);
    }

    /** Keeps a number of the newest events of each stream. */
    public RetentionPolicy maxLength(long count) {
        return new RetentionPolicy(prefix, maxAge, OptionalLong.of(count), complete);
    }

    static RetentionPolicy decode(Reply r) {
        return new RetentionPolicy(r.get("prefix").text(), r.get("max_age").optional(Reply::millis),
                r.get("max_length").optionalNumber(), r.get("complete").isTrue());
    }

    Policy toPolicy() {
        return new Policy(Policy.Scope.PREFIX, prefix, maxAge, maxLength);
    }
}
