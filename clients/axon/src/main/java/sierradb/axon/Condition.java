package sierradb.axon;

import java.util.List;
import org.axonframework.eventsourcing.eventstore.AppendCondition;
import org.axonframework.eventsourcing.eventstore.ConsistencyMarker;
import org.axonframework.eventsourcing.eventstore.GlobalIndexConsistencyMarker;
import org.axonframework.messaging.eventstreaming.EventCriteria;

/** A condition of an append: no event from a sequence on may match the criteria. */
record Condition(EventCriteria criteria, long from) {
    /** Converts a condition of Axon. The list is empty if every append meets it. */
    static List<Condition> of(AppendCondition condition) {
        ConsistencyMarker marker = condition.consistencyMarker();
        if (marker == ConsistencyMarker.INFINITY) {
            return List.of();
        }
        return List.of(new Condition(condition.criteria(), Math.max(0, GlobalIndexConsistencyMarker.position(marker))));
    }
}
