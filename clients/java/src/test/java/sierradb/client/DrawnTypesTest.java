package sierradb.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.net.URL;
import java.net.URLClassLoader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.function.Function;
import javax.tools.ToolProvider;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import sierradb.client.jackson.Codecs;

/**
 * Draws classes, and compiles them. Each value comes back equal, or is refused. The drawn classes print
 * all their fields, so the test needs neither equals nor the client's own comparison.
 */
class DrawnTypesTest {
    private static final int TYPES = 150;
    private static final String SOURCE = """
            import com.fasterxml.jackson.annotation.*;
            import java.math.*;
            import java.time.*;
            import java.util.*;

            public class Drawn {
                public enum Room { SINGLE, DOUBLE; public String toString() { return "a room " + ordinal(); } }
                public record Masked(String text) { @JsonValue String mask() { return "***"; }
                    @JsonCreator static Masked of(String text) { return new Masked(text); } }
                static String show(Object v) {
                    return v instanceof byte[] b ? Arrays.toString(b)
                            : v instanceof Optional<?> o ? o.map(Drawn::show).toString()
                            : v instanceof Collection<?> c ? c.stream().map(Drawn::show).toList().toString()
                            : v instanceof Map<?, ?> m ? m.keySet() + show(m.values())
                            : v instanceof Number ? v.getClass() + " " + v : String.valueOf(v);
                }
                %s
                public static Object[] values() { return new Object[] {%s}; }
            }
            """;
    private static final List<Drawn> LEAVES = List.of(
            new Drawn("long", "4611686018427387905L", true), new Drawn("boolean", "true", true),
            new Drawn("String", "\"secret\"", true), new Drawn("double", "0.1", true),
            new Drawn("BigDecimal", "new BigDecimal(\"12.30\")", true), new Drawn("Room", "Room.DOUBLE", true),
            new Drawn("byte[]", "new byte[] {1, -2}", true), new Drawn("UUID", "new UUID(1, 2)", true),
            new Drawn("Duration", "Duration.ofMinutes(90)", true), new Drawn("LocalDate", "LocalDate.EPOCH", true),
            new Drawn("OffsetDateTime", "OffsetDateTime.parse(\"2026-03-31T23:30-04:00\")", true),
            new Drawn("ZonedDateTime", "Instant.EPOCH.atZone(ZoneId.of(\"Europe/Berlin\"))", true),
            new Drawn("Object", "5L", false), new Drawn("Masked", "new Masked(\"secret\")", false));

    private final Random random = new Random(1);
    private final StringBuilder classes = new StringBuilder();
    private int count;

    /** A type and a value as source code. A sound value has nothing that JSON would lose. */
    private record Drawn(String type, String value, boolean isSound) {
        String boxed() {
            return switch (type) {
                case "long" -> "Long";
                case "boolean" -> "Boolean";
                case "double" -> "Double";
                default -> type;
            };
        }
    }

    @Test
    void eachValueComesBackOrGetsAnObjection(@TempDir Path dir) throws Exception {
        List<Drawn> drawn = new ArrayList<>();
        while (drawn.size() < TYPES) {
            drawn.add(drawClass(2));
        }
        String source = SOURCE.formatted(classes, String.join(",\n", drawn.stream().map(Drawn::value).toList()));
        Path file = Files.writeString(dir.resolve("Drawn.java"), source);
        assertEquals(0, ToolProvider.getSystemJavaCompiler().run(null, null, null, "-proc:none", file.toString()));
        try (URLClassLoader loader = new URLClassLoader(new URL[] {dir.toUri().toURL()}, getClass().getClassLoader())) {
            Object[] values = (Object[]) loader.loadClass("Drawn").getMethod("values").invoke(null);
            int objections = 0;
            for (int i = 0; i < TYPES; i++) {
                String objection = objectionTo(values[i], Codecs::codecOf);
                assertTrue(objection.isEmpty() || !drawn.get(i).isSound(), values[i] + ": " + objection);
                objections += objection.isEmpty() ? 0 : 1;
                objectionTo(values[i], CopiedCodecs::codecOf);
            }
            assertTrue(objections > TYPES / 5 && objections < TYPES * 4 / 5, objections + " objections");
        }
    }

