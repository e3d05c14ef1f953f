package sierradb.client;

import com.google.errorprone.annotations.CheckReturnValue;
import java.time.Instant;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * What a {@link Follower} or {@link Pages} reads. The server applies the filter. A position is valid with the selection
 * that produced it, and one without a filter also with any part of that selection.
 */
@CheckReturnValue
public final class Selection {
    private static final int PREFIXES_MAX = 64;

    private final Set<StreamId> streams;
    private final List<Partition> partitions; // none stands for all
    private final Query query;
    private final boolean untilEnd;
    private final boolean eventPositions;
    private final String mistake;
    private final Consumer<Map<Integer, Long>> onLost; // null if the program has none

    private Selection(Set<StreamId> streams, List<Partition> partitions, Query query) {
        this(streams, partitions, query, false, false, null, null);
    }

    private Selection(Set<StreamId> streams, List<Partition> partitions, Query query, boolean untilEnd,
            boolean eventPositions, String mistake, Consumer<Map<Integer, Long>> onLost) {
        this.streams = streams;
        this.partitions = partitions;
        this.query = query;
        this.untilEnd = untilEnd;
        this.eventPositions = eventPositions;
        this.mistake = mistake;
        this.onLost = onLost;
    }

    /** Selects the events of all streams. */
    public static Selection all() {
        return new Selection(Set.of(), List.of(), Query.all());
    }

    /** Selects the events of some partitions. */
    public static Selection partitions(Partition... partitions) {
        if (partitions.length == 0) {
            throw SierraException.invalid("no partition to read");
        }
        return new Selection(Set.of(), List.of(partitions), Query.all());
    }

    /** Selects the events of one or more streams: see {@link #streams(Collection)}. */
    public static Selection streams(String... ids) {
        Selection exact = streams(Stream.of(ids).map(StreamId::of).toList());
        return exact.withMistake(
                Stream.of(ids).flatMap(id -> StreamId.mistakeIn(id).stream()).findFirst().orElse(null));
    }

    /**
     * Selects the events of one or more streams. Several streams are read from their partitions, with their ids as
     * prefixes, so the user needs the right to read each id as a prefix. More than 64 need the right to read all.
     */
    public static Selection streams(Collection<StreamId> ids) {
        if (ids.isEmpty() || ids.stream().anyMatch(stream -> stream.id().isEmpty())) {
            throw SierraException.invalid("no stream to read, or one without an id");
        }
        Set<StreamId> keyed = ids.stream().map(StreamId::withKey).collect(Collectors.toUnmodifiableSet());
        if (keyed.size() == 1) {
            return new Selection(Set.of(ids.iterator().next()), List.of(), Query.all());
        }
        if (keyed.size() > PREFIXES_MAX) {
            return new Selection(keyed, List.of(), Query.all());
        }
        // A stream id may end with a star, and a prefix may not.
        Query prefixes = new Query(keyed.stream().map(s -> s.id().replaceFirst("\\*+\\z", "")).distinct().toList(),
                List.of());
        return new Selection(keyed, keyed.stream().map(s -> Partition.of(s.partitionKey())).toList(), prefixes);
    }

    /** Keeps only the streams whose ids begin with one of the prefixes. A {@code *} at the end is refused. */
    public Selection prefixes(String first, String... more) {
        return filtered(query.prefixes(first, more), mistake);
    }

    /** Keeps only the events with one of the names. */
    public Selection names(String first, String... more) {
        return filtered(query.names(first, more), query.items().size() < 2 ? mistake
                : "names after matching applies only to the last alternative of the query; "
                        + "give the names to each alternative");
    }

    /**
     * Keeps only the events that match a query, which replaces any prefixes and names. If that drops some, the
     * client refuses the selection, unless it is {@link #lenient}.
     */
    public Selection matching(Query filter) {
        boolean keepsAll = filter.prefixes().containsAll(query.prefixes()) && filter.items().containsAll(query.items());
        return filtered(filter, keepsAll ? mistake
                : "matching replaces the earlier prefixes, names and query of a selection; put them all into one "
                        + "query, as in matching(query.prefixes(\"a\")), or leave the earlier calls out");
    }

    private Selection filtered(Query filter, String likelyMistake) {
        if (!streams.isEmpty()) {
            throw SierraException.invalid("a filter applies to all streams or to partitions, not to named streams");
        }
        // What has not changed was checked when it was given.
        Optional<String> inItems = filter.items().equals(query.items()) ? Optional.empty() : filter.mistakeInItems();
        Optional<String> inPrefixes = filter.prefixes().equals(query.prefixes()) ? Optional.empty()
                : Query.mistakeInPrefixes(filter.prefixes()).or(() -> filter.mistakeFor(partitions));
        return new Selection(streams, partitions, filter, untilEnd, eventPositions,
                inItems.or(() -> inPrefixes).orElse(likelyMistake), onLost);
    }

    /** Ends the reading when it has caught up, instead of waiting for new events. */
    public Selection untilEnd() {
        return new Selection(streams, partitions, query, true, eventPositions, mistake, onLost);
    }

    /**
     * Gives each event a {@link Event#position() position} of its own. That is slower, the more so with many buckets.
     */
    public Selection withEventPositions() {
        return new Selection(streams, partitions, query, untilEnd, true, mistake, onLost);
    }

    /**
     * Goes on from a position whose events a restore or a recovery has removed, instead of failing with
     * {@code WRONGPOS}. The callback gets the first lost sequence of each affected partition, and must discard what the
     * program has from there on. It runs before the next page, in the thread that opens or reads the pages, and an
     * exception of it ends the reading.
     *
     * <p>If the program ends before it has stored a later position, the callback runs again for the same loss at its
     * next start.
     */
    public Selection onLost(Consumer<Map<Integer, Long>> discard) {
        return new Selection(streams, partitions, query, untilEnd, eventPositions, mistake,
                Objects.requireNonNull(discard, "discard"));
    }

    Optional<Consumer<Map<Integer, Long>>> onLost() {
        return Optional.ofNullable(onLost);
    }

    /** Says that the selection is intended as it is so far, although it may look like a mistake. */
    public Selection lenient() {
        return withMistake(null);
    }

    private Selection withMistake(String likelyMistake) {
        return new Selection(streams, partitions, query, untilEnd, eventPositions, likelyMistake, onLost);
    }

    /** Returns why the selection probably has other events than the program means. */
    Optional<String> mistake() {
        return Optional.ofNullable(mistake);
    }

    void checkMissing(Mistakes mistakes) {
        streams.forEach(stream -> mistakes.checkMissing(stream.id(), Strictness.STRICT));
        query.checkMissing(mistakes, Strictness.STRICT);
    }

    boolean isUntilEnd() {
        return untilEnd;
    }

    Command read(Position from, int count) {
        // From the number 0, a read of one stream or partition would return no position.
        List<String> start = (from.equals(Position.START) ? Position.since(Instant.EPOCH) : from).words();
        Command command = streams.size() == 1 ? streams.iterator().next().command("EREAD", "FROM", start)
                : new Command("EPREAD", selector(), "FROM", start, query.words());
        return command.add("COUNT", count).packed(eventPositions);
    }

    /** Returns the selected events of a reply. With several streams, the reply may have others, too. */
    List<Event> events(Reply page) {
        List<Event> events = Events.ofPage(page, eventPositions);
        return streams.size() < 2 ? events
                : events.stream().filter(e -> streams.contains(new StreamId(e.stream(), e.partitionKey()))).toList();
    }

    private String selector() {
        return partitions.isEmpty() ? "*"
                : partitions.stream().map(Object::toString).distinct().collect(Collectors.joining(","));
    }
}
