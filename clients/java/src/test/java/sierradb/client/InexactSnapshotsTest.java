package sierradb.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static sierradb.client.jackson.Codecs.codecOf;

import com.google.gson.Gson;
import java.time.DayOfWeek;
import java.util.Collections;
import java.util.Comparator;
import java.util.EnumSet;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.UUID;
import java.util.function.Function;
import org.junit.jupiter.api.Test;

/** A state may equal its copy from a snapshot, and still answer later events in another way. */
class InexactSnapshotsTest extends WithServer {
    private final String stream = "bids-" + UUID.randomUUID();

    record Bids(TreeMap<Long, String> byPrice) {
    }

    record Parts(Map<String, Long> map, Set<String> set) {
    }

    static final class LastTwo extends LinkedHashMap<String, Long> {
        private static final long serialVersionUID = 1;

        @Override
        protected boolean removeEldestEntry(Map.Entry<String, Long> eldest) {
            return size() > 2;
        }
    }

    private static Aggregate<Bids> bids(Comparator<Long> order) {
        return new Aggregate<>(() -> new Bids(new TreeMap<>(order)), (Bids state, Event e) -> {
            state.byPrice().put(e.version(), "Ada");
            return state;
        }).snapshots("bids-1", 2, codecOf(Bids.class));
    }

    private List<Long> pricesOf(Aggregate<Bids> bids) {
        return List.copyOf(client().load(stream, bids).state().byPrice().keySet());
    }

    private void bid(Aggregate<Bids> bids) {
        for (int i = 0; i < 5; i++) {
            client().decideStream(stream, bids, state -> List.of(NewEvent.of(stream, "Bid")));
        }
    }

    @Test
    void anInexactSnapshotDoesNotServeATrimmedStream() {
        Aggregate<Bids> bids = bids(Comparator.reverseOrder()).allowDeleted();
        bid(bids);
        assertEquals(2, client().read(Snapshots.idOf(stream)).count());
        assertEquals(List.of(4L, 3L, 2L, 1L, 0L), pricesOf(bids));
        client().execute("ETRIM", stream, "MAXLEN", 2);
        assertEquals(List.of(4L, 3L), pricesOf(bids));
    }

    @Test
    void theInitialStateShowsThatASnapshotWithoutAMarkIsInexact() {
        try (Warnings warnings = new Warnings()) {
            bid(bids(Comparator.naturalOrder()));
            assertEquals(List.of(), warnings.texts());
        }
        assertEquals(List.of(4L, 3L, 2L, 1L, 0L), pricesOf(bids(Comparator.reverseOrder())));
    }

    @Test
    void aCollectionMustKeepItsRules() {
        Codec<Parts> jackson = codecOf(Parts.class);
        assertEquals("", markOf(new Parts(new HashMap<>(), new HashSet<>()), jackson));
        assertEquals("", markOf(new Parts(new LinkedHashMap<>(), Set.of()), jackson));
        assertEquals("state.map", markOf(new Parts(new TreeMap<>(), Set.of()), jackson));
        assertEquals("state.map", markOf(new Parts(new LastTwo(), Set.of()), jackson));
        assertEquals("state.set", markOf(new Parts(Map.of(), new TreeSet<>()), jackson));
        assertEquals("state.set", markOf(new Parts(Map.of(), new LinkedHashSet<>()), jackson));
        assertEquals("state.set[]", markOf(new Parts(Map.of(), readOnly("b", "a")), jackson));
        assertEquals("", markOf(new Parts(Map.of(), readOnly("a", "b")), jackson));
        assertEquals("", markOf(new Parts(Collections.singletonMap("a", 1L), Collections.singleton("a")), jackson));
        Gson gson = new Gson();
        assertEquals("", markOf(new Parts(new LinkedHashMap<>(), new LinkedHashSet<>()),
                Codec.of(gson::toJson, json -> gson.fromJson(json, Parts.class))));
    }

    private static Set<String> readOnly(String... elements) {
        return Collections.unmodifiableSet(new LinkedHashSet<>(List.of(elements)));
    }