    /** Fails if the value is stored without an objection, and does not come back. */
    @SuppressWarnings("unchecked")
    private static String objectionTo(Object value, Function<Class<Object>, Codec<Object>> codecs) {
        Class<Object> kind = (Class<Object>) value.getClass();
        EventType<Object> type = EventType.of("Drawn", codecs.apply(kind));
        Event e;
        try {
            e = Event.given(type.of("s", value)).get(0);
        } catch (IllegalArgumentException refused) {
            assertFalse(refused.getMessage().contains("secret"), refused.getMessage());
            return refused.getMessage();
        }
        assertEquals(value.toString(), type.read(e).toString(), e.text());
        try {
            assertEquals(value.toString(), EventType.of("Drawn", Codecs.codecOf(kind)).read(e).toString(), e.text());
        } catch (UnreadableException refused) {
            assertTrue(e.text().contains("a room"), e.text()); // the copied class has stored the label of an enum
        }
        return "";
    }

    private Drawn draw(int depth) {
        if (depth == 0 || random.nextBoolean()) {
            return LEAVES.get(random.nextInt(LEAVES.size()));
        }
        Drawn part = random.nextBoolean() ? drawClass(depth - 1) : draw(depth - 1);
        String[] form = List.of(new String[] {"List<%s>", "List.<%s>of(%s)"},
                new String[] {"Set<%s>", "Set.<%s>of(%s)"},
                new String[] {"Map<String, %s>", "Map.<String, %s>of(\"secret\", %s)"},
                new String[] {"Optional<%s>", "Optional.<%s>of(%s)"}, new String[] {"%s", "(%s) %s"})
                .get(random.nextInt(5));
        return new Drawn(form[0].formatted(part.boxed()), form[1].formatted(part.boxed(), part.value()),
                part.isSound());
    }

    private Drawn drawClass(int depth) {
        String name = "T" + count++;
        Drawn a = draw(depth);
        Drawn b = draw(depth);
        String mark = List.of("", "", "", "", "@JsonProperty(\"other\")", "@JsonIgnore").get(random.nextInt(6));
        int form = random.nextInt(8);
        String source = switch (form) {
            case 0, 1 -> "public record N(A a, MARK B b) { SHOW }";
            case 2 -> "public static class N { public A a; MARK public B b; N() {} INIT SHOW EQUALS }";
            case 3 -> """
                    public static class N { private A a; private B b; N() {} INIT SHOW EQUALS
                        public A getA() { return a; } public void setA(A v) { a = v; }
                        MARK public B getB() { return b; } public void setB(B v) { b = v; } }""";
            case 4 -> """
                    public static class NBase { public A a; }
                    public static class N extends NBase { MARK public B b; N() {} INIT SHOW EQUALS }""";
            case 5 -> "public static class N { public A a; private B b; N() {} INIT SHOW EQUALS }";
            case 6 -> """
                    public static class N { public A a; MARK public B b; N() {} INIT EQUALS
                        private final UUID id = UUID.randomUUID(); public UUID getId() { return id; }
                        public String toString() { return id + show(a) + show(b); } }""";
            default -> """
                    public static class NBase { public A a; public String toString() { return show(a); } }
                    public static class N extends NBase { MARK public B b; N() {} INIT SHOW EQUALS }""";
        };
        String equals = random.nextBoolean() ? "" : """
                public boolean equals(Object o) { return o instanceof N n && show(a).equals(show(n.a)); }
                public int hashCode() { return 1; }""";
        classes.append(source.replace("EQUALS", equals)
                .replace("INIT", "@JsonCreator(mode = JsonCreator.Mode.DISABLED) N(A x, B y) { a = x; b = y; }")
                .replace("SHOW", "public String toString() { return \"N\" + List.of(show(a), show(b)); }")
                .replace("MARK", mark).replaceAll("\\bN(?=Base|\\b)", name).replaceAll("\\bA\\b", a.type())
                .replaceAll("\\bB\\b", b.type())).append('\n');
        return new Drawn(form == 7 ? name + "Base" : name, "new %s(%s, %s)".formatted(name, a.value(), b.value()),
                a.isSound() && b.isSound() && form < 5 && !mark.equals("@JsonIgnore"));
    }
}
