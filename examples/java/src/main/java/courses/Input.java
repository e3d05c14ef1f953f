package courses;

import static java.nio.charset.StandardCharsets.UTF_8;

import jakarta.servlet.http.HttpServletRequest;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.CharacterCodingException;
import java.util.Objects;
import java.util.UUID;
import org.springframework.http.HttpStatus;
import org.springframework.web.server.ResponseStatusException;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** The checks of a request. An event that the SQL database refuses would stop the read model. */
record Input(HttpServletRequest request, byte[] body) {
    private static final int BODY_MAX = 16 << 10;
    private static final int TEXT_MAX = 200;

    static Input of(HttpServletRequest request) throws IOException {
        byte[] body = request.getInputStream().readNBytes(BODY_MAX + 1);
        if (body.length > BODY_MAX) {
            String text = "the body has more than " + BODY_MAX + " bytes";
            throw new ResponseStatusException(HttpStatus.CONTENT_TOO_LARGE, text);
        }
        return new Input(request, body);
    }

    static UUID idInPath(String text) {
        return parseId(text, HttpStatus.NOT_FOUND, "the id");
    }

    UUID key() {
        String header = Objects.requireNonNullElse(request.getHeader("Idempotency-Key"), "");
        return parseId(header.replaceFirst("^\"(.*)\"$", "$1"), HttpStatus.BAD_REQUEST, "Idempotency-Key");
    }

    UUID id(String name) {
        return parseId(text(name), HttpStatus.BAD_REQUEST, name);
    }

    String text(String name) {
        JsonNode value = field(name);
        String text = value.isString() ? value.stringValue() : "";
        boolean isStorable = text.indexOf(0) < 0 && UTF_8.newEncoder().canEncode(text); // PostgreSQL refuses NUL
        if (text.isEmpty() || text.codePointCount(0, text.length()) > TEXT_MAX || !isStorable) {
            throw invalid(name + " must be a text of 1 to " + TEXT_MAX + " characters");
        }
        return text;
    }

    String email(String name) {
        if (!text(name).contains("@")) {
            throw invalid(name + " must be an e-mail address");
        }
        return text(name);
    }

    int number(String name, int least, int most) {
        JsonNode value = field(name);
        if (!value.isInt() || value.intValue() < least || value.intValue() > most) {
            throw invalid(name + " must be a whole number from " + least + " to " + most);
        }
        return value.intValue();
    }

    private JsonNode field(String name) {
        try {
            return JsonMapper.shared().readTree(UTF_8.newDecoder().decode(ByteBuffer.wrap(body)).toString()).path(name);
        } catch (CharacterCodingException | JacksonException e) {
            throw invalid("the body must be JSON in UTF-8");
        }
    }

    /** UUID.fromString alone would also take 1-2-3-4-5. */
    private static UUID parseId(String text, HttpStatus otherwise, String name) {
        if (!text.matches("\\p{XDigit}{8}(-\\p{XDigit}{4}){3}-\\p{XDigit}{12}")) {
            throw new ResponseStatusException(otherwise, name + " must be a UUID");
        }
        return UUID.fromString(text);
    }

    private static ResponseStatusException invalid(String text) {
        return new ResponseStatusException(HttpStatus.BAD_REQUEST, text);
    }
}
