package sierradb.axon;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.axonframework.eventsourcing.eventstore.AppendEventsTransactionRejectedException;
import org.axonframework.eventsourcing.eventstore.EventStoreException;
import org.axonframework.eventsourcing.eventstore.GlobalIndexConsistencyMarker;
import org.axonframework.messaging.eventstreaming.EventCriteria;
import sierradb.client.Event;
import sierradb.client.Found;
import sierradb.client.IncompleteHistoryException;
import sierradb.client.MatchedException;
import sierradb.client.NewEvent;
import sierradb.client.Query;
import sierradb.client.Range;
import sierradb.client.SierraDB;
import sierradb.client.SierraException;
import sierradb.client.StreamId;
import sierradb.client.Strictness;

/**
 * The events of one bounded context. They are one stream in one partition, and their sequences are Axon's positions.
 */
final class EventLog {
    private static final int PAGE = 1000;
    private static final int ATTEMPTS = 10;

    private final SierraDB db;
    private final String context;
    private final boolean allowsDeleted;
    private final String key;
    private final String stream;
    private final Set<Refusal> refusals = ConcurrentHashMap.newKeySet();

    EventLog(SierraDB db, String context, boolean allowsDeleted) {
        if (!context.matches("[^{}\\x00]+") || context.getBytes(UTF_8).length > 200) {
            throw new IllegalArgumentException("context \"" + context + "\": expected 1 to 200 bytes without braces");
        }
        this.db = Objects.requireNonNull(db, "db");
        this.context = context;
        this.allowsDeleted = allowsDeleted;
        key = "{" + context + "}";
        stream = key + "axon";
    }

    EventLog allowingDeleted() {
        return new EventLog(db, context, true);
    }

    String stream() {
        return stream;
    }

    Filter filter(EventCriteria criteria) {
        return new Filter(stream, criteria);
    }

    /** Returns all events of an entity from a sequence on, unless some of them may be deleted. */
    Found source(Filter filter, long from) {
        Found found = read(filter, from, Integer.MAX_VALUE, !allowsDeleted);
        if (!allowsDeleted && from == 0 && isTrimmed()) { // the server does not report a trim with ERASE
            throw incomplete();
        }
        return found;
    }

    private boolean isTrimmed() {
        return db.firstVersion(StreamId.of(stream)) > 0;
    }

    private EventStoreException incomplete() {
        return new EventStoreException("events of " + stream + " are trimmed, so an entity or a read model would be "
                + "wrong. If none depends on deleted events, call allowDeleted() on the engine");
    }

    /** Reads a page. Axon's names are exact, so the call is lenient. */
    private Found page(Filter filter, long from, boolean refusesTrimmed) {
        if (refusesTrimmed) {
            try {
                return db.findComplete(key, filter.query(), from, PAGE, Strictness.LENIENT);
            } catch (IncompleteHistoryException e) {
                if (isTrimmed()) { // or else that is another stream, whose id begins with that of this one
                    throw incomplete();
                }
            }
        }
        return db.find(key, filter.query(), from, PAGE, Strictness.LENIENT);
    }

    private Found read(Filter filter, long from, int enough) {
        return read(filter, from, enough, false);
    }

    /** Returns the matching events from a sequence on, until it has enough of them or has reached the end. */
    private Found read(Filter filter, long from, int enough, boolean refusesTrimmed) {
        List<Event> events = new ArrayList<>();
        for (long next = from;;) {
            Found page = page(filter, next, refusesTrimmed);
            page.events().stream().filter(filter::matches).forEach(events::add);
            next = page.nextSequence();
            if (page.events().size() < PAGE || events.size() >= enough) {
                return new Found(events, next);
            }
        }
    }

    Cursor cursor(EventCriteria criteria, long token) {
        return new Cursor(filter(criteria), token);
    }

    /** Appends events if all conditions hold, and returns the sequence after them. */
    long append(List<Condition> conditions, List<NewEvent> events) {
        if (conditions.isEmpty()) {
            return db.append(events, Strictness.LENIENT).sequence() + events.size(); // a tag may be any text
        }
        Filter filter = filter(conditions.stream().map(Condition::criteria).reduce(EventCriteria::or).orElseThrow());
        long from = conditions.stream().mapToLong(Condition::from).min().orElseThrow();
        for (int attempt = 1;; attempt++) {
            try {
                // Axon derives the condition from the entities that were read, so it need not match the new events.
                return db.appendUnless(key, filter.query(), from, events, Strictness.LENIENT).sequence()
                        + events.size();
            } catch (SierraException e) {
                if (!(e instanceof MatchedException) && !e.code().equals(SierraException.TOOLARGE)) {
                    throw e;
                }
                // The query may match more than the conditions, or its search was too long for a condition. Reads find
                // out whether there is a conflict, and leave less for the next attempt to search.
                long checked = checkByReading(conditions, from);
                if (checked == from || attempt == ATTEMPTS) {
                    throw e;
                }
                from = checked;
            }
        }
    }

