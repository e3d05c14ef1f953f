package sierradb.client;

import com.google.errorprone.annotations.CheckReturnValue;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.function.Supplier;
import java.util.regex.Pattern;

/**
 * A point in the history of a store, which is valid on every node. Store its {@link #toString() text} as a checkpoint,
 * and {@link #parse parse} it to resume.
 */
@CheckReturnValue
public final class Position {
    /** Before all events. */
    public static final Position START = new Position("0");
    /** After all events that exist when it is used. */
    public static final Position LATEST = new Position("latest");

    // This begins the checkpoint of an exhaustive read model. Hashes, a space and the position follow.
    static final String TYPES = "types ";

    private static final Pattern FORMS = Pattern.compile("0|latest|time \\d+|(types [0-9a-f,]* )?A[\\w-]+");
    private static final long POLL_MAX_MILLIS = 50;

    private final String text;

    Position(String text) {
        this.text = text;
    }

    /** Returns the position with a text. Null and the empty text stand for {@link #START}: no checkpoint yet. */
    public static Position parse(String text) {
        if (text == null || text.isBlank()) {
            return START;
        }
        if (!FORMS.matcher(text.strip()).matches()) {
            throw Places.malformed(text);
        }
        return new Position(text.strip().replaceFirst("^types \\S* ", ""));
    }

    /**
     * Returns the position before the first event that was committed at a time or later. That is the time of the
     * server, and not {@link Event#time()}, which a writer may set.
     */
    public static Position since(Instant time) {
        return new Position("time " + Math.max(0, time.toEpochMilli()));
    }

    /**
     * Returns whether a reader with this checkpoint has come as far as a {@link Commit} or another reader. No node is
     * asked. A reader that has caught up need not have reached {@link SierraDB#end()} or the position of a deletion:
     * {@link Follower#await} handles those, too.
     *
     * <p>After a restore, the result can be true for an append that the reader has never seen. A read model's wait does
     * not have that flaw.
     *
     * @throws SierraException {@code WRONGPOS} if the positions belong to different stores; {@code INVALIDARG} if no
     *     node has returned the wanted one
     */
    public boolean reached(Position wanted) {
        Places target = Places.of(wanted.text);
        return isExact() && Places.of(text).reached(target);
    }

    /**
     * Waits until a read model in another process has {@link #reached} this position, by polling its checkpoint.
     *
     * @param checkpoint loads the text of the checkpoint, or null if there is none yet
     * @return false if the time ran out
     */
    public boolean awaitCheckpoint(Supplier<String> checkpoint, Duration timeout) throws InterruptedException {
        return Deadline.after(timeout).poll(() -> parse(checkpoint.get()).reached(this), done -> done, POLL_MAX_MILLIS);
    }

    /**
     * Returns this position for a reader or a new group with any filter. The events before it stay behind it, even if
     * the new filter matches them. No node is asked.
     */
    public Position refilter() {
        return digest().isEmpty() ? this : new Position(Places.withDigest(text, ""));
    }

    /** Returns the digest of the filter that this position is for, in hex, or nothing. */
    String digest() {
        return isExact() ? Places.of(text).digest() : "";
    }

    /** Returns whether a node has returned this position. */
    boolean isExact() {
        return text.startsWith("A");
    }

    /** Returns the value of FROM. */
    List<String> words() {
        return List.of(text.split(" "));
    }

    @Override
    public boolean equals(Object other) {
        return other instanceof Position p && text.equals(p.text);
    }

    @Override
    public int hashCode() {
        return text.hashCode();
    }

    /** Returns the text to store. It is ASCII, with about 50 characters for four buckets and 9 for each further one. */
    @Override
    public String toString() {
        return text;
    }
}
