package sierradb.client;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.lang.reflect.Field;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;

class SierraExceptionTest {
    @Test
    void theConstantsAreTheCodesOfTheReferenceAndOfTheClient() throws IOException, IllegalAccessException {
        String table = Files.readString(Path.of("../../docs/reference/commands.md")).split("\n## Errors\n")[1];
        Set<String> codes = new TreeSet<>(
                List.of("CONNECTION", "CERTIFICATE", "CLOSED", "INTERRUPTED", "INCOMPLETE", "PROTOCOL", "UNKNOWN",
                        "UNREADABLE"));
        Pattern.compile("(?m)^\\| `(\\w+)` \\|").matcher(table.split("\n## ")[0]).results()
                .forEach(row -> codes.add(row.group(1)));
        Set<String> constants = new TreeSet<>();
        for (Field constant : SierraException.class.getFields()) {
            assertEquals(constant.getName(), constant.get(null));
            constants.add(constant.getName());
        }
        assertEquals(codes, constants);
    }
}
