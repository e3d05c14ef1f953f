package sierradb.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static sierradb.client.jackson.Codecs.codecOf;

import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class NoticesTest {
    record Address(String street) {
    }

    @Test
    void forgetWorksWithStrictVersioning(@TempDir Path dir) throws Exception {
        try (Servers server = new Servers(dir, "--set", "append.strict_versioning=true");
                SierraDB db = SierraDB.connect(server.addresses(), Options.defaults().patience(Servers.LONG))) {
            db.append(NewEvent.of("s", "Registered").expected(Expected.EMPTY));
            assertEquals(1, db.eraseSnapshots(StreamId.of("s")).count());
            db.forget(StreamId.of("s"), Servers.LONG);
            assertEquals(List.of(Event.FORGOTTEN), db.read("s").map(Event::name).toList());
        }
    }

    @Test
    void forgetTakesAnyStreamIdAndLeavesNoData(@TempDir Path dir) throws Exception {
        EventType<Address> moved = EventType.of("Moved", codecOf(Address.class));
        Aggregate<String> street = new Aggregate<>(() -> "", Evolver.<String>of()
                .on(moved, (old, e) -> e.data().street()).on(EventType.FORGOTTEN, (old, e) -> "gone"))
                .snapshots("street-1", 1, codecOf(String.class)).allowDeleted();
        List<StreamId> streams = Stream.of(255, 245, 244, 1).map(size -> StreamId.of("x".repeat(size))).toList();
        try (Servers server = new Servers(dir, "--set", "bucket.count=1"); SierraDB db = server.connect()) {
            for (StreamId stream : streams) {
                db.append(moved.of(stream.id(), new Address("Secret Lane")));
                db.decideStream(stream, street, state -> List.of());
            }
            assertEquals(2, db.streams("snapshot-").count());
            db.forgetAll(streams, Servers.LONG);
            assertEquals(0, db.eraseSnapshots(streams.get(0)).count());
            assertEquals(List.of(), db.streams("").flatMap(s -> db.read(s.id()))
                    .filter(e -> e.text().contains("Secret")).toList());
            assertTrue(server.verifiesErased(db.end()));
            streams.forEach(stream -> assertEquals("gone", db.load(stream, street).state()));
        }
    }
}
