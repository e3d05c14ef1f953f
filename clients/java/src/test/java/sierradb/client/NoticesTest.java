package sierradb.client;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class NoticesTest {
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
}
