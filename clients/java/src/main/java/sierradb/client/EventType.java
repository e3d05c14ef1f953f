package sierradb.client;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.errorprone.annotations.CheckReturnValue;
import com.google.gson.JsonElement;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Declares an event once: its name, the codec of its data, its schema, and its tags. It makes new events, and decodes
 * stored ones for an {@link Evolver}, a {@link JobHandler} or a {@link Projector}. It is immutable.
 *
 * <pre>{@code
 * static final EventType<Deposit> DEPOSITED = EventType.of("Deposited", codecOf(Deposit.class))
 *         .schema(2).upcaster(1, codecOf(InEuros.class), old -> new Deposit(old.euros() * 100));
 * }</pre>
 *
 * <p>The client's checks miss these losses: a default that changes slowly, like today's date, or only when the program
 * starts; a field that an upcaster's old type declares, and that the upcaster ignores; and, in a set of more than 100
 * elements without {@code equals}, a change below their first three levels of fields. The client also can't tell
 * whether your own codec reads a number as the enum or the time that the writer has meant, so store an enum as its
 * name, and a time as text.
 *
 * @param <T> the type of the data
 */
@CheckReturnValue
public final class EventType<T> {
    /** The notice that {@code forget} appends. Its data is null. */
    public static final EventType<Void> FORGOTTEN = new EventType<>(Event.FORGOTTEN, null);

    private static final String NO_FIELDS = "{}";
    private static final String ALL_FIELDS = "*";

    /** Reads the events of another schema. */
    private record Upcaster<O, T>(Codec<O> codec, Function<? super O, ? extends T> convert) {
        T read(String json, EventType<T> type, Predicate<String> mayPassOver) {
            O old = new StoredFields<>(codec, mayPassOver, type.unstored).decode(json);
            if (old instanceof Map || old instanceof Iterable || old instanceof JsonElement) {
                // Such a value takes any field, so only the result of the function shows which ones are read.
                Codec<T> both = Codec.of(type.codec::encode, text -> convert.apply(codec.decode(text)));
                return new StoredFields<>(both, mayPassOver, type.unstored).decode(json);
            }
            T data = convert.apply(old);
            // The function may have changed its argument.
            StoredFields.checkSame(Difference.between(data, convert.apply(codec.decode(json)), type.unstored));
            return data;
        }
    }

    private final String name;
    private final Codec<T> codec; // null for the notice
    private int schema = 1;
    private Map<Integer, Upcaster<?, T>> upcasters = Map.of();
    private Function<T, List<String>> tags = data -> List.of();
    private Set<String> unread = Set.of();
    private Set<String> skippable = Set.of();
    private Set<String> unstored = Set.of();
    private byte[] metadata = {}; // of a new event
    private volatile boolean isSkippableChecked;

    private EventType(String name, Codec<T> codec) {
        this.name = name;
        this.codec = codec;
    }

    private EventType<T> with(Consumer<EventType<T>> change) {
        EventType<T> type = new EventType<>(name, codec);
        type.schema = schema;
        type.upcasters = upcasters;
        type.tags = tags;
        type.unread = unread;
        type.skippable = skippable;
        type.unstored = unstored;
        change.accept(type);
        if (type.upcasters.containsKey(type.schema)) {
            throw new IllegalArgumentException(name + " has an upcaster for its own schema " + type.schema
                    + ": call schema with the present number before you add upcasters");
        }
        type.metadata = type.mergeInto(new byte[0]);
        return type;
    }

    /**
     * Declares a type with schema 1 and without tags. Stored events have its name, so that can never change.
     *
     * @param <T> the type of the data
     */
    public static <T> EventType<T> of(String name, Codec<T> codec) {
        if (name.isEmpty() || name.equals(Event.ERASED) || name.equals(Event.FORGOTTEN)) {
            throw new IllegalArgumentException("an event type can't have the name \"" + name + "\": choose another. "
                    + "For the notice of forget, use EventType.FORGOTTEN");
        }
        return new EventType<>(name, Objects.requireNonNull(codec, "codec").forEvents());
    }

    /**
     * Sets the schema of the events that this program writes. Raise it when you rename or remove a field, change its
     * meaning, or add one that is not optional, and add an {@link #upcaster} for the old schema.
     */
    public EventType<T> schema(int number) {
        return with(type -> type.schema = checked(number));
    }

    /**
     * Reads the events of another schema. That may also be the next one, so that all instances can read it before the
     * first writes it.
     *
     * @param <O> the type of the data in that schema
     * @param convert leads straight to the present type. It must have no effects, because a second call checks that
     *     it gives the same result.
     */
    public <O> EventType<T> upcaster(int number, Codec<O> codecOfSchema, Function<? super O, ? extends T> convert) {
        Objects.requireNonNull(convert, "convert");
        Objects.requireNonNull(codecOfSchema, "codecOfSchema");
        Map<Integer, Upcaster<?, T>> all = new HashMap<>(upcasters);
        if (all.put(checked(number), new Upcaster<O, T>(codecOfSchema.forEvents(), convert)) != null) {
            throw new IllegalArgumentException(name + " has two upcasters for schema " + number + ": remove one");
        }
        return with(type -> type.upcasters = all);
    }

