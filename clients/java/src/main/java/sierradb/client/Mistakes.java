package sierradb.client;

import java.lang.System.Logger.Level;
import java.time.Duration;
import java.util.HashSet;
import java.util.Set;

/** Reports what is probably a mistake of the program, but may be intended. Each client has one. */
final class Mistakes {
    private static final int CAUSES_MAX = 100;

    private final boolean strict;
    private final Set<String> logged = new HashSet<>();

    Mistakes(boolean strict) {
        this.strict = strict;
    }

    boolean isStrict(Strictness strictness) {
        return strictness == null ? strict : strictness == Strictness.STRICT;
    }

    /** Fails in a strict client, and otherwise {@link #warn warns}. */
    void report(String text) {
        report(text, null);
    }

    /** Reports with the strictness of a call. Null stands for that of the client. */
    void report(String text, Strictness strictness) {
        if (isStrict(strictness)) {
            throw SierraException.invalid("STRICT: " + text);
        }
        if (strictness == null) {
            warn(text);
        }
    }

    /** Only warns, even in a strict client, because a test may want such a short lease. */
    void checkLease(String option, Duration time) {
        if (time.compareTo(Duration.ofSeconds(1)) < 0) {
            warn(option + " is less than a second, so events may be handled twice; it is " + time.toMillis() + " ms");
        }
    }

    /** Reports milliseconds that would lie in the years 2001 to 2286 if they were seconds. */
    void checkTime(String what, long millis, Strictness strictness) {
        if (millis >= 1_000_000_000L && millis < 10_000_000_000L) {
            report(what + " lies in 1970, as if seconds were taken for milliseconds; use Instant.ofEpochSecond",
                    strictness);
        }
    }

    /** Logs a text once for each cause. The cause ends at the first semicolon, and has no data of the program. */
    void warn(String text) {
        if (isNew(text.split(";", 2)[0])) {
            SierraDB.LOG.log(Level.WARNING, text);
        }
    }

    private synchronized boolean isNew(String cause) {
        return logged.size() < CAUSES_MAX && logged.add(cause);
    }
}
