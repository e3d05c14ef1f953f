package sierradb.axon;

import java.lang.reflect.Method;
import java.util.List;
import org.axonframework.conversion.Converter;
import org.axonframework.eventsourcing.eventstore.EventStoreException;
import org.axonframework.messaging.eventhandling.EventMessage;
import org.axonframework.messaging.eventhandling.GenericEventMessage;

/** The parts of Axon that not all of its releases have, or not in the same place. They are found at run time. */
final class AxonRelease {
    private static final List<String> TERMINAL_CLASSES =
            List.of("org.axonframework.messaging.eventhandling.TerminalEventMessage",
                    "org.axonframework.eventsourcing.eventstore.TerminalEventMessage");

    private final EventMessage terminal = findTerminal();
    private final Method withConverter = findWithConverter();

    /** Returns the message of the entry that ends a sourcing. */
    EventMessage terminal() {
        return terminal;
    }

    /** From Axon 5.1 on, a message carries the converter for its payload. */
    EventMessage withConverter(GenericEventMessage message, Converter converter) {
        try {
            return withConverter == null ? message : (EventMessage) withConverter.invoke(message, converter);
        } catch (ReflectiveOperationException e) {
            throw new EventStoreException("message " + message.identifier() + " did not take the converter", e);
        }
    }

    private static EventMessage findTerminal() {
        for (String name : TERMINAL_CLASSES) {
            try {
                return (EventMessage) Class.forName(name).getField("INSTANCE").get(null);
            } catch (ReflectiveOperationException elsewhere) {
                continue;
            }
        }
        throw new EventStoreException("this release of Axon has none of " + TERMINAL_CLASSES
                + ": use a release that the README of sierradb-axon names");
    }

    private static Method findWithConverter() {
        try {
            return GenericEventMessage.class.getMethod("withConverter", Converter.class);
        } catch (NoSuchMethodException e) {
            return null;
        }
    }
}
