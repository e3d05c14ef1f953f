package sierradb.axon;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.time.Instant;
import java.util.UUID;
import java.util.regex.Pattern;
import org.axonframework.eventsourcing.eventstore.EventStoreException;
import org.axonframework.eventsourcing.eventstore.TaggedEventMessage;
import org.axonframework.messaging.eventhandling.EventMessage;
import org.axonframework.messaging.eventhandling.GenericEventMessage;
import org.axonframework.messaging.eventhandling.conversion.EventConverter;
import sierradb.client.Event;
import sierradb.client.NewEvent;

/** Turns Axon's messages into events of one stream, and back. */
final class Messages {
    private static final int TAGS_MAX = 32;
    private static final Pattern CANONICAL_UUID = Pattern.compile("[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}");

    private final String stream;
    private final EventConverter converter;
    private final AxonRelease release = new AxonRelease();

    Messages(String stream, EventConverter converter) {
        this.stream = stream;
        this.converter = converter;
    }

    NewEvent encode(TaggedEventMessage<?> tagged) {
        EventMessage m = tagged.event();
        if (tagged.tags().size() > TAGS_MAX) {
            throw new EventStoreException("event " + m.type() + " has " + tagged.tags().size() + " tags, and at most "
                    + TAGS_MAX + " can be stored");
        }
        byte[] payload = m.payload() == null ? null : converter.convertPayload(m, byte[].class);
        Envelope envelope = new Envelope(m.identifier(), m.type(), m.timestamp(), m.metadata(), payload == null);
        return NewEvent.of(stream, Terms.name(m.type().name()), payload == null ? new byte[0] : payload)
                .id(id(m.identifier()))
                .time(m.timestamp().isBefore(Instant.EPOCH) ? Instant.EPOCH : m.timestamp())
                .metadata(envelope.toJson())
                .tags(tagged.tags().stream().map(Terms::tag).sorted().toArray(String[]::new));
    }

    /** Returns a message whose payload is bytes, which Axon converts to the type that a handler takes. */
    EventMessage decode(Event event) {
        Envelope e = Envelope.of(event);
        GenericEventMessage message = new GenericEventMessage(e.identifier(), e.type(),
                e.nullPayload() ? null : event.payload(), e.metadata(), e.time());
        return release.withConverter(message, converter);
    }

    EventMessage terminal() {
        return release.terminal();
    }

    private UUID id(String identifier) {
        return CANONICAL_UUID.matcher(identifier).matches() ? UUID.fromString(identifier)
                : UUID.nameUUIDFromBytes((stream + identifier).getBytes(UTF_8));
    }
}
