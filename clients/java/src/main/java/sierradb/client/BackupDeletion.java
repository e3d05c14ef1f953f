package sierradb.client;

/**
 * Whether deleted data has left the files of all nodes, and the archive.
 *
 * @param nodes the state of the nodes
 * @param backupDone whether the archive has the deletions and none of their content; false without {@code backup.to}
 * @param backupReason what remains to be done in the archive; empty if nothing does, or if there is no archive
 */
public record BackupDeletion(Deletion nodes, boolean backupDone, String backupReason) {
    static BackupDeletion of(Reply r) {
        Reply done = r.get("backup_done");
        return new BackupDeletion(Deletion.of(r), !done.isNull() && done.isTrue(),
                r.get("backup_reason").textOrEmpty());
    }

    /** Returns whether the nodes and the archive are done. */
    public boolean done() {
        return nodes.done() && backupDone;
    }
}
