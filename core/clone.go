package core

import (
	"errors"

	"sierradb/vfs"
)

// A backup has the cluster id of its original. A single server that starts on one would write into the original's
// archive, so it begins another history first.

// CloneName is an empty file, which says that this has not happened yet. The text of the lock can't say so for long,
// because a server or a repair replaces it.
const CloneName = "clone"

// backupOwner begins the text that `sierradb backup` leaves in the lock.
const backupOwner = "sierradb backup,"

// MarkClone says whether a directory that is not locked yet is such a backup. An error says that it is one, and that
// the next caller may not find that out.
func MarkClone(fs vfs.FS) (isClone bool, err error) {
	if _, err := vfs.ReadFile(fs, CloneName, 0); err == nil {
		return true, nil
	}
	// Whoever opens the directory says what is wrong with it.
	owner, _ := vfs.ReadFile(fs, "LOCK", int64(len(backupOwner)))
	if string(owner) != backupOwner {
		return false, nil
	}
	if id, _, err := ReadIdentity(fs); err != nil || id.HasPeers() {
		return false, nil
	}
	return true, vfs.WriteFile(fs, CloneName, nil)
}

// UnmarkClone notes that the store has begun its own history.
func UnmarkClone(fs vfs.FS) error {
	if err := fs.Remove(CloneName); err != nil && !errors.Is(err, vfs.ErrNotExist) {
		return err
	}
	return fs.SyncDir(".")
}
