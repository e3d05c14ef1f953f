package sierradb.client;

import java.time.Duration;
import java.time.Instant;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;

/**
 * The progress of a consumer group. See also {@link Group#due} and {@link Group#fullBuckets}.
 *
 * @param settings its settings
 * @param lag at least the number of its events that are not acknowledged, parked or held
 * @param behind the age of the oldest of them
 * @param pending the number of events that workers hold
 * @param delayed the number of events that wait for their next try
 * @param parked the number of parked events
 * @param missed the number of events that were trimmed before the group processed them
 * @param consumers for each worker that holds events, their number
 * @param position all events before it are acknowledged, parked or held; it is always present
 * @param delayedBehind the age of the oldest event that waits for its next try
 * @param held the number of streams that a parked event holds back
 * @param onPark whether an event that is parked now holds back its stream
 * @param afterDue whether the group delivers each event at its due time
 * @param paused whether the group is paused
 * @param pausedUntil the end of a pause that ends by itself
 */
public record GroupState(GroupSettings settings, long lag, Duration behind, long pending, long delayed, long parked,
        long missed, Map<String, Long> consumers, Optional<Position> position, Duration delayedBehind, long held,
        OnPark onPark, boolean afterDue, boolean paused, Optional<Instant> pausedUntil) {
    static GroupState of(Reply s) {
        Map<String, Long> consumers = s.get("consumers").list().stream().collect(
                Collectors.toUnmodifiableMap(c -> c.get("consumer").text(), c -> c.get("pending").number(), Long::sum));
        OnPark onPark = s.get("on_park").optional(word -> OnPark.valueOf(word.text().toUpperCase(Locale.ROOT)))
                .orElse(OnPark.OVERTAKE); // as all groups of a server of 0.11 do
        return new GroupState(GroupSettings.of(s), s.get("lag").number(), s.get("lag_ms").millis(),
                s.get("pending").number(), s.get("delayed").number(), s.get("parked").number(),
                s.get("missed").number(), consumers, Optional.of(s.get("position").position()),
                Duration.ofMillis(s.get("delayed_ms").numberOr(0)), s.get("held").numberOr(0), onPark,
                s.get("after_due").isSet(), s.get("paused").isSet(), s.get("paused_until").optional(Reply::time));
    }
}
