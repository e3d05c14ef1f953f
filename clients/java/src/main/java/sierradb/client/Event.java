package sierradb.client;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;

/**
 * A stored event. Two events are equal if they have the same id, partition and sequence.
 *
 * @param id the event id
 * @param stream the id of its stream
 * @param name its name, or {@link #ERASED}
 * @param version its number in the stream, from 0
 * @param time its timestamp
 * @param payload its bytes; the array belongs to the caller
 * @param metadata further bytes
 * @param tags its tags, in the order in which they were given
 * @param partitionKey the partition key of its stream
 * @param partition the id of its partition
 * @param sequence its number in the partition, from 0
 * @param transaction the id that the events of one append share
 * @param position the position after it, if it was read {@link Selection#withEventPositions() with positions}
 * @param due its {@link NewEvent#due(Instant) due time}, if it has one
 * @param commitTime when the store has committed it, whatever its timestamp is. An event has none if it is older than
 *     the commit times of its bucket, or was stored during a doubt about the clocks that has not ended.
 */
public record Event(UUID id, String stream, String name, long version, Instant time, byte[] payload, byte[] metadata,
        List<String> tags, UUID partitionKey, int partition, long sequence, UUID transaction,
        Optional<Position> position, Optional<Instant> due, Optional<Instant> commitTime) {
    /** The name of an event whose content was {@link SierraDB#erase erased}. */
    public static final String ERASED = "$erased";
    /** The name of the notice that {@code forget} appends. */
    public static final String FORGOTTEN = "Forgotten";

    /** Begins an event for a test that needs no server. It gets the stream, name and content of a new event. */
    public static EventBuilder builder(NewEvent content) {
        return new EventBuilder(content);
    }

    /** Returns new events as a reader would get them after they were appended in this order, for such a test. */
    public static List<Event> given(NewEvent... contents) {
        Map<String, Long> versions = new HashMap<>();
        List<Event> events = new ArrayList<>();
        for (NewEvent content : contents) {
            long version = versions.merge(content.stream(), 1L, Long::sum) - 1;
            events.add(builder(content).version(version).sequence(events.size()).build());
        }
        return List.copyOf(events);
    }

    /** Returns the payload as UTF-8 text. */
    public String text() {
        return new String(payload, UTF_8);
    }

    /** Returns whether the content of this event was erased. */
    public boolean isErased() {
        return name.equals(ERASED);
    }

    @Override
    public boolean equals(Object other) {
        return other instanceof Event e && id.equals(e.id) && partition == e.partition && sequence == e.sequence;
    }

    @Override
    public int hashCode() {
        return id.hashCode();
    }

    /** Names the event, and leaves out its content, which does not belong in a log. */
    @Override
    public String toString() {
        return name + " " + stream + "@" + version;
    }
}
