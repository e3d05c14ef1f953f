package sierradb.client;

/**
 * Whether erased data has left the files of all nodes, and the archive.
 *
 * @param nodes the state of the nodes
 * @param erasedDone whether the archive has the erasures and none of their content
 * @param erasedReason what remains to be done in the archive; empty if nothing does
 * @param backupVersions whether the S3 bucket keeps old versions of objects, which {@code erasedDone} covers from
 *     store format 8 on
 */
public record ErasedDeletion(Deletion nodes, boolean erasedDone, String erasedReason, boolean backupVersions) {
    static ErasedDeletion of(Reply r) {
        return new ErasedDeletion(Deletion.of(r), r.get("erased_done").isTrue(), r.get("erased_reason").textOrEmpty(),
                hasVersions(r));
    }

    static boolean hasVersions(Reply r) {
        Reply versions = r.get("backup_versions");
        return !versions.isNull() && versions.isTrue();
    }

    /** Returns whether the nodes and the archive are done. */
    public boolean done() {
        return nodes.done() && erasedDone;
    }
}
