package sierradb.client;

import java.time.Duration;

/**
 * A worker of a consumer group.
 *
 * @param name its name
 * @param pending the number of events that it holds
 * @param idle the time since its last request
 */
public record GroupConsumer(String name, long pending, Duration idle) {
    static GroupConsumer of(Reply c) {
        return new GroupConsumer(c.get("consumer").text(), c.get("pending").number(), c.get("idle_ms").millis());
    }
}
