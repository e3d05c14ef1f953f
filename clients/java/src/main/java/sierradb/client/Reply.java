package sierradb.client;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.OptionalLong;
import java.util.UUID;
import java.util.function.Function;

/**
 * The reply to a command, or a part of it: null, a string, a number, a boolean, a list or a map. Asking for a type that
 * it does not have fails with the code {@link SierraException#PROTOCOL}.
 */
public final class Reply {
    private static final int QUOTED_MAX = 200;

    // As Jedis returns it: a map is a list of entries.
    private final Object value;

    Reply(Object value) {
        this.value = value;
    }

    /** Returns whether this is null, or a field that its map does not have. */
    public boolean isNull() {
        return value == null;
    }

    /** Returns the bytes of a string. */
    public byte[] bytes() {
        if (value instanceof byte[] bytes) {
            return bytes;
        }
        throw unexpected("a string");
    }

    /** Returns a string as UTF-8 text. */
    public String text() {
        return new String(bytes(), UTF_8);
    }

    /** Returns a number. */
    public long number() {
        if (value instanceof Long number) {
            return number;
        }
        throw unexpected("a number");
    }

    /** Returns a boolean, or whether a number is other than 0. */
    public boolean isTrue() {
        return value instanceof Boolean flag ? flag : number() != 0;
    }

    /** Returns the elements of a list. */
    public List<Reply> list() {
        return list(element -> element);
    }

    <T> List<T> list(Function<Reply, T> decoder) {
        List<?> elements = elements("a list");
        List<T> decoded = new ArrayList<>(elements.size());
        for (Object element : elements) {
            decoded.add(decoder.apply(new Reply(element)));
        }
        return Collections.unmodifiableList(decoded);
    }

    /** Returns a field of a map. If there is no such field, the result {@link #isNull() is null}. */
    public Reply get(String name) {
        byte[] wanted = name.getBytes(UTF_8);
        for (Object element : elements("a map")) {
            if (!(element instanceof Map.Entry<?, ?> field)) {
                throw unexpected("a map");
            }
            if (field.getKey() instanceof byte[] key && Arrays.equals(key, wanted)) {
                return new Reply(field.getValue());
            }
        }
        return new Reply(null);
    }

    boolean isString() {
        return value instanceof byte[];
    }

    int integer() {
        return Math.toIntExact(number());
    }

    UUID uuid() {
        return UUID.fromString(text());
    }

    Duration millis() {
        return Duration.ofMillis(number());
    }

    Instant time() {
        return Instant.ofEpochMilli(number());
    }

    /** Reads a boolean that a reply may lack. */
    boolean isSet() {
        return !isNull() && isTrue();
    }

    Position position() {
        return new Position(text());
    }

    String textOrEmpty() {
        return isNull() ? "" : text();
    }

    long numberOr(long otherwise) {
        return isNull() ? otherwise : number();
    }

    OptionalLong optionalNumber() {
        return isNull() ? OptionalLong.empty() : OptionalLong.of(number());
    }

    OptionalInt optionalInteger() {
        return isNull() ? OptionalInt.empty() : OptionalInt.of(integer());
    }

    <T> Optional<T> optional(Function<Reply, T> decoder) {
        return isNull() ? Optional.empty() : Optional.of(decoder.apply(this));
    }

    private List<?> elements(String wanted) {
        if (value instanceof List<?> list) {
            return list;
        }
        throw unexpected(wanted);
    }

    private SierraException unexpected(String wanted) {
        String got = toString();
        return new SierraException(SierraException.PROTOCOL,
                "expected " + wanted + " in the reply, got " + got.substring(0, Math.min(got.length(), QUOTED_MAX)));
    }

    /** Returns the reply for people to read. */
    @Override
    public String toString() {
        if (value instanceof Map.Entry<?, ?> field) {
            return new Reply(field.getKey()) + "=" + new Reply(field.getValue());
        }
        if (value instanceof List<?>) {
            return list().toString();
        }
        return value instanceof byte[] ? text() : String.valueOf(value);
    }
}
