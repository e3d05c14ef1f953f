package sierradb.client;

import java.nio.BufferUnderflowException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Base64;
import java.util.Comparator;
import java.util.HexFormat;
import java.util.List;
import java.util.OptionalLong;
import java.util.stream.IntStream;

/**
 * A decoded position. That of an append has a partition and one place, and that of a reader a place for each bucket.
 *
 * @param digest of the filter that the position is for, in hex, or empty
 */
record Places(int store, OptionalLong partition, String digest, List<Place> places) {
    private static final int READER = 1;
    private static final int APPEND = 2;
    private static final int SELECTION_AT = 5;

    /** A place in the log of a bucket. */
    record Place(long segment, long offset, long item) {
        private static final Comparator<Place> ORDER =
                Comparator.comparingLong(Place::segment).thenComparingLong(Place::offset)
                .thenComparingLong(Place::item);

        boolean reached(Place wanted) {
            return ORDER.compare(this, wanted) >= 0;
        }
    }

    static Places of(String text) {
        try {
            ByteBuffer b = ByteBuffer.wrap(Base64.getUrlDecoder().decode(text));
            int kind = b.get();
            int store = b.getInt();
            OptionalLong partition = kind == APPEND ? OptionalLong.of(varint(b)) : OptionalLong.empty();
            String digest = kind == READER ? digestInSelection(b) : "";
            List<Place> places = new ArrayList<>();
            do {
                places.add(place(b));
            } while (b.hasRemaining());
            if (kind == READER || (kind == APPEND && places.size() == 1)) {
                return new Places(store, partition, digest, places);
            }
        } catch (IllegalArgumentException | BufferUnderflowException e) {
            throw malformed(text);
        }
        throw malformed(text);
    }

    boolean reached(Places wanted) {
        boolean readers = partition.isEmpty() && wanted.partition.isEmpty();
        if (store != wanted.store || (readers && places.size() != wanted.places.size())) {
            throw new SierraException(SierraException.WRONGPOS, "the positions belong to different stores");
        }
        if (readers) {
            return IntStream.range(0, places.size()).allMatch(i -> places.get(i).reached(wanted.places.get(i)));
        }
        if (partition.isPresent() && !partition.equals(wanted.partition)) {
            return false;
        }
        return places.get(Math.floorMod(wanted.partition.getAsLong(), places.size())).reached(wanted.places.get(0));
    }

    /** A split of the buckets changes only the last two bytes of the store. */
    boolean isAcrossSplitFrom(Places other) {
        return store != other.store && store >>> Short.SIZE == other.store >>> Short.SIZE;
    }

    /** Returns the position of a reader as the filter with a digest takes it. */
    static String withDigest(String text, String digest) {
        byte[] bytes = Base64.getUrlDecoder().decode(text);
        ByteBuffer rest = ByteBuffer.wrap(bytes).position(SELECTION_AT);
        int before = (int) (varint(rest) & 1) * Integer.BYTES;
        byte[] wanted = HexFormat.of().parseHex(digest);
        bytes[SELECTION_AT] = (byte) (bytes[SELECTION_AT] & ~1 | wanted.length / Integer.BYTES);
        ByteBuffer changed = ByteBuffer.allocate(bytes.length - before + wanted.length).put(bytes, 0, rest.position());
        changed.put(wanted).put(rest.position(rest.position() + before));
        return Base64.getUrlEncoder().withoutPadding().encodeToString(changed.array());
    }

    static SierraException malformed(String text) {
        return SierraException.invalid("expected a position that the server has returned, got \"" + text + "\"");
    }

    private static String digestInSelection(ByteBuffer b) {
        long header = varint(b);
        String digest = (header & 1) == 0 ? "" : HexFormat.of().toHexDigits(b.getInt());
        for (long i = 0; i <= header >>> 1; i++) {
            varint(b); // the partitions, and one more number that has no effect
        }
        return digest;
    }

    private static Place place(ByteBuffer b) {
        long segment = varint(b);
        if (segment == 0) {
            return new Place(0, 0, 0);
        }
        long offset = varint(b);
        long item = (offset & 1) == 0 ? 0 : varint(b);
        b.getInt(); // the checksum
        return new Place(segment, offset >>> 1, item);
    }

    private static long varint(ByteBuffer b) {
        long n = 0;
        for (int shift = 0; shift < Long.SIZE; shift += 7) {
            byte next = b.get();
            n |= (next & 0x7FL) << shift;
            if (next >= 0) {
                return n;
            }
        }
        throw new IllegalArgumentException("a number has more than 64 bits");
    }
}
