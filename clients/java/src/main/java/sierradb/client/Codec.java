package sierradb.client;

import java.util.Objects;

/**
 * Turns the data of an {@link EventType}, or the state of an {@link Aggregate}, into JSON and back.
 *
 * <p>So that the clients of all languages read each other's events, write times in RFC 3339 with a zone, whole numbers
 * with all their digits, and decimals as strings. Ignore unknown fields, and <b>fail if a field is missing</b> that is
 * not optional. By default, JSON libraries make such a field null or 0. For Jackson, use
 * {@link sierradb.client.jackson.Codecs}.
 *
 * @param <T> the type of the values
 */
public final class Codec<T> {
    /**
     * One direction of a codec.
     *
     * @param <A> what it gets
     * @param <B> what it returns
     */
    @FunctionalInterface
    public interface Conversion<A, B> {
        /** Converts a value, and throws any exception if it can't. */
        B apply(A value) throws Exception;
    }

    /** An error of a conversion whose text quotes no data, so that the client may repeat it in its own errors. */
    public static final class MisfitException extends IllegalArgumentException {
        private static final long serialVersionUID = 1;

        /** Takes a text that names the field, and the library's error, which may quote the data. */
        public MisfitException(String text, Throwable cause) {
            super(text, cause);
        }
    }

    private final Conversion<T, String> toJson;
    private final Conversion<String, T> fromJson;

    private Codec(Conversion<T, String> toJson, Conversion<String, T> fromJson) {
        this.toJson = Objects.requireNonNull(toJson, "toJson");
        this.fromJson = Objects.requireNonNull(fromJson, "fromJson");
    }

    /**
     * Returns the codec with two functions, which any number of threads may call.
     *
     * @param <T> the type of the values
     */
    public static <T> Codec<T> of(Conversion<T, String> toJson, Conversion<String, T> fromJson) {
        return new Codec<>(toJson, fromJson);
    }

    /** The text of a library's error may quote the data, so it stays in the cause. */
    String encode(T value) {
        try {
            return toJson.apply(value);
        } catch (Exception e) {
            throw new IllegalArgumentException("a codec can't write a value as JSON", e);
        }
    }

    T decode(String json) {
        try {
            return fromJson.apply(json);
        } catch (MisfitException e) {
            throw new MisfitException("JSON does not fit its codec: " + e.getMessage(), e.getCause());
        } catch (Exception e) {
            throw new IllegalArgumentException("JSON does not fit its codec", e);
        }
    }
}
