package sierradb.client;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/** The events that existed at one moment, and that a read model may still lack. */
final class Backlog {
    // A node does not take a connection with such a name for a reader that falls behind.
    static final String PROBE_NAME = "read-models:probe";

    private final Pool probes;
    private final Query filter;
    private final Duration patience;
    private final List<Places.Place> ends;

    Backlog(Pool probes, Query filter, Duration patience) {
        this.probes = probes;
        this.filter = filter;
        this.patience = patience;
        ends = placesOf(ask(new Command("EPREAD", "*", "FROM", "LATEST", "COUNT", 0)).get("position").position());
    }

    /**
     * Returns the first of the events after a checkpoint. It leaves out each bucket that it has read to its end, so
     * that later appends can't prolong the search.
     */
    Optional<Event> firstAfter(Position checkpoint, Predicate<Event> counts) {
        Reply page = read("*", checkpoint, 1);
        List<Integer> unread = null; // partitions
        while (true) {
            Optional<Event> missing = Events.ofPage(page, true).stream().filter(counts.and(this::isDue)).findFirst();
            if (missing.isPresent() || !page.get("has_more").isTrue()) {
                return missing;
            }
            if (unread == null) {
                unread = IntStream.range(0, ask(new Command("HELLO")).get("num_partitions").integer()).boxed().toList();
            }
            Position at = page.get("position").position();
            List<Places.Place> places = placesOf(at);
            unread = unread.stream().filter(p -> !placeOf(p, places).reached(placeOf(p, ends))).toList();
            if (unread.isEmpty()) {
                return Optional.empty();
            }
            page = read(unread.stream().map(Object::toString).collect(Collectors.joining(",")), at, 100);
        }
    }

    /** Returns whether a position has passed the end of some bucket. */
    boolean endsBefore(Position position) {
        List<Places.Place> places = placesOf(position);
        return IntStream.range(0, ends.size()).anyMatch(bucket -> !ends.get(bucket).reached(placeOf(bucket, places)));
    }

    private boolean isDue(Event e) {
        return placeOf(e.partition(), ends).reached(placeOf(e.partition(), placesOf(e.position().orElseThrow())));
    }

    private Reply read(String partitions, Position from, int count) {
        return ask(new Command("EPREAD", partitions, "FROM", from, filter.words(), "COUNT", count).packed(true));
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
