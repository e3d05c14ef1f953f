package sierradb.client;

import com.google.errorprone.annotations.CheckReturnValue;
import java.time.Duration;
import java.util.Objects;
import java.util.Optional;
import java.util.OptionalLong;

/**
 * A retention policy, by which the server trims one stream, or all streams whose ids begin with a prefix. If several
 * policies match a stream, all of them apply.
 *
 * @param scope whether the target is a prefix or a stream id
 * @param target the prefix or the stream id
 * @param maxAge how long events are kept, at least a second
 * @param maxLength how many of the newest events of each stream are kept
 */
@CheckReturnValue
public record Policy(Scope scope, String target, Optional<Duration> maxAge, OptionalLong maxLength) {
    /** What the target of a policy is. */
    public enum Scope {
        /** The beginning of stream ids: {@code cart-1} also matches {@code cart-10}. */
        PREFIX,
        /** Exactly one stream id, under any partition key. */
        STREAM,
        /** The whole store. The target is empty. */
        ALL_STREAMS
    }

    /** Requires all components. */
    public Policy {
        Objects.requireNonNull(scope, "scope");
        Objects.requireNonNull(target, "target");
        Objects.requireNonNull(maxAge, "maxAge");
        Objects.requireNonNull(maxLength, "maxLength");
        if (scope == Scope.ALL_STREAMS && !target.isEmpty()) {
            throw SierraException.invalid("a policy for all streams has no target, got \"" + target + "\"");
        }
    }

    /** Returns a policy without limits for a prefix. For the empty prefix, use {@link #ofAllStreams()}. */
    public static Policy ofPrefix(String prefix) {
        return new Policy(Scope.PREFIX, prefix, Optional.empty(), OptionalLong.empty());
    }

    /** Returns a policy without limits for the whole store. */
    public static Policy ofAllStreams() {
        return new Policy(Scope.ALL_STREAMS, "", Optional.empty(), OptionalLong.empty());
    }

    /** Returns a policy without limits for one stream. */
    public static Policy ofStream(String stream) {
        return new Policy(Scope.STREAM, stream, Optional.empty(), OptionalLong.empty());
    }

    /** Deletes the events that were stored longer ago than a time. */
    public Policy maxAge(Duration age) {
        return new Policy(scope, target, Optional.of(age), maxLength);
    }

    /** Keeps a number of the newest events of each stream. */
    public Policy maxLength(long count) {
        return new Policy(scope, target, maxAge, OptionalLong.of(count));
    }

    boolean hasLimit() {
        return maxAge.isPresent() || maxLength.isPresent();
    }

    Command command() {
        if (scope == Scope.PREFIX && target.isEmpty()) {
            throw SierraException.invalid("an empty prefix would limit all streams: if that is meant, use "
                    + "Policy.ofAllStreams");
        }
        return new Command("EKEEP", scope == Scope.STREAM ? "STREAM" : "PREFIX", target)
                .option("MAXAGE", maxAge.map(Duration::toMillis).orElse(null))
                .option("MAXLEN", maxLength.isPresent() ? maxLength.getAsLong() : null);
    }
}
