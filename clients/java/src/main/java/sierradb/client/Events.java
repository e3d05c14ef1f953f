package sierradb.client;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static java.nio.charset.StandardCharsets.UTF_8;

import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.UUID;

/** Decodes the events in replies, plain or packed. docs/internals/packed-pages.md defines the packed form. */
final class Events {
    private static final int HEAD_MIN = 36; // a server of 0.11 sends no commit time behind that
    private static final int DUE_SIZE = 12;
    private static final int UUID_LENGTH = 36;
    private static final byte[] NONE = {};

    private Events() {
    }

    static List<Event> ofPage(Reply page, boolean withPositions) {
        if (page.get("heads").isNull()) {
            return page.get("events").list(Events::plain);
        }
        try {
            return packed(page, withPositions);
        } catch (IndexOutOfBoundsException | IllegalArgumentException e) {
            throw new SierraException(SierraException.PROTOCOL, "the fields of a packed page don't fit together", e);
        }
    }

    static Event plain(Reply e) {
        Reply tags = e.get("tags");
        return new Event(e.get("event_id").uuid(), e.get("stream_id").text(), e.get("event_name").text(),
                e.get("stream_version").number(), e.get("timestamp").time(),
                e.get("payload").bytes(), e.get("metadata").bytes(), tags.isNull() ? List.of() : tags.list(Reply::text),
                e.get("partition_key").uuid(), e.get("partition_id").integer(), e.get("partition_sequence").number(),
                e.get("transaction_id").uuid(), Optional.empty(), e.get("due").optional(Reply::time),
                e.get("commit_time").optional(Reply::time));
    }

    private static List<Event> packed(Reply page, boolean withPositions) {
        int headSize = page.get("head_size").integer();
        ByteBuffer heads = ByteBuffer.wrap(page.get("heads").bytes()).order(ByteOrder.LITTLE_ENDIAN);
        if (headSize < HEAD_MIN || heads.limit() % headSize != 0) {
            throw new IllegalArgumentException(heads.limit() + " bytes of heads of size " + headSize);
        }
        Column data = new Column(page.get("data").bytes());
        Column texts = new Column(page.get("texts").bytes());
        Column tags = new Column(page.get("tags").bytes());
        Column positions = withPositions ? new Column(page.get("positions").bytes()) : null;
        Map<Integer, Instant> dues = page.get("dues").optional(Events::dueTimes).orElse(Map.of());
        List<Event> events = new ArrayList<>(heads.limit() / headSize);
        for (int head = 0; head < heads.limit(); head += headSize) {
            UUID id = texts.uuid();
            UUID key = texts.uuid();
            UUID transaction = texts.skipEmpty() ? id : texts.uuid();
            String stream = texts.text();
            String name = texts.text();
            byte[] metadata = data.bytes(heads.getInt(head + 24));
            byte[] payload = data.bytes(heads.getInt(head + 28));
            long committed = headSize < HEAD_MIN + Long.BYTES ? 0 : heads.getLong(head + HEAD_MIN);
            events.add(new Event(id, stream, name, heads.getLong(head + 8),
                    Instant.ofEpochMilli(heads.getLong(head + 16)),
                    payload, metadata, tags.texts(heads.getChar(head + 34)), key, heads.getChar(head + 32),
                    heads.getLong(head), transaction,
                    withPositions ? Optional.of(new Position(positions.text())) : Optional.empty(),
                    dues.isEmpty() ? Optional.empty() : Optional.ofNullable(dues.remove(events.size())),
                    committed == 0 ? Optional.empty() : Optional.of(Instant.ofEpochMilli(committed))));
        }
        if (!dues.isEmpty()) {
            throw new IllegalArgumentException("a due time belongs to no event");
        }
        return Collections.unmodifiableList(events);
    }

    /** Returns the due times of a packed page by the indexes of their events. */
    private static Map<Integer, Instant> dueTimes(Reply field) {
        ByteBuffer records = ByteBuffer.wrap(field.bytes()).order(ByteOrder.LITTLE_ENDIAN);
        Map<Integer, Instant> dues = new HashMap<>();
        for (int at = 0; at < records.limit(); at += DUE_SIZE) {
            dues.put(records.getInt(at), Instant.ofEpochMilli(records.getLong(at + Integer.BYTES)));
        }
        return dues;
    }

    /** A field of a packed page, which is consumed from its start. What it returns does not keep the page in memory. */
    private static final class Column {
        private final byte[] bytes;
        private int at;

        Column(byte[] bytes) {
            this.bytes = bytes;
        }

        byte[] bytes(int length) {
            Objects.checkFromIndexSize(at, length, bytes.length);
            at += length;
            return length == 0 ? NONE : Arrays.copyOfRange(bytes, at - length, at);
        }

        boolean skipEmpty() {
            boolean empty = bytes[at] == 0;
            at += empty ? 1 : 0;
            return empty;
        }

        String text() {
            int start = at;
            int end = start;
            while (bytes[end] != 0) {
                end++;
            }
            at = end + 1;
            return new String(bytes, start, end - start, UTF_8);
        }

        List<String> texts(int count) {
            if (count == 0) {
                return List.of();
            }
            String[] texts = new String[count];
            Arrays.setAll(texts, i -> text());
            return List.of(texts);
        }

        UUID uuid() {
            UUID uuid = UUID.fromString(new String(bytes, at, UUID_LENGTH, US_ASCII));
            at += UUID_LENGTH + 1;
            return uuid;
        }
    }
}
