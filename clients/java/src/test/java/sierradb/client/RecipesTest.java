package sierradb.client;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestFactory;
import org.junit.jupiter.api.extension.ExtendWith;
import sierradb.client.testing.SierraDBExtension;
import sierradb.examples.Recipes;

/** The recipes, and the helpers that they use. */
@ExtendWith(SierraDBExtension.class)
class RecipesTest {
    @Test
    void printWhatThoseOfAllClientsPrint(SierraDB db) throws IOException, GeneralSecurityException {
        ByteArrayOutputStream printed = new ByteArrayOutputStream();
        try (Warnings warnings = new Warnings()) {
            Recipes.run(db, new PrintStream(printed, true, UTF_8));
            assertEquals(List.of(), warnings.texts());
        }
        assertEquals(Files.readString(Path.of("..", "cases", "recipes.txt")), printed.toString(UTF_8));
    }

    @TestFactory
    Stream<DynamicTest> ids() throws IOException {
        return Fields.cases("ids.json", "gives", c -> {
            assertEquals(c.uuid("gives"), NewEvent.of("s", "E").idFrom(c.uuid("cause"), c.text("purpose")).id());
            if (c.has("once")) {
                Fields once = new Fields(c.get("once"));
                Cause cause = new Cause(c.uuid("cause"), new byte[0], "", once.text("group"), once.text("key"));
                assertEquals(c.uuid("gives"), cause.idOf(once.text("step"), (int) once.number("n")));
                once.checkAllRead();
            }
        });
    }
}
