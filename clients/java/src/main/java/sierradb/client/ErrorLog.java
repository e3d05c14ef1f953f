package sierradb.client;

import java.lang.System.Logger.Level;
import java.sql.SQLException;
import java.util.List;
import java.util.Objects;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Puts errors into words for logs, spans and reasons. The text of an error from a handler, a codec or their SQL may
 * quote data, which no erasure would reach there. So only the client's own errors keep their texts.
 *
 * @param showsTexts the option {@link Options#logErrorTexts}
 */
record ErrorLog(boolean showsTexts) {
    /** For the texts that are stored or thrown, to which the option does not apply. */
    static final ErrorLog WITHOUT_TEXTS = new ErrorLog(false);

    private static final int CAUSES_MAX = 20;
    private static final Pattern SQL_STATE = Pattern.compile("[0-9A-Z]{5}");
    private static final String CLIENT = "sierradb.client.";
    private static final Pattern JDK = Pattern.compile("(javax?|jdk|sun)\\..*");
    private static final Pattern ORGANIZATION = Pattern.compile("^([^.]+\\.){0,2}");

    void log(Level level, String text, Throwable error) {
        boolean hides = !chainOf(error).allMatch(this::showsTextOf);
        String hint = hides ? " (to log the texts of errors, which may have data, set Options.logErrorTexts)" : "";
        SierraDB.LOG.log(level, text + ": " + describe(error) + hint, redact(error));
    }

    /** Returns one line with an error and its causes. */
    String describe(Throwable error) {
        return chainOf(error).map(this::lineOf).collect(Collectors.joining(", caused by "));
    }

    /** Returns what a logger or a tracer may print in place of an error. */
    Throwable redact(Throwable error) {
        boolean isPrintable = chainOf(error).allMatch(e -> causeOf(e) == e.getCause()
                && (showsTexts || isOwn(e) && e.getSuppressed().length == 0));
        if (isPrintable || error instanceof LaterException) {
            return error;
        }
        List<Throwable> chain = chainOf(error).toList();
        Throwable copy = null;
        for (int i = chain.size() - 1; i >= 0; i--) {
            copy = new RedactedException(chain.get(i), lineOf(chain.get(i)), copy);
        }
        return copy;
    }

    /** Returns the reason that a group stores for a failed try. The log has the same words. */
    static String reasonOf(Throwable error) {
        String name = error.getClass().getName();
        String type = name.substring(Math.max(name.lastIndexOf('.'), name.lastIndexOf('$')) + 1);
        return isOwn(error) ? type + ": " + error.getMessage() : type + " at " + placeOf(error);
    }

    private String lineOf(Throwable e) {
        String state = e instanceof SQLException sql && SQL_STATE.matcher("" + sql.getSQLState()).matches()
                ? " (SQLSTATE " + sql.getSQLState() + ")" : "";
        return reasonOf(e) + state + (showsTexts && !isOwn(e) && e.getMessage() != null ? ": " + e.getMessage() : "");
    }

    private boolean showsTextOf(Throwable e) {
        return showsTexts || isOwn(e);
    }

    /** A handler has put the text of a ParkException there on purpose. */
    private static boolean isOwn(Throwable e) {
        return e instanceof SierraException || e instanceof Codec.MisfitException || e instanceof RunnerSqlException
                || e instanceof ParkException || e instanceof LaterException;
    }

    private static Stream<Throwable> chainOf(Throwable error) {
        return Stream.iterate(error, Objects::nonNull, ErrorLog::causeOf).limit(CAUSES_MAX);
    }

    static Throwable causeOf(Throwable e) {
        if (e instanceof UnreadableException unreadable) {
            return unreadable.codecError().orElse(null);
        }
        return e instanceof Codec.MisfitException misfit ? misfit.codecError().orElse(null) : e.getCause();
    }

    /**
     * Returns the innermost frame of the program. The function that the client has called is the program's, and the
     * program's classes share the first two parts of its package name.
     */
    private static String placeOf(Throwable error) {
        List<StackTraceElement> all = List.of(error.getStackTrace());
        List<StackTraceElement> others = all.stream().filter(frame -> !JDK.matcher(frame.getClassName()).matches())
                .dropWhile(frame -> frame.getClassName().startsWith(CLIENT))
                .takeWhile(frame -> !frame.getClassName().startsWith(CLIENT)).toList();
        String program = others.isEmpty() ? "" : organizationOf(others.get(others.size() - 1));
        return Stream.concat(others.stream().filter(frame -> organizationOf(frame).equals(program)), all.stream())
                .filter(frame -> frame.getFileName() != null).findFirst()
                .map(frame -> frame.getFileName().replaceAll("\\s", "_") + ":" + frame.getLineNumber())
                .orElse("unknown");
    }

    private static String organizationOf(StackTraceElement frame) {
        return ORGANIZATION.matcher(frame.getClassName()).results().findFirst().orElseThrow().group();
    }
}
