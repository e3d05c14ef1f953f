package sierradb.client;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/** The events that existed at one moment, and that a read model may still lack. */
final class Backlog {
    // A node does not take a connection with such a name for a reader that falls behind.
    static final String PROBE_NAME = "read-models:probe";

    private static final int PAGE = 100;
    private static final String ALL = "*";

    private final Pool probes;
    private final Query filter;
    private final Predicate<Event> counts;
    private final boolean refusesTrimmed;
    private final Duration patience;
    private String partitions = ALL;
    private Position until = Position.LATEST;
    private List<Places.Place> ends; // by bucket
    private boolean exact;
    private volatile Event first;

    Backlog(Pool probes, Query filter, Predicate<Event> counts, boolean refusesTrimmed, Duration patience) {
        this.probes = probes;
        this.filter = filter;
        this.counts = counts;
        this.refusesTrimmed = refusesTrimmed;
        this.patience = patience;
    }

    Backlog copy() {
        Backlog copy = new Backlog(probes, filter, counts, refusesTrimmed, patience);
        copy.take(this);
        return copy;
    }

    /** Takes the result of another one's {@link #measure}. */
    void take(Backlog other) {
        ends = other.ends;
        exact = other.exact;
        first = other.first;
    }

    /** Leaves out all partitions but that of a stream, and returns true, if that stream exists. */
    boolean narrowTo(StreamId stream) {
        try {
            if (ask(stream.command("ESVER")).isNull()) {
                return false;
            }
        } catch (SierraException e) {
            if (e.is(SierraException.WRONGKEY)) {
                return false;
            }
            throw e;
        }
        String key = stream.withKey().partitionKey().toString();
        partitions = key + "," + key; // of a list, the server returns positions
        return true;
    }

    /** Finds what the model lacks now. Unless that is more than a page, it asks each bucket once. */
    void measure(Position checkpoint) {
        Reply page = read(partitions, checkpoint, PAGE);
        if (page.get("has_more").isTrue()) {
            readEnds().search(checkpoint);
            return;
        }
        int buckets = placesOf(page.get("position").position()).size();
        ends = new ArrayList<>(Collections.nCopies(buckets, new Places.Place(0, 0, 0)));
        exact = true;
        List<Event> missing = Events.ofPage(page, true).stream().filter(counts).toList();
        for (Event e : missing) {
            ends.set(e.partition() % buckets, placeOf(e.partition(), placesOf(e.position().orElseThrow())));
        }
        first = missing.isEmpty() ? null : missing.get(0);
    }

    /** Returns a backlog of other events, up to a position without a filter, which a node translates after a split. */
    Backlog until(Position end, Query only, Predicate<Event> wanted) {
        Backlog other = new Backlog(probes, only, wanted, false, patience);
        other.until = end;
        return other.readEnds();
    }

    /** Takes the present end of each bucket, or its place in the position of {@link #until}. */
    Backlog readEnds() {
        Reply end = ask(new Command("EPREAD", partitions, "FROM", until, "COUNT", 0));
        ends = placesOf(end.get("position").position());
        exact = false;
        return this;
    }

    /**
     * Returns the first of the events after a checkpoint. It leaves out each bucket that it has read to its end, so
     * that later appends can't prolong the search.
     */
    Optional<Event> search(Position checkpoint) {
        Reply page = read(partitions, checkpoint, 1);
        while (true) {
            Position at = page.get("position").position();
            List<Places.Place> places = placesOf(at);
            if (places.size() != ends.size()) { // the buckets were split, and the new ends cover all that the old did
                return readEnds().search(checkpoint);
            }
            Optional<Event> missing = Events.ofPage(page, true).stream().filter(counts.and(this::isDue)).findFirst();
            if (missing.isPresent() || !page.get("has_more").isTrue() || isReachedBy(at)) {
                first = missing.orElse(null);
                return missing;
            }
            page = read(partitions.equals(ALL) ? unreadPartitions(places) : partitions, at, PAGE);
        }
    }

    /** Throws if the runner's next page has a trimmed event. The runner then never applies the events before that. */
    void checkNextPage(Position checkpoint) {
        if (refusesTrimmed) {
            read(partitions, checkpoint, Paged.PAGE);
        }
    }

    /** Returns whether a filter can go on from a position. A wait for one stream must not ask the other buckets. */
    boolean fits(Query other, Position from) {
        try {
            ask(new Command("EPREAD", partitions, "FROM", from.words(), other.words(), "COUNT", 0));
            return true;
        } catch (SierraException e) {
            if (!e.getMessage().contains("another PREFIX, EVENTS or TAG")) {
                throw e;
            }
            return false;
        }
    }

    /** Returns the first event that was missing at the last search. */
    Optional<Event> first() {
        return Optional.ofNullable(first);
    }

    /** Returns whether each end is that of an event, which the checkpoint reaches unless the event is deleted. */
    boolean isExact() {
        return exact;
    }

    boolean isReachedBy(Position position) {
        return position.isExact() && covers(placesOf(position), ends);
    }

    /** Returns whether a position has passed some end, or has another number of buckets. */
    boolean mayEndBefore(Position position) {
        return !covers(ends, placesOf(position));
    }

    private static boolean covers(List<Places.Place> places, List<Places.Place> wanted) {
        return places.size() == wanted.size()
                && IntStream.range(0, wanted.size()).allMatch(bucket -> places.get(bucket).reached(wanted.get(bucket)));
    }

    private String unreadPartitions(List<Places.Place> places) {
        return IntStream.range(0, ask(new Command("HELLO")).get("num_partitions").integer())
                .filter(p -> !placeOf(p, places).reached(placeOf(p, ends)))
                .mapToObj(Integer::toString).collect(Collectors.joining(","));
    }

    private boolean isDue(Event e) {
        return placeOf(e.partition(), ends).reached(placeOf(e.partition(), placesOf(e.position().orElseThrow())));
    }

    private Reply read(String selector, Position from, int count) {
        Reply page = ask(new Command("EPREAD", selector, "FROM", from, filter.words(), "COUNT", count).packed(true)
                .withTrimmed(refusesTrimmed));
        IncompleteHistoryException.checkPage(page, Projection.ALLOWING);
        return page;
    }

    private Reply ask(Command command) {
        return new Call(probes, command, Call.Kind.REPEATABLE).runWithin(patience);
    }

    private static List<Places.Place> placesOf(Position position) {
        return Places.of(position.toString()).places();
    }

    private static Places.Place placeOf(int partition, List<Places.Place> places) {
        return places.get(partition % places.size());
    }
}
