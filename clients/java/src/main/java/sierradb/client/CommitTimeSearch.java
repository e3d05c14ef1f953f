package sierradb.client;

import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;

/**
 * Finds how many events a stream had at a commit time. It checks the events on both sides of that time, because a node
 * goes by timestamps where it has no commit times.
 */
final class CommitTimeSearch {
    // A node can search from the millisecond after this one.
    private static final Instant MAX = Instant.ofEpochMilli((1L << 48) - 2);
    // A trim, or a change of commit times, may disturb a round.
    private static final int ROUNDS = 3;

    private final Pool pool;
    private final StreamId stream;
    private final Instant time;

    CommitTimeSearch(Pool pool, StreamId stream, Instant time) {
        this.pool = pool;
        this.stream = stream;
        this.time = time;
    }

    /** Returns a time in whole milliseconds, rounded down. */
    static Instant checked(Instant time) {
        Instant whole = time.truncatedTo(ChronoUnit.MILLIS);
        if (whole.isBefore(DueTimes.MIN) || whole.isAfter(MAX)) {
            throw SierraException.invalid("at takes a time between " + DueTimes.MIN + " and " + MAX + ", got " + time
                    + ": check its unit");
        }
        return whole;
    }

    long countEvents() {
        for (int round = 0; round < ROUNDS; round++) {
            OptionalLong count = search();
            if (count.isPresent()) {
                return count.getAsLong();
            }
        }
        throw unavailable("the commit times of the stream \"" + stream.id() + "\" keep changing");
    }

    /** Returns nothing if the stream has changed meanwhile. */
    private OptionalLong search() {
        Reply end = scan("+", "-", "COUNT", 1);
        Event last = firstOf(end).orElse(null);
        if (last == null) {
            long firstVersion = end.get("first_version").numberOr(0);
            if (firstVersion > 0) {
                throw trimmedBefore(firstVersion);
            }
            return OptionalLong.of(0);
        }
        if (last.commitTime().isPresent() && !isLater(last)) {
            return OptionalLong.of(last.version() + 1);
        }
        // If the node finds no later event, the last one either lacks a commit time, or has changed.
        Optional<Event> later = firstLater();
        if (!isLater(later.orElse(last)) || later.isEmpty()) {
            return OptionalLong.empty();
        }
        long count = later.get().version();
        if (count == 0) {
            return OptionalLong.of(0);
        }
        Event before = firstOf(scan(count - 1, count - 1)).orElseThrow(() -> trimmedBefore(count));
        return isLater(before) ? OptionalLong.empty() : OptionalLong.of(count);
    }

    private Optional<Event> firstLater() {
        Reply page = readOneFrom("TIME", time.toEpochMilli() + 1);
        while (firstOf(page).isEmpty() && page.get("has_more").isTrue()) {
            page = readOneFrom(page.get("position").bytes());
        }
        return firstOf(page);
    }

    /** Throws if the event has no commit time. */
    private boolean isLater(Event e) {
        return e.commitTime().orElseThrow(() -> unavailable("version " + e.version() + " of the stream \""
                + stream.id() + "\" has no commit time, usually because it was imported, or is older than the "
                + "store's commit times")).isAfter(time);
    }

    private Reply scan(Object... arguments) {
        return pool.read(stream, stream.command("ESCAN", arguments));
    }

    /** This read is not routed, because a leader keeps the order only for a read from a version. */
    private Reply readOneFrom(Object... start) {
        return pool.read(stream.command("EREAD", "FROM", List.of(start), "COUNT", 1));
    }

    private static Optional<Event> firstOf(Reply page) {
        return Events.ofPage(page, false).stream().findFirst();
    }

    private SierraException trimmedBefore(long version) {
        return new IncompleteHistoryException("the events of the stream \"" + stream.id() + "\" before version "
                + version + " are trimmed, so its version at " + time + " is unknown: give a later time, or a version");
    }

    private static SierraException unavailable(String cause) {
        return new SierraException(SierraException.UNAVAILABLE, cause + ": load it by version; or, if `sierradb "
                + "status` reports a doubt about the clocks, try again when that has ended");
    }
}
