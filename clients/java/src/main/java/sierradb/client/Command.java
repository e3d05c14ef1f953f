package sierradb.client;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import java.util.function.Supplier;

/** The words of a request. */
final class Command {
    private static final int WORD_FRAMING = 16;
    private static final int SMALL_BYTES = 8 << 10;

    private final List<byte[]> words = new ArrayList<>();
    private int blockMillis;
    private boolean takesTick;
    private boolean hasDue;
    private int newWord = -1; // the index of the word that a server of 0.11 lacks
    private Supplier<Command> unpacked; // null unless the command has packed events
    private long savedBytesMax;

    Command(Object... first) {
        add(first);
    }

    /** Adds byte arrays as they are, the elements of collections, and the text of anything else. */
    Command add(Object... more) {
        for (Object word : more) {
            if (word instanceof byte[] bytes) {
                words.add(bytes);
            } else if (word instanceof Collection<?> several) {
                add(several.toArray());
            } else {
                words.add(encode(Objects.requireNonNull(word, "an argument is null").toString()));
            }
        }
        return this;
    }

    /** Adds an option unless its value is null. */
    Command option(String keyword, Object value) {
        return value == null ? this : add(keyword, value);
    }

    Command block(int millis) {
        return takesUpTo(millis).add("BLOCK", millis);
    }

    /** Gives the node more time for its reply. */
    Command takesUpTo(int millis) {
        blockMillis = millis;
        return this;
    }

    /** Adds the one word that a server of 0.11 must not get. */
    Command addNewWord(String word) {
        newWord = words.size();
        return add(word);
    }

    /** Adds the due time of an event. */
    Command addDue(long millis) {
        hasDue = true;
        return add("DUE", millis);
    }

    /** Adds the key and the events of a transaction in the packed form, and takes the way to the other form. */
    Command addPacked(String key, List<NewEvent> events, Supplier<Command> otherForm) {
        PackedEvents packed = new PackedEvents(events);
        hasDue = events.stream().anyMatch(e -> e.due() != null);
        savedBytesMax = packed.savedBytesMax();
        unpacked = otherForm;
        return add("PACKED", key, packed.toBytes());
    }

    /**
     * Returns whether the command has packed events, and is within a node's limits in both forms. So the form never
     * decides whether a node refuses it.
     */
    boolean isPackedWithin(long argumentMax, long commandMax) {
        return unpacked != null && size() <= argumentMax && size() + savedBytesMax <= commandMax;
    }

    /** Returns the same command without packed events. */
    Command unpacked() {
        return unpacked == null ? this : unpacked.get();
    }

    /** Returns the command for a server of 0.11. That would store a due time in a transaction as a further event. */
    Command forLastRelease() {
        if (hasDue) {
            throw SierraException.invalid("due times need store format 8: upgrade all nodes, and send ECLUSTER "
                    + "UPGRADE");
        }
        if (newWord < 0) {
            return this;
        }
        Command copy = new Command(words).takesUpTo(blockMillis);
        copy.words.remove(newWord);
        copy.takesTick = takesTick;
        return copy;
    }

    /** Asks EPREAD, if wanted, to name a stream whose trimmed events it passes over. */
    Command withTrimmed(boolean wanted) {
        return wanted ? addNewWord("WITHTRIMMED") : this;
    }

    /** Lets the command get AFTER_TICK on a connection that uses ticks. */
    Command takeTick() {
        takesTick = true;
        return this;
    }

    boolean takesTick() {
        return takesTick;
    }

    /** Returns a copy that has AFTER_TICK. EAPPEND takes that at its end, and other commands behind their name. */
    Command afterTick(long tick) {
        int index = name().equals("EAPPEND") ? words.size() : 1;
        return new Command(words.subList(0, index), "AFTER_TICK", tick, words.subList(index, words.size()));
    }

    /** Asks for a packed page. */
    Command packed(boolean withPositions) {
        return withPositions ? add("PACKED", "WITHPOSITIONS") : add("PACKED");
    }

    int blockMillis() {
        return blockMillis;
    }

    String name() {
        return new String(words.get(0), UTF_8).toUpperCase(Locale.ROOT);
    }

    List<byte[]> words() {
        return words;
    }

    /** Returns the bytes that a node counts for its limit. */
    long size() {
        long size = 0;
        for (byte[] word : words) {
            size += word.length + WORD_FRAMING;
        }
        return size;
    }

    /** Returns whether the command fits a socket's buffer, so that writing it neither blocks nor delays others. */
    boolean isSmall() {
        return size() <= SMALL_BYTES;
    }

    /** Returns as much of a text as fits into a number of bytes of UTF-8. */
    static String cut(String text, int bytesMax) {
        byte[] bytes = text.getBytes(UTF_8);
        int end = Math.min(bytes.length, bytesMax);
        while (end < bytes.length && (bytes[end] & 0xC0) == 0x80) {
            end--;
        }
        return new String(bytes, 0, end, UTF_8);
    }

    /** Returns false for a text with half a surrogate pair. */
    static boolean isUnicode(String text) {
        for (int i = 0; i < text.length(); i++) {
            if (Character.isSurrogate(text.charAt(i)) && !Character.isSupplementaryCodePoint(text.codePointAt(i++))) {
                return false;
            }
        }
        return true;
    }

    /** Refuses half a surrogate pair, which would become a question mark and so name another stream or tag. */
    static byte[] encode(String text) {
        if (!isUnicode(text)) {
            throw SierraException.invalid("\"" + text + "\" is not valid Unicode: it has half a surrogate pair");
        }
        return text.getBytes(UTF_8);
    }
}
