package sierradb.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Runs the code in the README. Its first block is a program, and the others continue one another. */
class ReadmeTest {
    private static final String AROUND = """
            import java.time.*;
            import java.util.*;
            import sierradb.client.*;

            public class Snippets {
                public static void main(String[] args) throws Exception {
                    var dataSource = new org.h2.jdbcx.JdbcDataSource();
                    dataSource.setURL("jdbc:h2:mem:readme;DB_CLOSE_DELAY=-1");
                    try (var sql = dataSource.getConnection();
                            var db = SierraDB.connect(args[0], Options.defaults().strict(true))) {
                        sql.createStatement().execute("CREATE TABLE history (stream TEXT, event TEXT)");
                        UUID requestId = UUID.randomUUID();
                        db.append(NewEvent.of("account-1", "Moved", "100"));
                        %s
                        history.close();
                        var rows = sql.createStatement().executeQuery("SELECT event FROM history");
                        while (rows.next()) {
                            System.out.println("row: " + rows.getString(1));
                        }
                    }
                }
            }
            """;
    // A new group delivers the same event again.
    private static final String WORK_TWICE = """
            for (int delivery = 1; delivery <= 2; delivery++) {
                %s
                billing.workUntilEnd(issue);
                worker.close();
                System.out.println("delivery " + delivery + ": " + billing.state().parked() + " failed, "
                        + db.read("invoice-{7}").filter(e -> e.name().equals("InvoiceIssued")).count() + " issued");
                billing.drop();
            }
            """;

    @Test
    void theExamplesRun(@TempDir Path dir) throws IOException {
        List<String> blocks = Pattern.compile("```java\n(.*?)```", Pattern.DOTALL)
                .matcher(Files.readString(Path.of("README.md"))).results().map(m -> m.group(1)).toList();
        try (Servers server = new Servers(dir)) {
            String program = blocks.get(0).replace("localhost:9090", server.address(0));
            assertEquals(List.of("0 ItemAdded {\"sku\":\"tea\"}", "the cart is at version 0", "1 events"),
                    run(dir, program, server));
            String snippets = AROUND.formatted(blocks.stream().skip(1)
                    .map(block -> block.contains("billing.work") ? WORK_TWICE.formatted(block) : block)
                    .collect(Collectors.joining("\n")));
            List<String> output = run(dir, snippets, server);
            assertTrue(output.containsAll(List.of("row: PaymentReceived", "registered: true",
                    "row: BookingMade", "delivery 1: 0 failed, 1 issued", "delivery 2: 0 failed, 1 issued",
                    "balance: 70")), output::toString);
        }
    }

    private static List<String> run(Path dir, String source, Servers server) throws IOException {
        Path file = Files.writeString(dir.resolve("Example.java"), source);
        return Servers.run(
                List.of(Path.of(System.getProperty("java.home"), "bin", "java").toString(), "-XX:TieredStopAtLevel=1",
                        "-cp", System.getProperty("java.class.path"), file.toString(), server.address(0))).lines()
                                .toList();
    }
}
