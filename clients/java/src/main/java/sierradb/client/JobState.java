package sierradb.client;

import java.time.Duration;
import java.util.Optional;

/**
 * What has become of one event in a consumer group. A text is empty if the server has none.
 *
 * @param state unselected, waiting, leased, parked, discarded, done, or unknown if it was acknowledged or skipped
 * @param why what a waiting event waits for: worker, due, delay, stream, parked or paused
 * @param receipt names a leased, delayed or parked event, as for {@link Group#retry} and {@link Group#replay}
 * @param tries how often such an event was delivered, and otherwise 0
 * @param cause of its last failure: failed, timeout or disconnected
 * @param reason as that of a {@link ParkedEvent}
 * @param consumer the name of the worker that has a leased event
 * @param due the time until its lease or its delay ends, or until it is due
 * @param run the {@link Job#run() run} of its job
 */
public record JobState(String state, String why, String receipt, int tries, String cause, String reason,
        String consumer, Optional<Duration> due, Optional<String> run) {
    static JobState of(Reply r) {
        return new JobState(r.get("state").text(), r.get("why").textOrEmpty(), r.get("receipt").textOrEmpty(),
                r.get("tries").optionalInteger().orElse(0), r.get("cause").textOrEmpty(),
                r.get("reason").textOrEmpty(), r.get("consumer").textOrEmpty(),
                r.get("due_ms").optional(Reply::millis), r.get("run").optional(Reply::text));
    }
}