    private static int checked(int schema) {
        if (schema < 1) {
            throw new IllegalArgumentException("a schema is a number from 1 on, got " + schema);
        }
        return schema;
    }

    /** Adds tags that new events get from their data. Stored events keep the tags that they have. */
    public EventType<T> tags(Function<? super T, List<String>> ofData) {
        Objects.requireNonNull(ofData, "ofData");
        return with(type -> type.tags =
                data -> Stream.concat(tags.apply(data).stream(), ofData.apply(data).stream()).distinct().toList());
    }

    /**
     * Names stored fields, at any depth, that this reader passes over. Any other field that has a value and is not read
     * makes its event unreadable. {@code "*"} stands for all fields that the codec does not read.
     */
    public EventType<T> unread(String... fields) {
        return with(type -> type.unread = union(unread, fields));
    }

    /**
     * Names fields as they are stored, at any depth, that readers may pass over because they change no result. Each new
     * event has these names in its metadata, so such a field can be added in one release.
     */
    public EventType<T> skippable(String... fields) {
        if (List.of(fields).contains(ALL_FIELDS)) {
            throw new IllegalArgumentException("skippable takes no *: name each field that readers may pass over");
        }
        return with(type -> type.skippable = union(skippable, fields));
    }

    /**
     * Names fields of the program's classes, at any depth, that the codec leaves out or changes on purpose, such as a
     * masked token. An annotation such as {@code JsonIgnore} does not say that, because it may be meant for an API.
     */
    public EventType<T> unstored(String... fields) {
        return with(type -> type.unstored = union(unstored, fields));
    }

    private static Set<String> union(Set<String> names, String... more) {
        return Stream.concat(names.stream(), Stream.of(more)).collect(Collectors.toUnmodifiableSet());
    }

    /** Returns the name of the events. */
    public String name() {
        return name;
    }

    /**
     * Returns an event to append. It keeps its schema and its skippable fields, whichever metadata it gets later.
     *
     * @throws Codec.MisfitException if a field would not come back from the codec as it is, unless that field is
     *     {@link #unstored} or transient, or if {@link #skippable} names a field that is stored under another name
     */
    public NewEvent of(String stream, T data) {
        if (codec == null) {
            throw new IllegalArgumentException("only forget appends the notice; for a test, make it with NewEvent.of");
        }
        byte[] payload = encode(Objects.requireNonNull(data, "data"));
        if (!isSkippableChecked) {
            checkSkippable();
        }
        return NewEvent.typed(stream, this, payload, metadata, tags.apply(data));
    }

    /** Only the readers of an older release would notice a wrong name, in events that are already stored. */
    private void checkSkippable() {
        for (String field : skippable) {
            String stored = codec.storedNameOf(field);
            if (!skippable.contains(stored)) {
                throw new Codec.MisfitException(name + " stores the field " + field + " as \"" + stored
                        + "\": list that name in skippable");
            }
        }
        isSkippableChecked = true;
    }

    private byte[] encode(T data) {
        String written = codec.encode(data);
        byte[] payload = written == null ? new byte[0] : written.getBytes(UTF_8);
        // To parse each payload would cost more than the codec does, which has to read the text below anyway.
        if (written == null || (!written.startsWith("{\"") && Json.parse(payload).isEmpty())) {
            throw new Codec.MisfitException("the codec of " + name + " must return JSON");
        }
        Optional<String> changed = Command.isUnicode(written) ? changeIn(data, orNoFields(written))
                : Optional.of("a text with half a surrogate pair");
        if (changed.isPresent()) {
            throw new Codec.MisfitException(changed.get() + " of a new " + name + " does not come back from its codec "
                    + "as it is: correct the codec, or give the field a type that JSON can hold. If that is meant, add "
                    + "the field to the type's option unstored");
        }
        // A reporting codec writes only declared fields, so the usual types need no further pass over their text.
        Optional<String> repeated = codec.isReporting() ? Optional.empty() : RepeatedNames.in(written, unstored);
        if (repeated.isPresent()) {
            throw new Codec.MisfitException("a new " + name + " has two values with the name "
                    + StoredFields.nameOf(repeated.get()) + " in its JSON, of which other readers keep only one: "
                    + "give one of them another name. If that is meant, add the name to the type's option unstored");
        }
        return payload;
    }

