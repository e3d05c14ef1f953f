package node

import (
	"errors"
	"log/slog"

	"sierradb/core"
	"sierradb/vfs"
)

// A backup has the cluster id of its original. A single server that starts on one would write into the original's
// archive, so it begins another history first.

// cloneName is an empty file, which says that this has not happened yet. The text of the lock can't say so for long,
// because the server replaces it.
const cloneName = "clone"

// backupOwner begins the text that `sierradb backup` leaves in the lock.
const backupOwner = "sierradb backup,"

// markClone returns archive.Options.OnOwnHistory for a directory that is not locked yet.
func markClone(fs vfs.FS, log *slog.Logger) (onOwnHistory func()) {
	if _, err := vfs.ReadFile(fs, cloneName, 0); err != nil {
		// Whoever opens the directory says what is wrong with it.
		owner, _ := vfs.ReadFile(fs, "LOCK", int64(len(backupOwner)))
		if string(owner) != backupOwner {
			return nil
		}
		if id, _, err := core.ReadIdentity(fs); err != nil || id.HasPeers() {
			return nil
		}
		if err := vfs.WriteFile(fs, cloneName, nil); err != nil {
			log.Warn("the directory can't be marked as a copy: after a restart, the server may write into the archive of "+
				"its original", "error", err)
		}
	}
	return func() {
		log.Info("the directory is a copy that 'sierradb backup' has made, so it gets an archive of its own")
		if err := errors.Join(fs.Remove(cloneName), fs.SyncDir(".")); err != nil && !errors.Is(err, vfs.ErrNotExist) {
			log.Warn("the file "+cloneName+" can't be removed: each start begins another archive", "error", err)
		}
	}
}
