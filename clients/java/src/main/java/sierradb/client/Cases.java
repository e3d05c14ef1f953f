package sierradb.client;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * What a reader does with each event type. A reader fails on what it does not understand, and skips only what it was
 * told to ignore, or what has no content.
 *
 * @param <H> the type of the handlers
 * @param byName has an empty value for a type that is ignored
 */
record Cases<H>(Map<String, Optional<H>> byName) {
    Cases() {
        this(Map.of());
    }

    Cases<H> on(EventType<?> type, H handler) {
        return with(type, Optional.of(handler));
    }

    Cases<H> ignore(EventType<?>... types) {
        Cases<H> cases = this;
        for (EventType<?> type : types) {
            cases = cases.with(type, Optional.empty());
        }
        return cases;
    }

    private Cases<H> with(EventType<?> type, Optional<H> handler) {
        Map<String, Optional<H>> all = new HashMap<>(byName);
        if (all.put(type.name(), handler) != null) {
            throw new IllegalArgumentException("a reader has two cases for " + type.name() + ": remove one");
        }
        return new Cases<>(all);
    }

    /** Returns the names that have handlers. They are sorted, so that the order of the cases changes no filter. */
    List<String> names() {
        return byName.keySet().stream().filter(name -> byName.get(name).isPresent()).sorted().toList();
    }

    List<String> ignored() {
        return byName.keySet().stream().filter(name -> byName.get(name).isEmpty()).sorted().toList();
    }

    /** Returns nothing for an event that is skipped. */
    Optional<H> handlerOf(Event e) {
        Optional<H> found = byName.get(e.name());
        if (found != null) {
            return found;
        }
        if (e.isErased() || e.name().equals(Event.FORGOTTEN)) {
            return Optional.empty();
        }
        throw new UnreadableException(e, "has no case: add a handler for its type, or ignore it", null);
    }
}
