package sierradb.client;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

/** Searches in the ways that the shared cases can't use them. */
class DecisionsTest {
    @Test
    void olderNodeIsReadForward() throws IOException {
        try (Listener older = FakeNode.start(words -> words.get(0).equals("EPSCAN")
                ? FakeNode.error("SYNTAX unexpected \"TAG\"")
                : FakeNode.encode(Map.of("has_more", 0, "next_sequence", 9, "events", List.of())));
                SierraDB db = SierraDB.connect(older.address(), Options.defaults().patience(Servers.LONG))) {
            assertEquals(new Found(List.of(), 9), db.findLast("{s}", Query.all().tags("seat"), 1));
        }
    }
}
