package sierradb.client;

import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.stream.Stream;

/**
 * The pages of a {@link Selection}, for one loop in one thread. It has a connection of its own, and resumes on another
 * node without a gap or a duplicate. Without {@link Selection#untilEnd()}, it waits for new events, outlasts any
 * outage, and ends when any thread closes it or the client.
 */
public final class Pages implements Iterable<Page>, AutoCloseable {
    // This bounds how long Follower.await takes to learn that there is nothing to wait for.
    private static final int BLOCK_MILLIS = 500;

    private final Pool pool;
    private final Consumer<Pages> onClose;
    private final Selection selection;
    private Position position;
    private Position reported;
    private boolean ended;
    private boolean passedOnce; // a loop of the program has come to the end
    private boolean refusesTrimmed;
    private boolean keepsPool;
    private volatile boolean closed;

    Pages(Pool pool, Selection selection, Position from, Consumer<Pages> onClose) {
        this.pool = pool;
        this.selection = selection;
        this.onClose = onClose;
        position = from;
        reported = from;
    }

    /** Lets a page that has passed over a trimmed event fail, as that of a read model must. */
    void refuseTrimmed(boolean refuses) {
        refusesTrimmed = refuses;
    }

    /** Leaves the pool open after the last page, for an owner that has more to send. */
    void keepPool() {
        keepsPool = true;
    }

    /** Lets a node check the rights and the position, and fixes LATEST or a time so that no retry can move it. */
    void open() {
        Reply empty = call(() -> selection.read(position, 0), Call.Kind.REPEATABLE);
        position = position.isExact() ? position : empty.get("position").position();
        reported = reported.equals(Position.START) ? position : reported;
        // Any reader may ask for a position, so only a read that could return an event has its rights checked.
        call(() -> selection.read(position, 1).block(1), Call.Kind.REPEATABLE);
    }

    /** Returns an iterator that continues after the pages that were returned so far. Its {@code hasNext} blocks. */
    @Override
    public Iterator<Page> iterator() {
        return stream().iterator();
    }

    /**
     * Returns the remaining pages as a stream. Closing the stream closes this object. After a loop has come to the end,
     * a second one is refused.
     */
    public Stream<Page> stream() {
        if (passedOnce) {
            Mistakes.refuse("a second loop over the same Pages gets no page; call pages again, or keep the "
                    + "pages in a list");
        }
        return new Paged<Page>() {
            @Override
            List<Page> read() {
                Page page = Pages.this.read(true);
                if (page == null) {
                    end();
                    passedOnce = ended;
                }
                return page != null && isNews(page) ? List.of(page) : List.of();
            }
        }.stream().onClose(this::close);
    }

    /** Returns the reply to one read, or null after the end. */
    Page read(boolean wait) {
        if (ended) {
            return null;
        }
        boolean endless = !selection.isUntilEnd();
        // With any BLOCK, a node answers in time however many events it has to skip.
        int block = wait && endless ? BLOCK_MILLIS : 1;
        try {
            Reply reply = call(() -> selection.read(position, Paged.PAGE).withTrimmed(refusesTrimmed).block(block),
                    endless ? Call.Kind.ENDLESS : Call.Kind.REPEATABLE);
            IncompleteHistoryException.checkPage(reply, Projection.ALLOWING);
            Page page = new Page(selection.events(reply), reply.get("position").position(),
                    !reply.get("has_more").isTrue());
            position = page.position();
            ended = page.caughtUp() && !endless;
            if (ended && !keepsPool) {
                close();
            }
            return page;
        } catch (SierraException e) {
            // A loop that should read until the end must not take a closed client for the end.
            if (e.is(SierraException.CLOSED) && (endless || closed)) {
                return null;
            }
            throw e;
        }
    }

    /** Sends a read, and sends it again from before the lost events if the program can discard those. */
    private Reply call(Supplier<Command> read, Call.Kind kind) {
        while (true) {
            try {
                return new Call(pool, read.get(), kind).run();
            } catch (SierraException e) {
                if (!e.is(SierraException.WRONGPOS) || selection.onLost().isEmpty()) {
                    throw e;
                }
                resume(e, kind);
            }
        }
    }

    /** Tells the program what is lost of the position that a node has refused, and moves back before that. */
    private void resume(SierraException refusal, Call.Kind kind) {
        Reply reply = new Call(pool, selection.read(position, 0).add("RESUME"), kind).run();
        Map<Integer, Long> from = new TreeMap<>();
        for (Reply lost : reply.get("lost").list()) {
            from.put((int) lost.get("partition_id").number(), lost.get("sequence").number());
        }
        if (from.isEmpty()) {
            throw refusal;
        }
        selection.onLost().orElseThrow().accept(from);
        position = reply.get("position").position();
    }

    /** Returns whether the program should get a page: it has events, or a position that the program does not have. */
    boolean isNews(Page page) {
        boolean moved = !page.position().equals(reported);
        reported = page.position();
        return moved || !page.events().isEmpty();
    }

    ErrorLog errorLog() {
        return pool.errorLog();
    }

    Position position() {
        return position;
    }

    /** Closes the connection because the client is closed. */
    void abort() {
        pool.close();
    }

    /** Ends the loop, and closes its connection. */
    @Override
    public void close() {
        closed = true;
        pool.close();
        onClose.accept(this);
    }
}