    @Test
    void anEnumSetIsSorted() {
        Set<DayOfWeek> days = EnumSet.of(DayOfWeek.MONDAY);
        assertEquals(Optional.of("state"), Difference.inState(days, new HashSet<>(days)));
        assertEquals(Optional.empty(), Difference.inState(days, EnumSet.copyOf(days)));
    }

    @Test
    void aSortedCopyLosesTheOrderOfInsertion() {
        Set<String> sorted = new TreeSet<>(Set.of("a", "b"));
        Function<Set<String>, Optional<String>> partOf = set -> Difference.inState(set, sorted);
        assertEquals(Optional.of("state"), partOf.apply(new LinkedHashSet<>(sorted)));
        assertEquals(Optional.of("state[]"), partOf.apply(readOnly("b", "a")));
        assertEquals(Optional.empty(), partOf.apply(Collections.unmodifiableSet(new TreeSet<>(sorted))));
        assertEquals(Optional.empty(), partOf.apply(new HashSet<>(sorted)));
    }

    @Test
    void aTrustedAggregateUsesItsInexactSnapshotsAndStillMarksThem() {
        try (Warnings warnings = new Warnings()) {
            Aggregate<Bids> trusted = bids(Comparator.reverseOrder()).trustSnapshots();
            bid(trusted);
            assertEquals(List.of(0L, 1L, 2L, 3L, 4L), pricesOf(trusted.at(4))); // the risk: the comparator is lost
            assertEquals(List.of(), warnings.texts());
        }
        assertEquals(List.of(4L, 3L, 2L, 1L, 0L), pricesOf(bids(Comparator.reverseOrder())));
        Event first = client().read(Snapshots.idOf(stream)).toList().get(0);
        assertEquals("state.byPrice", Json.text(Json.parseObject(first.metadata()).orElseThrow(), "inexact"));
    }

    @Test
    void trustCoversNeitherAMissingFieldNorAnUnequalCopy() {
        client().append(NewEvent.of(stream, "Bid"));
        Aggregate<Long> count = new Aggregate<>(() -> 0L, (Long sum, Event e) -> sum + 1).trustSnapshots();
        client().decideStream(stream, count.snapshots("count-1", 1, sum -> "0", Long::valueOf), sum -> List.of());
        assertEquals(0, client().read(Snapshots.idOf(stream)).count());
        client().decideStream(stream, count.snapshots("count-1", 1, sum -> "{\"n\":" + sum + "}",
                json -> json.contains("0") ? 0L : 1L), sum -> List.of());
        assertEquals(1, client().read(Snapshots.idOf(stream)).count());
        assertEquals(1, client().load(stream, count.snapshots("count-1", 1, sum -> "{\"sum\":" + sum + "}",
                json -> json.contains("sum") ? 0L : 70L)).state());
    }

    @Test
    void eachAggregateGetsItsOwnWarning() {
        try (Warnings warnings = new Warnings()) {
            for (String revision : List.of("cart-1", "stock-1")) {
                String id = revision + stream;
                for (int i = 0; i < 4; i++) {
                    client().decideStream(id, new Aggregate<>(() -> new Parts(Map.of(), Set.of()),
                            (state, e) -> new Parts(Map.of(), new LinkedHashSet<>()))
                            .snapshots(revision, 1, codecOf(Parts.class)), state -> List.of(NewEvent.of(id, "Made")));
                }
                List<String> own = warnings.texts().stream().filter(text -> text.contains(revision)).toList();
                assertEquals(1, own.size(), own.toString());
                assertTrue(own.get(0).matches("state.set .*its class.*trustSnapshots.*wrong.*"), own.get(0));
            }
        }
    }

    private String markOf(Parts parts, Codec<Parts> codec) {
        String id = "parts-" + UUID.randomUUID();
        client().append(NewEvent.of(id, "Made"));
        client().decideStream(id, new Aggregate<>(() -> new Parts(Map.of(), Set.of()), (state, e) -> parts)
                .snapshots("parts-1", 1, codec), state -> List.of());
        Event snapshot = client().read(Snapshots.idOf(id)).toList().get(0);
        return Json.text(Json.parseObject(snapshot.metadata()).orElseThrow(), "inexact");
    }
}
