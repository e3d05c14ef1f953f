package sierradb.client;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

/** Events without commit times, which a new store does not have. */
class CommitTimeSearchTest {
    private static final long TIME = 1_800_000_000_000L;
    private static final long NONE = 0;

    @Test
    void onlyTheEventsAroundTheTimeNeedCommitTimes() throws IOException {
        assertEquals("2", search(2, NONE, TIME, TIME + 1, NONE));
        assertEquals("2", search(2, NONE, TIME));
        String cause = " of the stream \"s\" has no commit time, usually because it was imported, or is older than the "
                + "store's commit times";
        assertEquals("UNAVAILABLE version 0" + cause, search(1, NONE, TIME + 1));
        assertEquals("UNAVAILABLE version 1" + cause, search(1, TIME, NONE, NONE));
        assertEquals("UNAVAILABLE version 1" + cause, search(2, TIME, NONE));
    }

    @Test
    void repliesThatDisagreeGiveNoState() throws IOException {
        for (int found : List.of(1, 2)) {
            assertEquals("UNAVAILABLE the commit times of the stream \"s\" keep changing",
                    search(found, TIME + 1, TIME + 1));
        }
    }

    /** Returns the count of events or the cause of the error, if a node finds some version for the time. */
    private static String search(int found, long... times) throws IOException {
        try (Listener node = FakeNode.start(words -> {
            int version = words.get(0).equals("EREAD") ? found
                    : words.get(2).equals("+") ? times.length - 1 : Integer.parseInt(words.get(2));
            return FakeNode.encode(Map.of("has_more", 0, "events",
                    IntStream.range(version, times.length).limit(1).mapToObj(v -> event(v, times[v])).toList()));
        })) {
            Pool pool = new Pool(List.of(ConnectionsTest.host(node)), Options.defaults().patience(Servers.LONG));
            try {
                return "" + new CommitTimeSearch(pool, StreamId.of("s"), Instant.ofEpochMilli(TIME)).countEvents();
            } catch (SierraException e) {
                return e.getMessage().split(":")[0];
            } finally {
                pool.close();
            }
        }
    }

    private static Map<String, Object> event(int version, long commitTime) {
        Map<String, Object> e = FakeNode.event("s", version);
        if (commitTime != NONE) {
            e.put("commit_time", commitTime);
        }
        return e;
    }
}
