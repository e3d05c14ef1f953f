package sierradb.axon;

import static sierradb.axon.Futures.completed;

import com.google.errorprone.annotations.CheckReturnValue;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import org.axonframework.common.infra.ComponentDescriptor;
import org.axonframework.eventsourcing.eventstore.AppendCondition;
import org.axonframework.eventsourcing.eventstore.ConsistencyMarker;
import org.axonframework.eventsourcing.eventstore.EmptyAppendTransaction;
import org.axonframework.eventsourcing.eventstore.EventStorageEngine;
import org.axonframework.eventsourcing.eventstore.EventStoreException;
import org.axonframework.eventsourcing.eventstore.GlobalIndexConsistencyMarker;
import org.axonframework.eventsourcing.eventstore.GlobalIndexPosition;
import org.axonframework.eventsourcing.eventstore.SourcingCondition;
import org.axonframework.eventsourcing.eventstore.TaggedEventMessage;
import org.axonframework.messaging.core.Context;
import org.axonframework.messaging.core.MessageStream;
import org.axonframework.messaging.core.SimpleEntry;
import org.axonframework.messaging.core.unitofwork.ProcessingContext;
import org.axonframework.messaging.eventhandling.EventMessage;
import org.axonframework.messaging.eventhandling.conversion.EventConverter;
import org.axonframework.messaging.eventhandling.processing.streaming.token.GlobalSequenceTrackingToken;
import org.axonframework.messaging.eventhandling.processing.streaming.token.TrackingToken;
import org.axonframework.messaging.eventstreaming.EventCriteria;
import org.axonframework.messaging.eventstreaming.StreamingCondition;
import sierradb.client.Event;
import sierradb.client.Found;
import sierradb.client.SierraDB;
import sierradb.client.SierraException;

/**
 * Stores the events of one bounded context in SierraDB. Axon's tags become tags, and its append conditions are checked
 * by the server, so any number of processes can share a context.
 *
 * <p>Calls block their thread while they wait for the server, and return completed futures. The engine holds nothing
 * that needs closing: close the client after Axon has shut down.
 *
 * <p>Axon's releases differ in which methods take a {@link ProcessingContext}, so the engine has both forms.
 */
public final class SierraDBEventStorageEngine implements EventStorageEngine {
    private final EventLog log;
    private final Messages messages;
    private final Wakeups wakeups;
    private final TokenRollback tokenRollback = new TokenRollback();
    private final Context.ResourceKey<LateReads> lateReadsKey = Context.ResourceKey.withLabel("lateReads");

    /**
     * Creates an engine, without contacting a node.
     *
     * @param db the client
     * @param context the name of the bounded context; its events are the stream <code>{context}axon</code>
     * @param converter turns payloads into bytes
     */
    public SierraDBEventStorageEngine(SierraDB db, String context, EventConverter converter) {
        log = new EventLog(db, context, false);
        messages = new Messages(log.stream(), Objects.requireNonNull(converter, "converter"));
        wakeups = new Wakeups(db, log.stream());
    }

    private SierraDBEventStorageEngine(EventLog log, Messages messages, Wakeups wakeups) {
        this.log = log;
        this.messages = messages;
        this.wakeups = wakeups;
    }

    /**
     * Returns an engine whose entities and processors pass over trimmed events. Without this option they fail, whatever
     * their criteria are, because a trimmed event loses its type and its tags.
     */
    @CheckReturnValue
    public SierraDBEventStorageEngine allowDeleted() {
        return new SierraDBEventStorageEngine(log.allowingDeleted(), messages, wakeups);
    }

    /**
     * Prepares an append. In a unit of work, the events are sent just before the commit phase, so a failure rolls back
     * the database transaction and the processor's token. Without one, they are sent by the commit, which throws if an
     * append without a condition fails.
     */
    @Override
    public CompletableFuture<AppendTransaction<?>> appendEvents(AppendCondition condition, ProcessingContext context,
            List<TaggedEventMessage<?>> events) {
        return completed(() -> {
            if (events.isEmpty()) {
                return EmptyAppendTransaction.INSTANCE;
            }
            Transaction transaction = new Transaction(log, messages, condition, events);
            if (context != null) {
                tokenRollback.check(context, events);
                transaction.appendBeforeCommit(context,
                        context.computeResourceIfAbsent(lateReadsKey, () -> new LateReads(context, condition)));
            }
            return transaction;
        });
    }

