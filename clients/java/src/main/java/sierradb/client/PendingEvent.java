package sierradb.client;

import java.time.Duration;

/**
 * The first event of a stream that a consumer group has leased to a worker, or has delayed. A text is empty if the
 * server has none.
 *
 * @param event the event
 * @param receipt names it for {@link Group#retry}
 * @param tries how often it was delivered
 * @param state leased or delayed
 * @param consumer the name of the worker that has a leased event
 * @param due the time until its lease or its delay ends
 * @param cause of its last failure: failed, timeout or disconnected
 * @param reason the type and the place of its handler's exception in that failure
 */
public record PendingEvent(Event event, String receipt, int tries, String state, String consumer, Duration due,
        String cause, String reason) {
    static PendingEvent of(Reply e) {
        return new PendingEvent(Events.plain(e), e.get("receipt").text(), e.get("tries").integer(),
                e.get("state").text(), e.get("consumer").textOrEmpty(), e.get("due_ms").millis(),
                e.get("cause").textOrEmpty(), e.get("reason").textOrEmpty());
    }
}
