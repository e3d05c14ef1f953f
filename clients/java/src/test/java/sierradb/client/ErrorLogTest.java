package sierradb.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.sql.SQLException;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** What logs and reasons show of an error. */
class ErrorLogTest {
    @Test
    void aReasonHasTheInnermostFrameOfTheProgram() {
        assertEquals("SQLException at Rows.java:1", reasonWith("org.postgresql.Driver", "java.util.List",
                "com.acme.db.Rows", "org.springframework.Template", "com.acme.mail.Mail", "sierradb.client.Worker"));
        assertEquals("SQLException at Mail.java:1", reasonWith("org.h2.Driver", "Mail", "java.lang.Thread"));
        assertEquals("SQLException at Rules.java:1",
                reasonWith("com.acme.Rules", "sierradb.client.Decisions", "com.acme.Routes", "org.apache.Tomcat"));
        assertEquals("SQLException at unknown", reasonWith());
    }

    @Test
    void aLogHasTypesCodesAndFramesButNoTexts() {
        SQLException inner = new SQLException("secret", "23505");
        Exception error = new IllegalStateException(new ParkException("no such customer", inner));
        error.addSuppressed(new IOException("secret"));
        inner.initCause(new IOException("secret", error));
        try (Warnings warnings = new Warnings()) {
            ErrorLog.WITHOUT_TEXTS.log(System.Logger.Level.WARNING, "a job has failed", error);
            String log = warnings.printed();
            assertFalse(log.contains("secret"), log);
            Stream.of("IllegalStateException at ", "no such customer", "(SQLSTATE 23505)", "Options.logErrorTexts",
                    "\tat sierradb.client.ErrorLogTest").forEach(part -> assertTrue(log.contains(part), part));
        }
    }

    @Test
    void theOptionShowsTheErrorOfACodec() {
        Exception error = new UnreadableException(Event.given(NewEvent.of("s", "Paid")).get(0), "does not fit",
                new IOException("secret"));
        assertFalse(Warnings.traceOf(ErrorLog.WITHOUT_TEXTS.redact(error)).contains("secret"));
        assertTrue(Warnings.traceOf(new ErrorLog(true).redact(error)).contains("secret"));
    }

    private static String reasonWith(String... classes) {
        Exception error = new SQLException("secret");
        error.setStackTrace(Stream.of(classes)
                .map(name -> new StackTraceElement(name, "run", name.replaceAll(".*\\.", "") + ".java", 1))
                .toArray(StackTraceElement[]::new));
        return ErrorLog.reasonOf(error);
    }
}
