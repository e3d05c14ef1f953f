package sierradb.client;

import com.google.errorprone.annotations.CheckReturnValue;
import java.util.Objects;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.function.UnaryOperator;

/**
 * Turns the data of an {@link EventType}, or the state of an {@link Aggregate}, into JSON and back.
 *
 * <p>So that the clients of all languages read each other's events, write times in RFC 3339 with a zone, whole numbers
 * with all their digits, and decimals as strings. <b>Fail if a field is missing</b> that is not optional. By default,
 * JSON libraries make such a field null or 0. Ignore unknown fields: the client finds them itself, and applies
 * {@link EventType#unread} and {@link EventType#skippable}. For Jackson, use {@link sierradb.client.jackson.Codecs}.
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

    /**
     * A decoder that knows what it passes over.
     *
     * @param <T> the type of the values
     */
    @FunctionalInterface
    public interface ReportingDecoder<T> {
        /** Decodes JSON, and throws any exception if it can't. */
        T decode(String json, Report report) throws Exception;
    }

    /** What a {@link ReportingDecoder} has met in one text. */
    public static final class Report {
        private final Predicate<String> mayPassOver;
        private boolean needsComparison;

        Report(Predicate<String> mayPassOver) {
            this.mayPassOver = mayPassOver;
        }

        /** Notes a field that the decoder does not read, and whose value is not null. */
        public void unknownField(String name) {
            needsComparison |= !mayPassOver.test(name);
        }

        /** Notes that the same text may give another value the next time. */
        public void varyingValue() {
            needsComparison = true;
        }

        boolean needsComparison() {
            return needsComparison;
        }
    }

    /** A value and its JSON don't fit together. The text quotes no data, so the client may repeat it in a log. */
    public static final class MisfitException extends IllegalArgumentException {
        private static final long serialVersionUID = 1;

        private final Throwable codecError;

        /** Takes a text that names the field, and the library's error, or null. */
        public MisfitException(String text, Throwable codecError) {
            super(text);
            this.codecError = codecError;
        }

        MisfitException(String text) {
            this(text, null);
        }

        /** Returns the error of the codec. It may quote the data, so it is not the cause, which loggers print. */
        public Optional<Throwable> codecError() {
            return Optional.ofNullable(codecError);
        }
    }

    private final Conversion<T, String> toJson;
    private final ReportingDecoder<T> fromJson;
    private final boolean isReporting;
    private final UnaryOperator<String> storedName;

    private Codec(Conversion<T, String> toJson, ReportingDecoder<T> fromJson, boolean isReporting,
            UnaryOperator<String> storedName) {
        this.toJson = Objects.requireNonNull(toJson, "toJson");
        this.fromJson = Objects.requireNonNull(fromJson, "fromJson");
        this.isReporting = isReporting;
        this.storedName = Objects.requireNonNull(storedName, "storedName");
    }

    /**
     * Returns the codec with two functions, which any number of threads may call. To see which fields it has read, the
     * client encodes each decoded value again.
     *
     * @param <T> the type of the values
     */
    public static <T> Codec<T> of(Conversion<T, String> toJson, Conversion<String, T> fromJson) {
        Objects.requireNonNull(fromJson, "fromJson");
        return new Codec<>(toJson, (json, report) -> {
            report.needsComparison = true;
            return fromJson.apply(json);
        }, false, UnaryOperator.identity());
    }

    /**
     * Works like {@link #of} with a decoder that reports all that it passes over, which makes reads faster.
     *
     * @param <T> the type of the values
     */
    public static <T> Codec<T> reporting(Conversion<T, String> toJson, ReportingDecoder<T> fromJson) {
        return new Codec<>(toJson, fromJson, true, UnaryOperator.identity());
    }

    /**
     * Returns this codec with the names of its fields in JSON, so that a wrong name in {@link EventType#skippable} is
     * refused.
     *
     * @param storedName gets the name of a field in the program's classes, at any depth. It returns its argument if
     *     there is no such field, or if any field is stored under that name.
     */
    @CheckReturnValue
    public Codec<T> storedNames(UnaryOperator<String> storedName) {
        return new Codec<>(toJson, fromJson, isReporting, storedName);
    }

    /** Returns this codec for events, whose unknown fields are for the client to judge. */
    Codec<T> forEvents() {
        return new Codec<>(toJson, RefusedFields.hiddenFrom(fromJson), isReporting, storedName);
    }

    String storedNameOf(String field) {
        return storedName.apply(field);
    }

    boolean isReporting() {
        return isReporting;
    }

    String encode(T value) {
        try {
            return toJson.apply(value);
        } catch (Exception e) {
            throw new MisfitException("a codec can't write a value as JSON, and throws " + e.getClass().getName(), e);
        }
    }

    T decode(String json) {
        return decode(json, new Report(field -> true));
    }

    T decode(String json, Report report) {
        try {
            return fromJson.decode(json, report);
        } catch (MisfitException e) {
            throw new MisfitException("JSON does not fit its codec: " + e.getMessage(), e.codecError);
        } catch (Exception e) {
            throw new MisfitException("JSON does not fit its codec, which throws " + e.getClass().getName(), e);
        }
    }
}
