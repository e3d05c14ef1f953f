package sierradb.axon;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import org.axonframework.eventsourcing.eventstore.AppendCondition;
import org.axonframework.eventsourcing.eventstore.ConsistencyMarker;
import org.axonframework.eventsourcing.eventstore.EventStorageEngine.AppendTransaction;
import org.axonframework.eventsourcing.eventstore.EventStoreException;
import org.axonframework.eventsourcing.eventstore.GlobalIndexConsistencyMarker;
import org.axonframework.eventsourcing.eventstore.TaggedEventMessage;
import org.axonframework.messaging.core.unitofwork.ProcessingContext;
import org.axonframework.messaging.core.unitofwork.ProcessingLifecycle.DefaultPhases;
import org.axonframework.messaging.core.unitofwork.ProcessingLifecycle.Phase;
import sierradb.client.NewEvent;

/**
 * Events that are appended when Axon commits. Its result is the sequence after them.
 *
 * <p>Axon 5.0.1 calls the methods that take a processing context, and later releases call those without. The result
 * is declared as an object, because the compiler would write a bridge for {@code afterCommit} of only one release.
 */
final class Transaction implements AppendTransaction<Object> {
    // All actions of the commit phase run even if one of them fails, and one of them commits the processor's token.
    // Only an append that fails in an earlier phase rolls the token back, so that the handler runs again.
    private static final Phase BEFORE_COMMIT = () -> DefaultPhases.COMMIT.order() - 1;

    private final EventLog log;
    private final Messages messages;
    private final List<Condition> conditions;
    private final List<TaggedEventMessage<?>> queue;
    private final List<NewEvent> events = new ArrayList<>();
    private final AtomicBoolean finished = new AtomicBoolean();
    private volatile LateReads lateReads; // null outside a unit of work
    private volatile CompletableFuture<Object> result;

    Transaction(EventLog log, Messages messages, AppendCondition condition, List<TaggedEventMessage<?>> queue) {
        this.log = log;
        this.messages = messages;
        this.queue = queue;
        conditions = new ArrayList<>(Condition.of(condition));
        encodeRest();
    }

    /** Makes the append part of a unit of work. */
    void appendBeforeCommit(ProcessingContext context, LateReads reads) {
        lateReads = reads;
        try {
            context.on(BEFORE_COMMIT, c -> {
                if (finished.get()) {
                    return CompletableFuture.completedFuture(null);
                }
                if (hasLateEvents()) {
                    conditions.addAll(reads.conditions(c));
                    encodeRest();
                }
                return append();
            });
        } catch (IllegalStateException alreadyCommitting) {
            return; // the caller is past that phase, so its commit appends
        }
    }

    /** The handlers of subscribing processors add to Axon's queue after the engine has received it. */
    private boolean hasLateEvents() {
        return lateReads != null && queue.size() > events.size();
    }

    private void encodeRest() {
        queue.stream().skip(events.size()).map(messages::encode).toList().forEach(events::add);
    }

    private CompletableFuture<Object> append() {
        if (result == null) {
            result = Futures.completed(() -> log.append(conditions, events));
        }
        return result;
    }

    public CompletableFuture<Object> commit() {
        boolean again = finished.getAndSet(true);
        if (again) {
            return CompletableFuture.failedFuture(new IllegalStateException("already committed or rolled back"));
        }
        CompletableFuture<Object> appended = append();
        if (lateReads == null && conditions.isEmpty()) {
            // This is how EventGateway.publish appends. Before 5.0.4 it ignores the future, but not an exception.
            appended.join();
        }
        return appended.thenApply(next -> {
            if (hasLateEvents()) {
                throw new EventStoreException("the events that were appended in the commit phase are not stored, but "
                        + "the earlier events of the unit of work are: append all events before that phase");
            }
            return next;
        });
    }

    public CompletableFuture<Object> commit(ProcessingContext context) {
        return commit();
    }

    public void rollback() {
        finished.set(true);
    }

    public void rollback(ProcessingContext context) {
        rollback();
    }

    public CompletableFuture<ConsistencyMarker> afterCommit(Object next) {
        return CompletableFuture.completedFuture(new GlobalIndexConsistencyMarker((Long) next));
    }

    public CompletableFuture<ConsistencyMarker> afterCommit(Object next, ProcessingContext context) {
        return afterCommit(next);
    }
}
