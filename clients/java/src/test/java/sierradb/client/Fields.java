package sierradb.client;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;

import com.google.gson.JsonElement;
import com.google.gson.JsonNull;
import com.google.gson.JsonObject;
import com.google.gson.JsonParser;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.HexFormat;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.function.Function;
import java.util.stream.Stream;
import org.junit.jupiter.api.DynamicTest;
import org.opentest4j.TestAbortedException;

/**
 * An object in the shared cases. It notes which fields were read, so that a runner can reject those it doesn't know.
 */
final class Fields {
    private final JsonObject json;
    private final Set<String> unread;

    Fields(JsonElement json) {
        this.json = json.getAsJsonObject();
        unread = new HashSet<>(this.json.keySet());
    }

    /** Returns a test for each case in a file of clients/cases. */
    static Stream<DynamicTest> cases(String file, String nameField, Handler<Fields> runner) throws IOException {
        return testsOf(read(file), nameField, runner);
    }

    /** Does the same for one section of a file. */
    static Stream<DynamicTest> cases(String file, String section, String nameField, Handler<Fields> runner)
            throws IOException {
        return testsOf(read(file).getAsJsonObject().get(section), nameField, runner);
    }

    private static JsonElement read(String file) throws IOException {
        return JsonParser.parseString(Files.readString(Path.of("..", "cases", file)));
    }

    private static Stream<DynamicTest> testsOf(JsonElement cases, String nameField, Handler<Fields> runner) {
        return cases.getAsJsonArray().asList().stream()
                .map(Fields::new).map(c -> DynamicTest.dynamicTest("case " + c.text(nameField), () -> {
                    try {
                        runner.handle(c);
                        c.checkAllRead();
                    } catch (TestAbortedException skipped) {
                        throw skipped;
                    } catch (Exception | AssertionError e) {
                        throw new AssertionError(c.text(nameField) + ": " + e, e);
                    }
                }));
    }

    static byte[] bytes(JsonElement value) {
        if (value.isJsonPrimitive()) {
            return value.getAsString().getBytes(UTF_8);
        }
        Fields f = new Fields(value);
        return f.has("hex") ? HexFormat.of().parseHex(f.text("hex"))
                : f.text("repeat").repeat((int) f.number("times")).getBytes(UTF_8);
    }

    boolean has(String name) {
        return json.has(name);
    }

    JsonElement get(String name) {
        unread.remove(name);
        return json.has(name) ? json.get(name) : JsonNull.INSTANCE;
    }

    String text(String name) {
        return has(name) ? new String(bytes(get(name)), UTF_8) : "";
    }

    long number(String name) {
        return get(name).getAsLong();
    }

    long number(String name, long otherwise) {
        return has(name) ? number(name) : otherwise;
    }

    boolean flag(String name) {
        return has(name) && get(name).getAsBoolean();
    }

    UUID uuid(String name) {
        return has(name) ? UUID.fromString(text(name)) : null;
    }

    <T> List<T> list(String name, Function<JsonElement, T> decoder) {
        return has(name) ? get(name).getAsJsonArray().asList().stream().map(decoder).toList() : List.of();
    }

    List<String> texts(String name) {
        return list(name, element -> new String(bytes(element), UTF_8));
    }

    List<Long> numbers(String name) {
        return list(name, JsonElement::getAsLong);
    }

    void checkAllRead() {
        assertEquals(Set.of(), unread, "unknown fields");
    }

    @Override
    public String toString() {
        return json.toString();
    }
}
