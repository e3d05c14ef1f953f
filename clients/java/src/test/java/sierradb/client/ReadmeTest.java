package sierradb.client;

import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Runs the code in the README. Its first block is a program, and those that name no file continue it. */
class ReadmeTest {
    private static final String AROUND = """
            var dataSource = new org.h2.jdbcx.JdbcDataSource();
            dataSource.setURL("jdbc:h2:mem:readme;DB_CLOSE_DELAY=-1");
            dataSource.getConnection().createStatement().execute("CREATE TABLE moves (cents INT)");
            dataSource.getConnection().createStatement().execute(ReadModel.CHECKPOINT_TABLE_SQL);
            %s
            moves.close();
            var sum = dataSource.getConnection().createStatement().executeQuery("SELECT SUM(cents) FROM moves");
            sum.next();
            System.out.println("rows: " + sum.getLong(1));
            """;
    // A new group delivers the same event again.
    private static final String WORK_TWICE = """
            for (int delivery = 1; delivery <= 2; delivery++) {
                %s
                billing.workUntilEnd(bill);
                worker.close();
                System.out.println("delivery " + delivery + ": " + billing.state().parked() + " failed, "
                        + db.read("invoices").map(e -> billed.read(e).cents()).toList());
                billing.drop();
            }
            """;

    @Test
    void theExamplesRun(@TempDir Path dir) throws IOException {
        List<String> blocks = Pattern.compile("```java\n(.*?)```", Pattern.DOTALL)
                .matcher(Files.readString(Path.of("README.md"))).results().map(m -> m.group(1)).toList();
        try (Servers server = new Servers(dir)) {
            String snippets = AROUND.formatted(blocks.stream().skip(1).filter(block -> !block.startsWith("// "))
                    .map(block -> block.contains("billing.work") ? WORK_TWICE.formatted(block) : block)
                    .collect(Collectors.joining("\n")));
            String program = blocks.get(0)
                    .replace("localhost:9090", server.address(0)).replace("args) {", "args) throws Exception {")
                    .replace(".state());\n", ".state());\n" + snippets);
            List<String> output = run(dir, program);
            assertTrue(output.containsAll(List.of("balance: 100", "rows: 100",
                    "delivery 1: 0 failed, [100]", "delivery 2: 0 failed, [100]")), output::toString);
        }
    }

    private static List<String> run(Path dir, String source) throws IOException {
        Path file = Files.writeString(dir.resolve("Example.java"), source);
        return Servers.run(
                List.of(Path.of(System.getProperty("java.home"), "bin", "java").toString(), "-XX:TieredStopAtLevel=1",
                        "-cp", System.getProperty("java.class.path"), file.toString())).lines().toList();
    }
}
