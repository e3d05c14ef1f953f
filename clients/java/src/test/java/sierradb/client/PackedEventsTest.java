package sierradb.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.io.IOException;
import java.time.Instant;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.UUID;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

/** Transactions in the packed form. */
class PackedEventsTest extends WithServer {
    private static final int SEEDS = 20;
    private static final String TAKEN = FakeNode.encode(List.of("Added PACKED.", "Added PACKED."));

    /** A node takes the second form for a repeat only if it has the same content as the first. */
    @Test
    void bothFormsStoreTheSame() throws IOException {
        try (Proxy proxy = new Proxy(server().port(0)); SierraDB plain = SierraDB.connect(proxy.address())) {
            proxy.replaceInReplies("Added PACKED.", "Added OTHERS.");
            for (int seed = 0; seed < SEEDS; seed++) {
                Random random = new Random(seed);
                String key = "{seed" + seed + "}";
                List<NewEvent> events = IntStream.range(0, random.nextInt(4, 40))
                        .mapToObj(i -> draw(random, key, i)).toList();
                Commit commit = client().append(events);
                assertEquals(commit, plain.append(events), key);
                for (int i = 0; i < events.size(); i++) {
                    NewEvent made = events.get(i);
                    Event stored = client().get(made.id()).orElseThrow();
                    assertEquals(List.of(true, made.tags(), commit.versions().get(i)),
                            List.of(made.isStoredAs(stored), stored.tags(), stored.version()), key);
                    assertEquals(made.time() == null ? stored.time() : made.time(), stored.time(), key);
                }
                assertThrows(WrongVersionException.class, () -> client()
                        .append(Collections.nCopies(4, NewEvent.of(key + "new", "N").expected(Expected.EMPTY))));
            }
        }
    }

    private static NewEvent draw(Random random, String key, int index) {
        byte[] data = new byte[List.of(0, 1, 127, 128, 20_000).get(random.nextInt(5))];
        random.nextBytes(data);
        NewEvent e = NewEvent.of(key + "ü".repeat(random.nextInt(3)), "Näme".repeat(random.nextInt(1, 40)), data)
                .id(new UUID(random.nextLong(), random.nextLong()));
        e = random.nextBoolean() ? e.metadata("m" + index) : e;
        e = random.nextInt(20) == 0 ? e.tags("tag:" + index, "ß".repeat(100)) : e;
        e = random.nextBoolean() ? e.time(Instant.ofEpochMilli(1_700_000_000_000L + index)) : e;
        return random.nextInt(10) == 0 ? e.due(Instant.ofEpochMilli(1_900_000_000_000L + index)) : e;
    }

    @Test
    void onlyANodeThatTakesTheFormGetsIt() throws IOException {
        assertEquals(List.of("DOCS", "PACKED", "PACKED"), formsOf(TAKEN, 1 << 20, 4));
        assertEquals(List.of("{s}", "{s}"), formsOf(TAKEN, 1 << 20, 3));
        assertEquals(List.of("{s}", "{s}"), formsOf(TAKEN, 1500, 4));
        assertEquals(List.of("DOCS", "{s}", "{s}"), formsOf(FakeNode.encode("Added PACKED."), 1 << 20, 4));
        assertEquals(List.of("DOCS", "{s}", "{s}"), formsOf(FakeNode.error("NOPERM no right"), 1 << 20, 4));
    }

    /** Appends twice, and returns the word that tells the form of each command. */
    private static List<String> formsOf(String answer, int commandMax, int events) throws IOException {
        List<String> forms = new CopyOnWriteArrayList<>();
        Map<String, Object> hello = new HashMap<>(FakeNode.hello("0.11.0", "x"));
        hello.put("max_command_bytes", commandMax);
        try (Listener node = new Listener(socket -> FakeNode.serve(socket, hello, words -> {
            boolean asks = words.get(0).equals("COMMAND");
            forms.add(words.get(asks ? 1 : words.indexOf("WITHPOSITION") + 1));
            return asks ? answer : FakeNode.error("DISKFULL no space");
        })); SierraDB db = SierraDB.connect(node.address())) {
            for (int i = 0; i < 2; i++) {
                assertEquals(SierraException.DISKFULL, assertThrows(SierraException.class,
                        () -> db.append(Collections.nCopies(events, NewEvent.of("s", "N")))).code());
            }
        }
        return forms;
    }
}