    /** Throws if an event from a sequence on breaks a condition. Returns the sequence before which none does. */
    private long checkByReading(List<Condition> conditions, long from) {
        long checked = Long.MAX_VALUE;
        for (Condition condition : conditions) {
            Found since = read(filter(condition.criteria()), Math.max(from, condition.from()), 1);
            if (!since.events().isEmpty()) {
                throw AppendEventsTransactionRejectedException
                        .conflictingEventsDetected(new GlobalIndexConsistencyMarker(condition.from()));
            }
            checked = Math.min(checked, since.nextSequence());
        }
        return checked;
    }

    /** Erases the matching events, also those that arrive meanwhile, and waits for the proof. */
    void forget(EventCriteria criteria, Duration timeout) throws InterruptedException {
        Filter filter = filter(criteria);
        if (!filter.needsTags()) {
            throw new IllegalArgumentException("these criteria match the events of all entities: give each of their "
                    + "alternatives the tag of the entity to forget");
        }
        for (Found page = read(filter, 0, 1); !page.events().isEmpty(); page = read(filter, page.nextSequence(), 1)) {
            page.events().forEach(this::erase);
        }
        // The end also covers the erasures of an earlier call that has not got its proof.
        db.awaitErased(db.end(), timeout);
    }

    /** An erasure names only an id, and ids are unique only within a partition. */
    private void erase(Event e) {
        Event found = db.get(e.id()).orElse(e);
        if (!found.equals(e)) {
            throw new EventStoreException("the event " + e.id() + " of " + stream + " can't be erased, because an "
                    + "event of " + found.stream() + " has the same id: copy the other events into a new context, "
                    + "and forget this whole stream with the client");
        }
        db.erase(e.id());
    }

    /** Returns the sequence after the last event. */
    long end() {
        return db.read(stream, Range.all().backwards().limit(1)).mapToLong(e -> e.sequence() + 1).findFirst()
                .orElseGet(() -> isTrimmed() ? searchNothing(0) : 0);
    }

    /** Returns the partition's end. Asking for that would need the right to read all streams. */
    private long searchNothing(long from) {
        Query nothing = new Query(List.of(stream), List.of(new Query.Item(List.of(Terms.UNUSED), List.of())));
        return db.find(key, nothing, from, 1, Strictness.LENIENT).nextSequence();
    }

    /**
     * Returns the sequence of the first event with a timestamp at or after a time, or else the end. Programs set these
     * timestamps, so they are in no order, and the server's search by time could skip such an event.
     */
    long firstAt(Instant time) {
        long end = end();
        // An event has whole milliseconds, and its message the exact time.
        return db.read(stream).takeWhile(e -> e.sequence() < end)
                .filter(e -> Filter.hasContent(e) && e.time().plusMillis(1).isAfter(time)
                        && !Envelope.of(e).time().isBefore(time))
                .mapToLong(Event::sequence).findFirst().orElse(end);
    }

    /** Axon does not say which processor opens a stream, so only the terms of their criteria tell processors apart. */
    private record Refusal(long token, Set<String> terms) {
    }

    /** Reads on from a token, and refuses one beyond the end, which would skip all new events up to it. */
    final class Cursor {
        private final Filter filter;
        private final long token;
        private long next;

        private Cursor(Filter filter, long token) {
            this.filter = filter;
            this.token = token;
            next = token;
        }

        /** Returns the next events, or none at the end. It moves past other events, so each is searched only once. */
        List<Event> read() {
            // A processor retries its token, and must not get through once new events have made up the difference.
            if (next == token && refusals.contains(new Refusal(token, filter.terms()))) {
                throw hasReached(token) ? refusedBefore() : beyondTheEnd();
            }
            Found found = EventLog.this.read(filter, next, 1, !allowsDeleted);
            if (found.nextSequence() <= next && !hasReached(next)) {
                refusals.add(new Refusal(next, filter.terms()));
                throw beyondTheEnd();
            }
            next = Math.max(next, found.nextSequence());
            return found.events();
        }

        private boolean hasReached(long sequence) {
            return sequence == 0 || searchNothing(sequence - 1) >= sequence;
        }

        private EventStoreException beyondTheEnd() {
            return new EventStoreException("the token " + next + " was found beyond the end of " + stream
                    + ", so the store was restored or replaced, and the processor would skip new events: stop the "
                    + "application, delete the processor's rows from the token store, empty its read model, and start "
                    + "the application again");
        }

        private EventStoreException refusedBefore() {
            return new EventStoreException("the token " + token + " of " + stream + " is refused, because a stream "
                    + "with the same token and criteria was beyond the end earlier. If the log has that earlier error "
                    + "for this processor, stop the application, delete the processor's rows from the token store, and "
                    + "empty its read model. If only another processor had it, repair that one, and keep the token and "
                    + "the read model of this one. Then start the application again");
        }
    }
}
