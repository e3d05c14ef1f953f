package sierradb.client;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.errorprone.annotations.CheckReturnValue;
import java.lang.System.Logger.Level;
import java.lang.reflect.RecordComponent;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.BiFunction;
import java.util.function.Function;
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
 * @param <T> the type of the data
 */
@CheckReturnValue
public final class EventType<T> {
    /** The notice that {@code forget} appends. Its data is null. */
    public static final EventType<Void> FORGOTTEN =
            new EventType<>(Event.FORGOTTEN, null, 1, Map.of(), none -> List.of(), null);

    private static final String NO_FIELDS = "{}";

    private final String name;
    private final Codec<T> codec; // null for the notice
    private final int schema;
    private final Map<Integer, BiFunction<UnknownFields, String, T>> upcasters;
    private final Function<T, List<String>> tags;
    private final UnknownFields unknown; // null for the notice

    private EventType(String name, Codec<T> codec, int schema,
            Map<Integer, BiFunction<UnknownFields, String, T>> upcasters, Function<T, List<String>> tags,
            UnknownFields unknown) {
        if (upcasters.containsKey(schema)) {
            throw new IllegalArgumentException(name + " has an upcaster for its own schema " + schema
                    + ": call schema with the present number before you add upcasters");
        }
        this.name = name;
        this.codec = codec;
        this.schema = schema;
        this.upcasters = upcasters;
        this.tags = tags;
        this.unknown = unknown;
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
        checkStrictness(name, Objects.requireNonNull(codec, "codec"));
        return new EventType<>(name, codec, 1, Map.of(), data -> List.of(), new UnknownFields(name, Set.of()));
    }

    /** With a codec that makes up the fields of a record, a renamed field would read as null or 0. */
    private static void checkStrictness(String name, Codec<?> codec) {
        Object empty;
        try {
            empty = codec.decode(NO_FIELDS);
        } catch (IllegalArgumentException refused) {
            return;
        }
        if (empty instanceof Record && Stream.of(empty.getClass().getRecordComponents()).map(RecordComponent::getType)
                .anyMatch(type -> !type.getName().startsWith("java.util.Optional"))) {
            SierraDB.LOG.log(Level.WARNING, "the codec of " + name + " reads {} without an error, so a missing or "
                    + "renamed field becomes null or 0; let it fail for a missing field, unless that is an Optional");
        }
    }

    /**
     * Sets the schema of the events that this program writes. Raise it when you rename or remove a field, change its
     * meaning, or add one that is not optional, and add an {@link #upcaster} for the old schema.
     */
    public EventType<T> schema(int number) {
        return new EventType<>(name, codec, checked(number), upcasters, tags, unknown);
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
        checkStrictness(name + " for schema " + number, Objects.requireNonNull(codecOfSchema, "codecOfSchema"));
        Map<Integer, BiFunction<UnknownFields, String, T>> all = new HashMap<>(upcasters);
        if (all.put(checked(number), (fields, json) -> fields.decode(json, codecOfSchema, convert)) != null) {
            throw new IllegalArgumentException(name + " has two upcasters for schema " + number + ": remove one");
        }
        return new EventType<>(name, codec, schema, all, tags, unknown);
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
        return new EventType<>(name, codec, schema, upcasters,
                data -> Stream.concat(tags.apply(data).stream(), ofData.apply(data).stream()).distinct().toList(),
                unknown);
    }

    /** Names stored fields, at any depth, that the codec drops on purpose. Any other that it drops gets one warning. */
    public EventType<T> unread(String... fields) {
        return new EventType<>(name, codec, schema, upcasters, tags, unknown.alsoUnread(List.of(fields)));
    }

    /** Returns the name of the events. */
    public String name() {
        return name;
    }

    /**
     * Returns an event to append. It keeps its schema, whichever metadata it gets later.
     *
     * @throws IllegalArgumentException if the data would not come back equal from the codec. A change that no
     *     {@code equals} shows may be that of a cache, so it gets a warning, unless its field is transient. That
     *     comparison looks at the first 100 events of the type, and then at one in 256.
     */
    public NewEvent of(String stream, T data) {
        if (codec == null) {
            throw new IllegalArgumentException("only forget appends the notice; for a test, make it with NewEvent.of");
        }
        byte[] payload = encode(Objects.requireNonNull(data, "data"));
        return NewEvent.of(stream, name, payload).inSchema(schema).tags(tags.apply(data).toArray(String[]::new));
    }

    private byte[] encode(T data) {
        String written = codec.encode(data);
        byte[] payload = written == null ? new byte[0] : written.getBytes(UTF_8);
        // To parse each payload would cost more than the codec does, which has to read the text below anyway.
        if (written == null || (!written.startsWith("{\"") && Json.parse(payload).isEmpty())) {
            throw new IllegalArgumentException("the codec of " + name + " must return JSON");
        }
        String json = jsonIn(payload);
        T copy = codec.decode(json);
        // If two copies differ, too, the class does not compare its values, and equals proves nothing.
        if (!Command.isUnicode(written) || (!data.equals(copy) && Objects.equals(copy, codec.decode(json)))) {
            throw new IllegalArgumentException(changeOf(Difference.between(data, copy).orElse("the data")));
        }
        unknown.checkNew(() -> Difference.afterEncoding(data, copy, codec::encode, false).map(this::changeOf));
        return payload;
    }

    private String changeOf(String field) {
        return field + " of a new " + name + " does not come back from its codec as it is: correct the codec, or give "
                + "the field a type that JSON can hold. If the field is only a cache, declare it as transient";
    }

    /**
     * Returns the data of a stored event, in the present schema.
     *
     * @throws UnreadableException if the event has another name, an unknown schema, or data that does not fit
     */
    public T read(Event e) {
        if (!e.name().equals(name)) {
            throw new UnreadableException(e, "is no " + name, null);
        }
        if (codec == null) {
            return null;
        }
        int stored = Schemas.in(e.metadata()).orElseThrow(
                () -> new UnreadableException(e, "has a schema that is no whole number from 1 on", null));
        if (stored != schema && !upcasters.containsKey(stored)) {
            throw new UnreadableException(e, "has the unknown schema " + stored + ": add an upcaster", null);
        }
        try {
            String json = jsonIn(e.payload());
            T data = stored == schema ? unknown.decode(json, codec, same -> same)
                    : upcasters.get(stored).apply(unknown, json);
            return Objects.requireNonNull(data, "the data is null");
        } catch (RuntimeException cause) {
            String detail = cause instanceof Codec.MisfitException ? " (" + cause.getMessage() + ")" : "";
            throw new UnreadableException(e, "has data that does not fit schema " + stored + " of its type" + detail
                    + ": correct the codec, or raise the schema and add an upcaster, which must keep a new field where "
                    + "stored events already have it", cause);
        }
    }

    private static String jsonIn(byte[] payload) {
        String json = new String(payload, UTF_8);
        if (json.indexOf('\uFFFD') >= 0 && Json.parse(payload).isEmpty()) {
            throw new IllegalArgumentException("the payload is not UTF-8");
        }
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
