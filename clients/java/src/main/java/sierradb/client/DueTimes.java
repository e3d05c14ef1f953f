package sierradb.client;

import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.regex.Pattern;

/** The rules for the due times of events. */
final class DueTimes {
    /** An earlier time is a duration, or counts seconds. */
    static final Instant MIN = Instant.ofEpochMilli(100_000_000_000L);

    private static final Instant MAX = Instant.ofEpochMilli((1L << 48) - 1);
    private static final Pattern NUMBER = Pattern.compile("[+0-9]+");

    private DueTimes() {
    }

    /** Returns a due time as it is stored. It rounds up to whole milliseconds, so that no job comes early. */
    static Instant checked(Instant due) {
        if (due.isBefore(MIN) || due.isAfter(MAX)) {
            throw SierraException.invalid("a due time must lie between " + MIN + " and " + MAX + ", got " + due
                    + ": check its unit, and pass a time such as Instant.now().plus(delay)");
        }
        return due.plusNanos(999_999).truncatedTo(ChronoUnit.MILLIS);
    }

    /** Returns whether a node would read the stream and the name of an event as the due time of the event before. */
    static boolean looksLikeOption(NewEvent e) {
        return e.stream().equalsIgnoreCase("DUE") && NUMBER.matcher(e.name()).matches();
    }
}
