package inspect

import (
	"errors"

	"sierradb/vfs"
)

// A follower replaces the entries at the end of its log if a new leader has other entries. To a walk beside that
// server, the replacement looks like corruption. The follower writes raft.state before it replaces anything, so the
// functions of this file doubt the evidence of corruption only if raft.state was written during the walk. A commit
// index that was found after the entries were read may concern their replacements, so it is always confirmed.

// isStateWritten reports whether a server has written raft.state since the Log was opened.
func (l *Log) isStateWritten() (bool, error) {
	now, err := ReadState(l.fs, l.identity, l.Bucket)
	return now.Valid && now != l.State, err
}

// lacksSynced reports whether the batch note in raft.state says that the entry after the last one was synced, and that
// note still holds.
func (l *Log) lacksSynced() (bool, error) {
	if l.IgnoresSynced || l.State.Batch.Durable(l.Commit) <= l.last.Index {
		return false, nil
	}
	isWritten, err := l.isStateWritten()
	return !isWritten && err == nil, err
}

// confirmCommit is called after frames behind the end of the log were searched for a commit index. If they have raised
// it to an entry that was read, it holds only if the log on the disk still has the last entry that was read, whose crc
// covers all earlier entries. Otherwise l.Commit returns to known. A commit index beyond that entry is evidence of
// corruption, which endIfReplaced checks.
func (l *Log) confirmCommit(known uint64) error {
	if l.Commit == known || l.Commit > l.last.Index {
		return nil
	}
	crc, found, err := FrameCRC(l.fs, l.identity, l.Bucket, l.last.Index)
	if err != nil || !found || crc != l.last.CRC {
		l.Commit = known
	}
	return unlessMissing(err)
}

// endIfReplaced ends the walk if a server has replaced the last entry that was read, and reports whether it has. The
// commit indexes that later frames name then concern other entries than those that were read.
func (l *Log) endIfReplaced() (bool, error) {
	if l.last.Index <= l.State.Commit {
		return false, nil
	}
	if isWritten, err := l.isStateWritten(); err != nil || !isWritten {
		return false, err
	}
	crc, found, err := FrameCRC(l.fs, l.identity, l.Bucket, l.last.Index)
	isRemoving := errors.Is(err, vfs.ErrNotExist) // the server removes segments at this moment
	isReplaced := err == nil && found && crc != l.last.CRC
	if !isRemoving && !isReplaced {
		return false, err
	}
	l.Commit = l.State.Commit
	l.done = true
	return true, nil
}