    /** Calls {@link #source(SourcingCondition, ProcessingContext)} without a context. */
    public MessageStream<EventMessage> source(SourcingCondition condition) {
        return source(condition, null);
    }

    /**
     * Returns the events that match a condition, followed by an entry with the consistency marker. If the context has
     * already prepared its append, the read becomes a condition for the events that are added to that append. The
     * stream fails if events of the context are trimmed, unless the engine has {@link #allowDeleted}.
     */
    public MessageStream<EventMessage> source(SourcingCondition condition, ProcessingContext context) {
        Found found;
        try {
            long from = Math.max(0, GlobalIndexPosition.toIndex(condition.start()));
            found = log.source(log.filter(condition.criteria()), from);
        } catch (SierraException | EventStoreException e) {
            return MessageStream.failed(e);
        }
        LateReads lateReads = context == null ? null : context.getResource(lateReadsKey);
        if (lateReads != null) {
            lateReads.add(new Condition(condition.criteria(), found.nextSequence()));
        }
        Context marker = ConsistencyMarker.addToContext(Context.empty(),
                new GlobalIndexConsistencyMarker(found.nextSequence()));
        return MessageStream.fromStream(found.events().stream(), messages::decode,
                SierraDBEventStorageEngine::tokenAfter)
                .concatWith(MessageStream.<EventMessage>just(messages.terminal(), terminal -> marker));
    }

    /**
     * Returns the present and future events that match a condition. The stream fails if its token is beyond the end of
     * the partition, as it can be after a restore, or if it passes over trimmed events without {@link #allowDeleted}.
     */
    public MessageStream<EventMessage> stream(StreamingCondition condition) {
        TrackingToken token = condition.position();
        long from = token == null ? 0 : Math.max(0, token.position().orElse(0));
        return new EventStream(log.cursor(condition.criteria(), from), wakeups, this::entry);
    }

    /** Calls {@link #stream(StreamingCondition)}. */
    public MessageStream<EventMessage> stream(StreamingCondition condition, ProcessingContext context) {
        return stream(condition);
    }

    /** Returns the token before all events. */
    public CompletableFuture<TrackingToken> firstToken() {
        return CompletableFuture.completedFuture(new GlobalSequenceTrackingToken(0));
    }

    /** Calls {@link #firstToken()}. */
    public CompletableFuture<TrackingToken> firstToken(ProcessingContext context) {
        return firstToken();
    }

    /** Returns the token after the last event. */
    public CompletableFuture<TrackingToken> latestToken() {
        return completed(() -> new GlobalSequenceTrackingToken(log.end()));
    }

    /** Calls {@link #latestToken()}. */
    public CompletableFuture<TrackingToken> latestToken(ProcessingContext context) {
        return latestToken();
    }

    /** Returns the token before the first event with a timestamp at or after a time. It reads all earlier events. */
    public CompletableFuture<TrackingToken> tokenAt(Instant at) {
        return completed(() -> new GlobalSequenceTrackingToken(log.firstAt(at)));
    }

    /** Calls {@link #tokenAt(Instant)}. */
    public CompletableFuture<TrackingToken> tokenAt(Instant at, ProcessingContext context) {
        return tokenAt(at);
    }

    /**
     * Erases the events that match criteria, such as those with the tag of a customer, and waits until they have left
     * all nodes and the archive. Entities and processors then skip them. Repeat a call that has not succeeded. The user
     * needs the rights of the client's {@code forget}.
     *
     * @throws IllegalArgumentException if an alternative of the criteria has no tag
     * @throws SierraException {@code TIMEOUT} if the proof takes longer than the given time
     */
    public void forget(EventCriteria criteria, Duration timeout) throws InterruptedException {
        log.forget(criteria, timeout);
    }

    @Override
    public void describeTo(ComponentDescriptor descriptor) {
        descriptor.describeProperty("stream", log.stream());
    }

    private MessageStream.Entry<EventMessage> entry(Event event) {
        return new SimpleEntry<>(messages.decode(event), tokenAfter(event));
    }

    private static Context tokenAfter(Event event) {
        return TrackingToken.addToContext(Context.empty(), new GlobalSequenceTrackingToken(event.sequence() + 1));
    }
}
