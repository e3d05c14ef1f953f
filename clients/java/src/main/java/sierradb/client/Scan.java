package sierradb.client;

import java.util.List;
import java.util.function.Function;
import java.util.function.ToLongFunction;

/** Reads a range of a stream or a partition. */
final class Scan extends Paged<Event> {
    private final Function<Command, Reply> node;
    private final Range range;
    private final ToLongFunction<Event> numberOf;
    private final Function<Object, Command> commandFrom;
    private long next;
    private long wanted;
    private long pageSize;
    private boolean allowsTrims;
    private boolean hasPassedTrim;

    private Scan(Function<Command, Reply> node, Range range, ToLongFunction<Event> numberOf,
            Function<Object, Command> commandFrom) {
        if (range.isInverted()) {
            Mistakes.refuse(range.isBackwards()
                    ? "the range is empty, because a backward read goes down from its start; "
                            + "give the higher number to Range.from, and the lower one to until"
                    : "the range is empty, because it ends before its start; to read downwards, add backwards()");
        }
        this.node = node;
        this.range = range;
        this.numberOf = numberOf;
        this.commandFrom = commandFrom;
        next = range.first();
        wanted = range.limit();
        pageSize = range.isBackwards() ? 1 : PAGE; // often only the last event is wanted
    }

    static Scan ofStream(Pool pool, StreamId stream, Range range) {
        return new Scan(command -> pool.read(stream, command), range, Event::version, from -> range.isBackwards()
                ? stream.command("ESCAN", from, "-") : stream.command("EREAD", "FROM", from).packed(false));
    }

    static Scan ofPartition(Pool pool, String partition, Range range, Query query, boolean reportsTrims) {
        List<String> filter = query.words();
        if (range.isBackwards() && !filter.isEmpty()) {
            throw SierraException.invalid("a partition can't be read backwards with a query");
        }
        return new Scan(pool::read, range, Event::sequence, from -> range.isBackwards()
                ? new Command("EPSCAN", partition, from, "-")
                : new Command("EPREAD", partition, "FROM", from, filter).packed(false).withTrimmed(reportsTrims));
    }

    /** Says whether the scan goes on after a page that reports a trim. By default, it fails. */
    Scan allowingTrims(boolean allows) {
        allowsTrims = allows;
        return this;
    }

    boolean hasPassedTrim() {
        return hasPassedTrim;
    }

    /** Returns the first number that has not been read or skipped. */
    long next() {
        return next;
    }

    @Override
    List<Event> read() {
        long count = Math.min(pageSize, Math.min(wanted, range.remaining(next)));
        if (count == 0) {
            end();
            return List.of();
        }
        Reply page = node.apply(commandFrom.apply(next == Long.MAX_VALUE ? "+" : next).add("COUNT", count));
        if (!allowsTrims) {
            IncompleteHistoryException.checkPage(page, DecisionSettings.ALLOWING);
        }
        hasPassedTrim |= !page.get("trimmed").isNull();
        List<Event> events = Events.ofPage(page, false);
        if (!events.isEmpty()) {
            next = numberOf.applyAsLong(events.get(events.size() - 1)) + (range.isBackwards() ? -1 : 1);
        }
        next = page.get("next_sequence").numberOr(next);
        wanted -= events.size();
        pageSize = Math.min(10 * pageSize, PAGE);
        if (!page.get("has_more").isTrue()) {
            end();
        }
        return events.stream().takeWhile(e -> range.remaining(numberOf.applyAsLong(e)) > 0).toList();
    }
}
