package sierradb.client;

/** What becomes of the later events of a stream when a group parks an event. */
public enum OnPark {
    /** They wait until the parked event is replayed, discarded or deleted. This is the default. */
    HOLD,
    /** They are delivered, which suits independent jobs. */
    OVERTAKE
}
