package sierradb.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class BackupDeletionTest {
    /** The proof for the archive takes two minutes after a restart. */
    @Test
    void theNodesAreDoneBeforeTheArchive(@TempDir Path dir) throws Exception {
        Path archive = Files.createDirectory(dir.resolve("archive"));
        try (Servers server = new Servers(dir, "--set", "backup.to=" + archive);
                SierraDB db = SierraDB.connect(server.addresses(), Options.defaults().patience(Servers.LONG))) {
            db.append(NewEvent.of("a", "Made"));
            server.kill(0);
            server.start(0);
            db.waitForCluster(Servers.LONG);
            Position position = db.delete("a").position();
            Servers.waitFor(() -> db.deletedFromBackup(position, true).nodes().done());
            BackupDeletion deletion = db.deletedFromBackup(position, false);
            assertFalse(deletion.done());
            assertFalse(deletion.backupReason().isEmpty());
        }
    }

    @Test
    void aPurgeNeedsAnArchive(@TempDir Path dir) throws Exception {
        try (Servers server = new Servers(dir);
                SierraDB db = SierraDB.connect(server.addresses(), Options.defaults().patience(Servers.LONG))) {
            Position end = db.end();
            assertEquals(new BackupDeletion(new Deletion(true, Map.of()), false, ""), db.deletedFromBackup(end, false));
            assertThrows(SierraException.class, () -> db.deletedFromBackup(end, true));
        }
    }
}
