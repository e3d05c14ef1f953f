package sierradb.client;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.errorprone.annotations.CheckReturnValue;
import java.time.Instant;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicReference;

/**
 * An event to append. It is immutable: a method such as {@link #expected(Expected)} returns a new event, and has no
 * effect as a statement. It copies the byte arrays that it gets. Two events are equal if all their fields are, so a
 * test can compare the result of a decision with the events that it expects.
 */
@CheckReturnValue
public final class NewEvent {
    private static final byte[] NONE = {};

    private final String stream;
    private final String name;
    private final byte[] payload;
    private byte[] metadata = NONE;
    private Expected expected = Expected.ANY;
    private List<String> tags = List.of();
    private UUID id;
    private UUID partitionKey;
    private Instant time;
    private Instant due;
    private EventType<?> type; // null unless an EventType has made the event
    private boolean lostText; // a text that was given for the payload or the metadata is not valid Unicode
    // An event shares a reference with the last result of its expected(). The reference holds the thread that has made
    // the call until the program uses the result. Other threads may append a shared event in the meantime.
    private volatile AtomicReference<Thread> unusedResult;
    private AtomicReference<Thread> unusedSelf;

    private NewEvent(String stream, String name, byte[] payload) {
        this.stream = Objects.requireNonNull(stream, "stream");
        this.name = Objects.requireNonNull(name, "name");
        this.payload = Objects.requireNonNull(payload, "payload");
    }

    /** Returns an event without a payload. */
    public static NewEvent of(String stream, String name) {
        return new NewEvent(stream, name, NONE);
    }

    /** Returns an event with any bytes as its payload. */
    public static NewEvent of(String stream, String name, byte[] payload) {
        return new NewEvent(stream, name, payload.clone());
    }

    /** Returns an event with a text, such as JSON, as its payload in UTF-8. */
    public static NewEvent of(String stream, String name, String payload) {
        NewEvent e = new NewEvent(stream, name, payload.getBytes(UTF_8));
        e.lostText = !Command.isUnicode(payload);
        return e;
    }

    /**
     * Sets the state that the stream must have. The earlier events of the same append count. If a thread appends this
     * event before it has used the result, the append fails.
     */
    public NewEvent expected(Expected state) {
        NewEvent e = copy();
        e.expected = Objects.requireNonNull(state, "expected");
        e.unusedResult = null;
        e.unusedSelf = new AtomicReference<>(Thread.currentThread());
        unusedResult = e.unusedSelf;
        return e;
    }

    /**
     * Sets the metadata. An {@link EventType} adds its fields {@code schema} and {@code $skippable}.
     *
     * @throws Codec.MisfitException if the metadata has another value in one of those fields, or can't hold them
     */
    public NewEvent metadata(byte[] bytes) {
        Objects.requireNonNull(bytes, "metadata");
        NewEvent e = copy();
        e.metadata = type == null ? bytes.clone() : type.mergeInto(bytes.clone());
        return e;
    }

    /** Sets the metadata to a text in UTF-8. */
    public NewEvent metadata(String text) {
        NewEvent e = metadata(text.getBytes(UTF_8));
        e.lostText |= !Command.isUnicode(text);
        return e;
    }

    /** Returns the event of a type. Nothing changes the arrays, so they are not copied. */
    static NewEvent typed(String stream, EventType<?> type, byte[] payload, byte[] metadata, List<String> tags) {
        NewEvent e = new NewEvent(stream, type.name(), payload);
        e.type = type;
        e.metadata = metadata;
        e.tags = tags.isEmpty() ? List.of() : Query.concat(List.of(), tags.toArray(String[]::new));
        return e;
    }

    /** Sets metadata that already has the fields of the event's type. */
    NewEvent withLineage(String text) {
        NewEvent e = copy();
        e.metadata = text.getBytes(UTF_8);
        return e;
    }

    boolean isTyped() {
        return type != null;
    }

    /** Returns whether a stored event has the stream, the name, the due time and the data of this one. */
    boolean isStoredAs(Event stored) {
        return stored.stream().equals(stream) && stored.name().equals(name)
                && Objects.equals(stored.due().orElse(null), due)
                && (type == null ? Arrays.equals(stored.payload(), payload) : type.hasSameData(stored, this));
    }

    /** Adds tags, by which a {@link Query} finds the event: up to 32, each 1 to 255 bytes of UTF-8 without NUL. */
    public NewEvent tags(String... more) {
        NewEvent e = copy();
        e.tags = Query.concat(tags, more);
        return e;
    }

    /**
     * Sets the event id. An event is stored once, however often it is appended with the same id. <b>Its content must be
     * the same each time:</b> if the payload differs, for example by a timestamp, the append stores nothing and fails
     * with {@link SierraException#IDCONFLICT}. Without an id, each call that appends the event gives it a random one
     * for its own retries.
     */
    public NewEvent id(UUID eventId) {
        NewEvent e = copy();
        e.id = Objects.requireNonNull(eventId, "id");
        return e;
    }

    /**
     * Sets an {@link #id(UUID) id} that is the same each time a cause is handled, such as a redelivered {@link Job}.
     * Ids are unique only within a partition, so a repeat that picks another one is stored again. {@link Once} sets
     * such ids itself, and also knows which conflicts mean that the work is done.
     *
     * @param cause the id of the event or request that leads to this event
     * @param purpose a text that differs for each event of one cause
     */
    public NewEvent idFrom(UUID cause, String purpose) {
        return id(deriveId(cause, purpose));
    }

