package sierradb.axon;

import java.util.List;
import java.util.Set;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.stream.Collectors;
import org.axonframework.eventsourcing.eventstore.AppendCondition;
import org.axonframework.eventsourcing.eventstore.EventStoreException;
import org.axonframework.messaging.core.unitofwork.ProcessingContext;

/**
 * What a unit of work sources after Axon has given its append condition to the engine. The handlers of subscribing
 * processors run that late, so Axon's condition does not cover their entities.
 */
final class LateReads {
    private final Set<Object> axonConditionsAtStart;
    private final List<Condition> conditions = new CopyOnWriteArrayList<>();

    LateReads(ProcessingContext context, AppendCondition given) {
        Set<Object> atStart;
        try {
            atStart = axonConditions(context);
        } catch (UnsupportedOperationException e) {
            // In the first releases of Axon, only the context that an action receives can list its resources. These
            // releases give the engine the same condition that they keep.
            atStart = Set.of(given);
        }
        axonConditionsAtStart = atStart;
    }

    void add(Condition condition) {
        conditions.add(condition);
    }

    /** Returns a condition for each read. It throws if Axon has sourced events without passing the context. */
    List<Condition> conditions(ProcessingContext context) {
        if (conditions.isEmpty() && !axonConditionsAtStart.containsAll(axonConditions(context))) {
            throw new EventStoreException("no event was stored, because a subscribing handler has loaded an entity and "
                    + "appended events, and this release of Axon does not let the engine check that entity for "
                    + "conflicts: run the handler in a pooled streaming processor, or use Axon 5.3.1");
        }
        return conditions;
    }

    /** Axon widens its condition in the context at each sourcing, but keeps the key of that resource private. */
    private static Set<Object> axonConditions(ProcessingContext context) {
        return context.resources().values().stream().filter(AppendCondition.class::isInstance)
                .collect(Collectors.toSet());
    }
}
