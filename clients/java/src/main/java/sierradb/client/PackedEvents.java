package sierradb.client;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.Arrays;
import java.util.List;
import java.util.UUID;
import java.util.stream.IntStream;

/** The events of a transaction as one argument. docs/internals/packed-pages.md defines that form. */
final class PackedEvents {
    private static final int EVENTS_MIN = 4; // fewer events gain nothing beside their round trip
    private static final int BYTES_MAX = 64 << 20;
    private static final int TAGS_MAX = 255;
    private static final int HAS_DUE = 256;
    private static final int RESULT_BYTES = 16;
    private static final int NUMBER_BYTES_MAX = 10;
    // The keywords and the framing of an event's words, or of a tag's, take less than this without PACKED.
    private static final int EVENT_WORDS_BYTES = 400;
    private static final int TAG_WORDS_BYTES = 40;
    private static final int FIELDS_BYTES = 100; // a guess for all but the payload and the metadata

    private ByteBuffer bytes;
    private long wordsBytes;

    PackedEvents(List<NewEvent> events) {
        bytes = ByteBuffer.allocate((int) dataBytes(events) + events.size() * FIELDS_BYTES);
        events.forEach(e -> e.addTo(this));
    }

    /** Returns whether a transaction is worth packing, and can be packed. */
    static boolean suits(List<NewEvent> events) {
        return events.size() >= EVENTS_MIN && dataBytes(events) + (long) events.size() * FIELDS_BYTES <= BYTES_MAX
                && events.stream().allMatch(e -> e.tags().size() <= TAGS_MAX);
    }

    private static long dataBytes(List<NewEvent> events) {
        return events.stream().mapToLong(NewEvent::dataBytes).sum();
    }

    /** Returns the command whose reply shows whether a node takes the form. It may have modules of its own instead. */
    static Command question() {
        return new Command("COMMAND", "DOCS", "emappend", "etappend");
    }

    static boolean areTaken(Reply answer) {
        return answer.toString().split("Added PACKED\\.", -1).length == 3;
    }

    /** Returns the versions in the field events of the reply to a packed append. */
    static List<Long> versionsIn(byte[] results) {
        ByteBuffer numbers = ByteBuffer.wrap(results).order(ByteOrder.LITTLE_ENDIAN);
        return IntStream.range(0, results.length / RESULT_BYTES).mapToObj(i -> numbers.getLong(i * RESULT_BYTES))
                .toList();
    }

    /** Adds an event, whose payload and metadata are passed to spare a copy. */
    void add(NewEvent e, byte[] payload, byte[] metadata) {
        addString(Command.encode(e.stream()));
        addString(Command.encode(e.name()));
        UUID id = e.id();
        roomFor(2 * Long.BYTES).putLong(id.getMostSignificantBits()).putLong(id.getLeastSignificantBits());
        addString(e.expected().toString().getBytes(UTF_8));
        addString((e.time() == null ? "" : Long.toString(e.time().toEpochMilli())).getBytes(UTF_8));
        addString(payload);
        addString(metadata);
        addNumber(e.tags().size() + (e.due() == null ? 0 : HAS_DUE));
        e.tags().forEach(tag -> addString(Command.encode(tag)));
        if (e.due() != null) {
            addNumber(e.due().toEpochMilli());
        }
        wordsBytes += EVENT_WORDS_BYTES + TAG_WORDS_BYTES * e.tags().size();
    }

    byte[] toBytes() {
        return Arrays.copyOf(bytes.array(), bytes.position());
    }

    /** Returns by how many bytes the command would at most be larger without PACKED. */
    long savedBytesMax() {
        return wordsBytes;
    }

    private void addString(byte[] string) {
        addNumber(string.length);
        roomFor(string.length).put(string);
    }

    private void addNumber(long number) {
        roomFor(NUMBER_BYTES_MAX);
        long rest = number;
        while (rest >= 0x80) {
            bytes.put((byte) (rest | 0x80));
            rest >>>= 7;
        }
        bytes.put((byte) rest);
    }

    private ByteBuffer roomFor(int count) {
        if (bytes.remaining() < count) {
            bytes = ByteBuffer.allocate(2 * bytes.capacity() + count).put(bytes.flip());
        }
        return bytes;
    }
}
