package sierradb.client;

import java.time.Instant;
import java.util.Objects;
import java.util.Optional;
import java.util.UUID;

/**
 * Makes an {@link Event} as a node would return it, for tests of decisions and handlers. Unless they are set, its
 * numbers are 0, its time is the beginning of 1970, and its id is random.
 *
 * <pre>{@code
 * Event joined = Event.builder(NewEvent.of("{school}log", "Joined").tags("course:1")).version(3).build();
 * }</pre>
 */
public final class EventBuilder {
    private final NewEvent content;
    private long version;
    private int partition;
    private long sequence;
    private UUID transaction;
    private Position position;
    private Instant commitTime;

    EventBuilder(NewEvent content) {
        this.content = Objects.requireNonNull(content, "content");
    }

    /** Sets the event's number in its stream. */
    public EventBuilder version(long number) {
        version = number;
        return this;
    }

    /** Sets the id of the event's partition. */
    public EventBuilder partition(int id) {
        partition = id;
        return this;
    }

    /** Sets the event's number in its partition. */
    public EventBuilder sequence(long number) {
        sequence = number;
        return this;
    }

    /** Sets the id of the event's transaction. By default it is that of the event. */
    public EventBuilder transaction(UUID id) {
        transaction = Objects.requireNonNull(id, "transaction");
        return this;
    }

    /** Sets the position after the event. */
    public EventBuilder position(Position after) {
        position = Objects.requireNonNull(after, "position");
        return this;
    }

    /** Sets the event's commit time. By default it has none. */
    public EventBuilder commitTime(Instant time) {
        commitTime = Instant.ofEpochMilli(time.toEpochMilli());
        return this;
    }

    /** Returns the event. */
    public Event build() {
        UUID id = Objects.requireNonNullElseGet(content.id(), UUID::randomUUID);
        Instant time = Instant.ofEpochMilli(content.time() == null ? 0 : content.time().toEpochMilli());
        UUID key = new StreamId(content.stream(), content.partitionKey()).withKey().partitionKey();
        return new Event(id, content.stream(), content.name(), version, time, content.payload(),
                content.metadata(), content.tags(), key, partition, sequence,
                Objects.requireNonNullElse(transaction, id), Optional.ofNullable(position),
                Optional.ofNullable(content.due()), Optional.ofNullable(commitTime));
    }
}
