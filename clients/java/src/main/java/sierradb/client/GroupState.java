package sierradb.client;

import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;

/**
 * The progress of a consumer group. See also {@link Group#due} and {@link Group#fullBuckets}.
 *
 * @param settings its settings
 * @param lag at least the number of its events that are neither acknowledged nor parked
 * @param behind the age of the oldest of them
 * @param pending the number of events that workers hold
 * @param delayed the number of events that wait for their next try
 * @param parked the number of parked events
 * @param missed the number of events that were trimmed before the group processed them
 * @param consumers for each worker that holds events, their number
 * @param position all events before it are acknowledged or parked; it is always present
 */
public record GroupState(GroupSettings settings, long lag, Duration behind, long pending, long delayed, long parked,
        long missed, Map<String, Long> consumers, Optional<Position> position) {
    static GroupState of(Reply s) {
        Map<String, Long> consumers = s.get("consumers").list().stream().collect(
                Collectors.toUnmodifiableMap(c -> c.get("consumer").text(), c -> c.get("pending").number(), Long::sum));
        return new GroupState(GroupSettings.of(s), s.get("lag").number(), s.get("lag_ms").millis(),
                s.get("pending").number(), s.get("delayed").number(), s.get("parked").number(),
                s.get("missed").number(), consumers, Optional.of(s.get("position").position()));
    }
}
