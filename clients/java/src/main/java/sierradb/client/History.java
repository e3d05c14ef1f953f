package sierradb.client;

import java.util.List;
import java.util.OptionalLong;
import java.util.function.Consumer;

/** One read of a stream for a decision, which notices the events that are deleted. */
final class History {
    /** The last version of a read that goes to the end of its stream. */
    static final long END = Long.MAX_VALUE;

    /** The event after which a read begins. */
    record Anchor(long version, String id) {
        static Anchor of(Event e) {
            return new Anchor(e.version(), e.id().toString());
        }
    }

    private final Pool pool;
    private final StreamId stream;
    private final long until;
    private final boolean allowsDeleted;
    private final Consumer<Event> onEvent;
    private long next;
    private String snapshotFlaw = "";

    /** If deleted events are allowed, onEvent also gets the erased ones. */
    History(Pool pool, StreamId stream, long until, boolean allowsDeleted, Consumer<Event> onEvent) {
        this.pool = pool;
        this.stream = stream;
        this.until = until;
        this.allowsDeleted = allowsDeleted;
        this.onEvent = onEvent;
    }

    /** Returns whether no event up to a version is deleted. */
    static boolean isComplete(Pool pool, StreamId stream, long until) {
        try {
            new History(pool, stream, until, false, e -> { }).visitAll();
            return true;
        } catch (IncompleteHistoryException e) {
            return false;
        }
    }

    /** Visits all events. An error for deleted ones names the flaw of their snapshot, unless that is empty. */
    void visitAllInsteadOf(String flaw) {
        snapshotFlaw = flaw;
        visitAll();
    }

    void visitAll() {
        next = 0;
        Reply page = read();
        visit(page, Events.ofPage(page, false));
    }

    /** Returns false, and visits nothing, if the event of the anchor is deleted or another one has its version. */
    boolean visitAfter(Anchor anchor) {
        next = anchor.version();
        Reply page = read();
        List<Event> events = Events.ofPage(page, false);
        if (events.isEmpty() || !Anchor.of(events.get(0)).equals(anchor) || events.get(0).isErased()) {
            return false;
        }
        next++;
        visit(page, events.subList(1, events.size()));
        return true;
    }

    /** Returns the version that the stream had in the visit. */
    OptionalLong version() {
        return next == 0 ? OptionalLong.empty() : OptionalLong.of(Math.min(next - 1, until));
    }

    private void visit(Reply first, List<Event> unvisited) {
        Reply page = first;
        unvisited.forEach(this::visit);
        while (true) {
            skipTo(page.get("first_version").numberOr(0)); // no event may be left to show the gap
            if (!page.get("has_more").isTrue() || next > until) {
                return;
            }
            page = read();
            Events.ofPage(page, false).forEach(this::visit);
        }
    }

    private void visit(Event e) {
        skipTo(e.version());
        if (next > until) {
            return;
        }
        if (e.isErased()) {
            checkAllowed("the event with version " + next + " of the stream \"" + stream.id() + "\" is erased");
        }
        onEvent.accept(e);
        next++;
    }

    private void skipTo(long version) {
        if (version > next && next <= until) {
            checkAllowed("the events of the stream \"" + stream.id() + "\" before version " + version
                    + " are trimmed or forgotten");
            next = version;
        }
    }

    private void checkAllowed(String deleted) {
        if (!allowsDeleted && !snapshotFlaw.isEmpty()) {
            throw new IncompleteHistoryException(deleted + ", and their snapshot " + snapshotFlaw,
                    "call allowDeleted() on the aggregate. If the snapshot is right, call trustSnapshots() instead");
        }
        if (!allowsDeleted) {
            throw new IncompleteHistoryException(deleted, "call allowDeleted() on the aggregate, or "
                    + DecisionSettings.ALLOWING);
        }
    }

    private Reply read() {
        return pool.read(stream, stream.command("EREAD", "FROM", next, "COUNT", Paged.PAGE).packed(false));
    }
}
