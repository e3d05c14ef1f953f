package sierradb.client;

import java.lang.System.Logger.Level;
import java.time.Duration;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/** Refuses what is probably a mistake of the program, and logs hints. Each client has one. */
final class Mistakes {
    private static final int CAUSES_MAX = 100;
    private static final int REQUESTS_MAX = 1000;
    private static final int STREAMS_MAX = 1000;
    // What the languages of the clients print for a missing value: as a key in braces, or as the last part of a text.
    private static final Pattern MISSING =
            Pattern.compile("\\{(undefined|null|None|<nil>)}|[-:=](undefined|null|None|<nil>)\\z");

    private final Set<String> logged = new HashSet<>();
    private final Map<UUID, String> requests = new HashMap<>(); // the stream or key, by the id of the first event
    private final Map<String, Object> modelHandlers = new HashMap<>(); // their codes, by the model's name
    private final Map<List<Object>, Integer> evolvers = new HashMap<>(); // their codes, by stream and revision

    static SierraException refusal(String text) {
        return SierraException.invalid("STRICT: " + text);
    }

    /** Refuses a call that has no way to be lenient, because its remedy says all that the program may mean. */
    static void refuse(String text) {
        throw refusal(text);
    }

    /** Refuses a call unless it is lenient. */
    static void refuse(String text, Strictness strictness) {
        if (strictness != Strictness.LENIENT) {
            throw refusal(text);
        }
    }

    /** Refuses a handler if the client has run one with other code under the name of a read model. */
    synchronized void checkModelName(String name, Object code, Strictness strictness) {
        if (!modelHandlers.computeIfAbsent(name, first -> code).equals(code)) {
            refuse("two handlers run as the read model " + name + "; in one database, each gets only a part of the "
                    + "events, so give each its own name. If that is meant, call lenient()", strictness);
        }
    }

    /** Refuses an aggregate if the client has loaded a stream with the same revision, but with other code. */
    synchronized void checkRevision(StreamId stream, String revision, int evolver) {
        if (evolvers.size() == STREAMS_MAX) {
            evolvers.clear();
        }
        if (evolvers.computeIfAbsent(List.of(stream, revision), first -> evolver) != evolver) {
            refuse("two aggregates of one stream have the revision \"" + revision + "\", so each would take the "
                    + "other's snapshots for its own state; give each a revision with its own name, such as balance-1 "
                    + "and count-1. If they are the same aggregate, define it in one place");
        }
    }

    /** Warns of a text that was built from a missing value. It refuses none, because a user may have typed the word. */
    void checkMissing(String text, Strictness strictness) {
        // This runs for each event, and the pattern costs much more than the search for its words.
        boolean hasWord = text.contains("null") || text.contains("None") || text.contains("undefined")
                || text.contains("<nil>");
        if (strictness != Strictness.LENIENT && hasWord && MISSING.matcher(text).find()) {
            warn("a stream id, a key or a tag seems to be built from a missing value; check \"" + text + "\"");
        }
    }

    /**
     * Refuses an event of a decision that neither matches its query nor is of a stream with an expected version. Two
     * writers could decide on the same state, and both append such an event.
     */
    static void checkGuarded(List<NewEvent> events, Predicate<NewEvent> matches, Strictness strictness) {
        Set<String> guarded = events.stream().filter(e -> e.expected().isExact()).map(NewEvent::stream)
                .collect(Collectors.toSet());
        events.stream().filter(e -> !guarded.contains(e.stream()) && !matches.test(e)).findFirst().ifPresent(e ->
                refuse("a decision has an event that its condition does not guard; give \"" + e.name() + "\" of the "
                        + "stream \"" + e.stream() + "\" an expected version or, in decide, the names and tags of the "
                        + "query. If no rule depends on that event, make the call lenient", strictness));
    }

    static void checkLease(String option, Duration time, Strictness strictness) {
        if (time.compareTo(Duration.ofSeconds(1)) < 0) {
            refuse(option + " is less than a second, so events may be handled twice; it is " + time.toMillis()
                    + " ms. If that is meant, use group.lenient()", strictness);
        }
    }

    /** Refuses milliseconds that would lie in the years 2001 to 2286 if they were seconds. */
    static void checkTime(String what, long millis, Strictness strictness) {
        if (millis >= 1_000_000_000L && millis < 10_000_000_000L) {
            refuse(what + " lies in 1970, as if seconds were taken for milliseconds; use Instant.ofEpochSecond",
                    strictness);
        }
    }

    /** Logs a text once for each cause. The cause ends at the first semicolon, and has no data of the program. */
    void warn(String text) {
        if (isNew(text.split(";", 2)[0])) {
            SierraDB.LOG.log(Level.WARNING, text);
        }
    }

    /** Refuses a transaction of a request if the client has stored it for another stream or key. */
    synchronized void checkRequest(UUID id, String target, Strictness strictness) {
        String first = requests.getOrDefault(id, target);
        if (!first.equals(target)) {
            refuse("one request id is used for two streams or keys, so a transaction can be lost or stored twice; "
                    + "give \"" + first + "\" and \"" + target + "\" a step each", strictness);
        }
    }

    /** Takes a transaction of a request that is stored. */
    synchronized void noteRequest(UUID id, String target) {
        if (requests.size() == REQUESTS_MAX) {
            requests.clear();
        }
        requests.putIfAbsent(id, target);
    }

    private synchronized boolean isNew(String cause) {
        return logged.size() < CAUSES_MAX && logged.add(cause);
    }
}
