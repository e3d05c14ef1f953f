package courses;

import java.sql.SQLException;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.springframework.dao.DataAccessResourceFailureException;
import org.springframework.dao.TransientDataAccessException;
import org.springframework.http.MediaType;
import org.springframework.http.ResponseEntity;
import org.springframework.web.ErrorResponse;
import org.springframework.web.bind.annotation.ExceptionHandler;
import org.springframework.web.bind.annotation.RestControllerAdvice;
import sierradb.client.SierraException;

/** The status of each error. */
@RestControllerAdvice
final class Errors {
    private static final Logger LOG = LoggerFactory.getLogger(Errors.class);
    // A later try of the same request may succeed, perhaps at an instance of a newer release. The last three may need
    // an operator first.
    private static final Set<String> PASSING = Set.of("BEHIND", "BUSY", "CONNECTION", "LOADING", "MATCHED", "NOTLEADER",
            "TIMEOUT", "UNAVAILABLE", "UNKNOWN", "UNREADABLE", "WRONGVER", "DBOPFAILED", "DISKFULL", "READONLY");

    @ExceptionHandler
    ResponseEntity<Map<String, String>> answer(Exception error) {
        if (error instanceof ErrorResponse known) {
            String text = Objects.requireNonNullElse(known.getBody().getDetail(), "the request is refused");
            return reply(known.getStatusCode().value(), text);
        }
        if (error instanceof Refusal refusal) {
            return reply(statusOf(refusal.reason()), refusal.getMessage());
        }
        String code = error instanceof SierraException e ? e.code() : "";
        if (code.equals(SierraException.IDCONFLICT)) {
            return reply(422, "the Idempotency-Key was used for another request");
        }
        if (PASSING.contains(code) || error instanceof SQLException || error instanceof TransientDataAccessException
                || error instanceof DataAccessResourceFailureException) {
            LOG.warn("a request has failed: {}", error.toString());
            return reply(503, "the service is unavailable: repeat the request");
        }
        LOG.error("a request has failed", error);
        return reply(500, "the service has failed");
    }

    private static int statusOf(Refusal.Reason reason) {
        return switch (reason) {
            case NOT_FOUND -> 404;
            case CONFLICT -> 409;
            case UNKNOWN_CUSTOMER -> 422;
        };
    }

    private static ResponseEntity<Map<String, String>> reply(int status, String text) {
        return ResponseEntity.status(status).contentType(MediaType.APPLICATION_JSON).body(Map.of("error", text));
    }
}