    /**
     * Returns the id that {@link #idFrom} sets, which is the same in the clients of all languages. With a fixed UUID as
     * the cause, it turns any key of a request into a UUID for {@link SierraDB#once(UUID)}.
     */
    public static UUID deriveId(UUID cause, String purpose) {
        return UUID.nameUUIDFromBytes((purpose + " " + Objects.requireNonNull(cause, "cause")).getBytes(UTF_8));
    }

    /** Returns the event id, or null if none is set. */
    public UUID id() {
        return id;
    }

    /**
     * Sets the partition key, which becomes part of the {@link StreamId}. The first event's key holds for an append.
     */
    public NewEvent partitionKey(UUID key) {
        NewEvent e = copy();
        e.partitionKey = Objects.requireNonNull(key, "partitionKey");
        return e;
    }

    /** Sets the timestamp, which is stored in whole milliseconds. By default it is the node's time. */
    public NewEvent time(Instant timestamp) {
        NewEvent e = copy();
        e.time = Objects.requireNonNull(timestamp, "time");
        return e;
    }

    /**
     * Sets when a group that {@link Group#createAfterDue(GroupSettings, Position) goes by due times} delivers the
     * event. All other readers get it at once. The time is rounded up to whole milliseconds. It is part of the content
     * that a repeat with the same {@link #id(UUID) id} must have, so compute it from the cause and not from the clock.
     *
     * @throws SierraException {@code INVALIDARG} for a time before March 1973 or after the year 10889
     */
    public NewEvent due(Instant when) {
        NewEvent e = copy();
        e.due = DueTimes.checked(Objects.requireNonNull(when, "due"));
        return e;
    }

    /** Returns the due time, or null if none is set. */
    public Instant due() {
        return due;
    }

    /** Returns the id of the event's stream. */
    public String stream() {
        return stream;
    }

    /** Returns the name of the event. */
    public String name() {
        return name;
    }

    /** Returns a copy of the payload. */
    public byte[] payload() {
        return payload.clone();
    }

    /** Returns the payload as UTF-8 text. */
    public String text() {
        return new String(payload, UTF_8);
    }

    /** Returns a copy of the metadata. */
    public byte[] metadata() {
        return metadata.clone();
    }

    /** Returns the tags, in the order in which they were given. */
    public List<String> tags() {
        return tags;
    }

    /** Returns the state that the stream must have. */
    public Expected expected() {
        return expected;
    }

    /** Returns the partition key, or null if none is set. */
    public UUID partitionKey() {
        return partitionKey;
    }

    /** Returns the timestamp, or null if none is set. */
    public Instant time() {
        return time;
    }

    /** Reports likely mistakes. All events of the append must have been added to its command. */
    void check(Mistakes mistakes, Strictness strictness) {
        if (time != null) {
            Mistakes.checkTime("the time of an event", time.toEpochMilli(), strictness);
        }
        Query.mistakeInTags(tags).ifPresent(text -> Mistakes.refuse(text, strictness));
        mistakes.checkMissing(stream, strictness);
        tags.forEach(tag -> mistakes.checkMissing(tag, strictness));
        if (lostText) {
            Mistakes.refuse("the text of an event has half a surrogate pair, which would be stored as a question mark; "
                    + "cut texts only between code points", strictness);
        }
        AtomicReference<Thread> result = unusedResult;
        if (result != null && result.get() == Thread.currentThread()) {
            Mistakes.refuse("the result of NewEvent.expected was dropped, so the event is appended without that "
                    + "check; append the result, as in event = event.expected(...)", strictness);
        }
    }

    /** Works like {@link #expected(Expected)} for the client's own use, whose result may stay unused after an error. */
    NewEvent boundTo(Expected state) {
        NewEvent e = copy();
        e.expected = state;
        e.unusedResult = null;
        return e;
    }

    private void noteUse() {
        if (unusedSelf != null) {
            unusedSelf.set(null);
        }
    }

    boolean hasTags() {
        return !tags.isEmpty();
    }

    void addTo(Command command) {
        noteUse();
        command.add(stream, name, "EVENT_ID", id, "EXPECTED_VERSION", expected)
                .option("TIMESTAMP", time == null ? null : time.toEpochMilli())
                .option("PAYLOAD", payload.length == 0 ? null : payload)
                .option("METADATA", metadata.length == 0 ? null : metadata);
        tags.forEach(tag -> command.add("TAG", tag));
        if (due != null) {
            command.addDue(due.toEpochMilli());
        }
    }

    void addTo(PackedEvents packed) {
        noteUse();
        packed.add(this, payload, metadata);
    }

    long dataBytes() {
        return (long) payload.length + metadata.length;
    }

    private NewEvent copy() {
        noteUse();
        NewEvent e = new NewEvent(stream, name, payload);
        e.unusedResult = unusedResult;
        e.metadata = metadata;
        e.expected = expected;
        e.tags = tags;
        e.id = id;
        e.partitionKey = partitionKey;
        e.time = time;
        e.due = due;
        e.type = type;
        e.lostText = lostText;
        return e;
    }

    @Override
    public boolean equals(Object other) {
        return other instanceof NewEvent e && stream.equals(e.stream) && name.equals(e.name)
                && Arrays.equals(payload, e.payload) && Arrays.equals(metadata, e.metadata)
                && expected.equals(e.expected) && tags.equals(e.tags) && Objects.equals(id, e.id)
                && Objects.equals(partitionKey, e.partitionKey) && Objects.equals(time, e.time)
                && Objects.equals(due, e.due);
    }

    @Override
    public int hashCode() {
        return Objects.hash(stream, name, Arrays.hashCode(payload), expected, tags, id);
    }

    @Override
    public String toString() {
        return name + " " + stream;
    }
}
