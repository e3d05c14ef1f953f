package sierradb.axon;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.HexFormat;
import org.axonframework.messaging.eventstreaming.Tag;

/**
 * Turns Axon's types and tags, which are any strings, into event names and tags, which are 1 to 255 bytes of UTF-8
 * without NUL. Different strings give different results. Stored events depend on this mapping, so it must not change.
 */
final class Terms {
    /** A term that no type and no tag gives. */
    static final String UNUSED = "%%";

    private static final int BYTES_MAX = 255;

    private Terms() {
    }

    /** A name in a filter can't begin with a comma, and that of an erased event begins with a dollar sign. */
    static String name(String name) {
        int second = name.offsetByCodePoints(0, 1);
        return fit(escape(name.substring(0, second), ",$") + escape(name.substring(second), ""));
    }

    static String tag(Tag tag) {
        return fit(escape(tag.key(), "=") + "=" + escape(tag.value(), ""));
    }

    static String escape(String text, String reserved) {
        StringBuilder escaped = new StringBuilder();
        text.codePoints().forEach(c -> {
            if (c == 0 || c == '%' || reserved.indexOf(c) >= 0) {
                escaped.append('%').append(HexFormat.of().toHexDigits((byte) c));
            } else if (Character.getType(c) == Character.SURROGATE) {
                escaped.append("%u").append(HexFormat.of().toHexDigits((char) c));
            } else {
                escaped.appendCodePoint(c);
            }
        });
        return escaped.toString();
    }

    /** Replaces a term that is too long with its digest. No escaped text has two percent signs in a row. */
    private static String fit(String term) {
        byte[] bytes = term.getBytes(UTF_8);
        try {
            return bytes.length <= BYTES_MAX ? term
                    : "%%" + HexFormat.of().formatHex(MessageDigest.getInstance("SHA-256").digest(bytes));
        } catch (NoSuchAlgorithmException e) {
            throw new IllegalStateException("every JVM must have SHA-256", e);
        }
    }
}