    /** Reads the JSON of new data as a reader would, and returns the first field that has changed. */
    private Optional<String> changeIn(T data, String json) {
        T copy;
        try {
            copy = new StoredFields<>(codec, field -> isUnread(field) || skippable.contains(field), unstored)
                    .decode(json);
        } catch (StoredFields.LossException loss) {
            return Optional.of(Difference.between(data, codec.decode(json), unstored).orElseThrow(
                    () -> new Codec.MisfitException("a new " + name + " would be unreadable, because it "
                            + loss.getMessage())));
        }
        Optional<String> changed = Difference.between(data, copy, unstored);
        if (changed.isPresent() || !unstored.isEmpty() || data instanceof Record) {
            return changed;
        }
        // An equals may see more than reflection does. It proves nothing if two copies differ, too.
        boolean differs = data.hashCode() != System.identityHashCode(data) && !data.equals(copy)
                && copy.equals(codec.decode(json));
        return differs ? Optional.of("the data") : Optional.empty();
    }

    private boolean isUnread(String field) {
        return unread.contains(field) || unread.contains(ALL_FIELDS);
    }

    byte[] mergeInto(byte[] givenMetadata) {
        return TypeMetadata.merge(givenMetadata, name, schema, skippable);
    }

    /**
     * Returns whether a stored event has the data of a new one, although another release may have written it. The JSON
     * has what an object hides. Only the data tells whether an order counts.
     */
    boolean hasSameData(Event stored, NewEvent made) {
        Event other = Event.builder(made).build();
        if (TypeMetadata.schemaIn(stored.metadata()).orElse(0) == schema
                && Arrays.equals(stored.payload(), other.payload())) {
            return true;
        }
        try {
            T data = read(stored);
            Optional<JsonElement> again = Json.parse(codec.encode(data).getBytes(UTF_8));
            Optional<JsonElement> wanted = Json.parse(other.payload());
            return again.map(Json::unorderedText).equals(wanted.map(Json::unorderedText))
                    && (again.equals(wanted) || Difference.between(data, read(other), Set.of()).isEmpty());
        } catch (UnreadableException | Codec.MisfitException e) {
            return false;
        }
    }

    /**
     * Returns the data of a stored event, in the present schema.
     *
     * @throws UnreadableException if the event has another name, an unknown schema, data that does not fit, a field
     *     that is not read, or a default that differs between two reads
     */
    public T read(Event e) {
        if (!e.name().equals(name)) {
            throw new UnreadableException(e, "is no " + name, null);
        }
        if (codec == null) {
            return null;
        }
        int stored = TypeMetadata.schemaIn(e.metadata()).orElseThrow(
                () -> new UnreadableException(e, "has a schema that is no whole number from 1 on", null));
        if (stored != schema && !upcasters.containsKey(stored)) {
            throw new UnreadableException(e, "has the unknown schema " + stored + ": add an upcaster", null);
        }
        try {
            String json = jsonIn(e.payload());
            Predicate<String> mayPassOver = new PassedOver(e.metadata());
            T data = stored == schema ? new StoredFields<>(codec, mayPassOver, unstored).decode(json)
                    : upcasters.get(stored).read(json, this, mayPassOver);
            return Objects.requireNonNull(data, "the data is null");
        } catch (StoredFields.LossException loss) {
            throw new UnreadableException(e, loss.getMessage(), null);
        } catch (Codec.MisfitException misfit) {
            throw unfit(e, stored, misfit.getMessage(), misfit.codecError().orElse(null));
        } catch (RuntimeException error) {
            throw unfit(e, stored, error.getClass().getName(), error);
        }
    }

    private static UnreadableException unfit(Event e, int schema, String detail, Throwable codecError) {
        return new UnreadableException(e, "has data that does not fit schema " + schema + " of its type (" + detail
                + "): correct the codec, or raise the schema and add an upcaster, which must keep a new field where "
                + "stored events already have it", codecError);
    }

    /** The fields of one event that need not be read. Most events need no look at their metadata. */
    private final class PassedOver implements Predicate<String> {
        private final byte[] storedMetadata;
        private Set<String> marked;

        PassedOver(byte[] storedMetadata) {
            this.storedMetadata = storedMetadata;
        }

        @Override
        public boolean test(String field) {
            if (isUnread(field)) {
                return true;
            }
            if (marked == null) {
                marked = TypeMetadata.skippableIn(storedMetadata);
            }
            return marked.contains(field);
        }
    }

    private static String jsonIn(byte[] payload) {
        String json = new String(payload, UTF_8);
        if (json.indexOf('\uFFFD') >= 0 && Json.parse(payload).isEmpty()) {
            throw new Codec.MisfitException("the payload is not UTF-8");
        }
        return orNoFields(json);
    }

    private static String orNoFields(String json) {
        return json.isEmpty() || json.strip().equals("null") ? NO_FIELDS : json;
    }

    Typed<T> typed(Event e) {
        return new Typed<>(e, read(e));
    }

    @Override
    public String toString() {
        return name;
    }
}
