package sierradb.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.function.BooleanSupplier;
import java.util.stream.Stream;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.TestFactory;
import org.junit.jupiter.api.io.TempDir;

/** The cases that all clients share. clients/cases/README.md explains them. */
class CasesTest {
    @TestFactory
    Stream<DynamicTest> operations(@TempDir Path dir) throws IOException {
        return Fields.cases("cases.json", "name", c -> {
            List<String> flags = List.of("--set", "bucket.count=" + c.number("buckets", 1));
            if (c.flag("archive")) {
                flags = Query.concat(flags, "--set", "backup.to=" + Files.createTempDirectory(dir, "archive"));
            }
            if (c.has("rights")) {
                Path users = Files.createTempFile(dir, "users", "");
                Files.writeString(users, "default " + c.text("rights") + "\n");
                flags = Query.concat(flags, "--users", users.toString());
            }
            try (Servers servers = new Servers(dir, (int) c.number("nodes", 1), flags, List.of());
                    Steps steps = new Steps(servers, c.flag("correlation_tag"))) {
                steps.run(c.list("steps", Fields::new));
            }
        });
    }

    @TestFactory
    Stream<DynamicTest> addresses() throws IOException {
        return Fields.cases("addresses.json", "input", c -> {
            if (c.has("error")) {
                String error = assertThrows(IllegalArgumentException.class, () -> SierraDB.connect(c.text("input")))
                        .getMessage();
                assertTrue(error.contains(c.text("error")) && !error.contains("secret"), error);
                return;
            }
            assertEquals(c.flag("spread"), Spread.isIn(c.text("input")));
            List<Address> parsed = Address.parseAll(c.text("input"));
            assertEquals(c.texts("addresses"), parsed.stream().map(Address::toString).toList());
            for (Address a : parsed) {
                assertEquals(List.of(c.text("user"), c.text("password"), c.flag("tls")),
                        List.of(a.user(), a.password(), a.tls()));
            }
        });
    }

    @TestFactory
    Stream<DynamicTest> positions() throws IOException {
        return Fields.cases("positions.json", "name", c -> {
            String reader = c.text("reader");
            String wanted = c.text("wanted");
            BooleanSupplier reached = () -> Position.parse(reader).reached(Position.parse(wanted));
            if (c.has("fails")) {
                assertEquals(c.text("fails"), assertThrows(SierraException.class, reached::getAsBoolean).code());
            } else {
                assertEquals(c.flag("gives"), reached.getAsBoolean());
            }
        });
    }
}
