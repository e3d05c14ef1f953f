package sierradb.client;

import java.util.List;
import java.util.UUID;

/**
 * Where the events of an append were stored.
 *
 * @param ids the id of each event
 * @param versions the version of each event in its stream
 * @param partition the id of their partition
 * @param sequence the sequence of the first event; the others follow it without a gap
 * @param position the position after the last event, for {@link Follower#await} and {@link Position#reached}
 */
public record Commit(List<UUID> ids, List<Long> versions, int partition, long sequence, Position position) {
    /** Returns the version of the last event. */
    public long version() {
        return versions.get(versions.size() - 1);
    }
}
