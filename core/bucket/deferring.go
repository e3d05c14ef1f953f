package bucket

import (
	"sierradb/internal/base/deferred"
	"sierradb/vfs"
)

// The replica of a bucket must not wait for a sync (rule S30). Short syncs that an operation needs are deferred to a
// barrier, and the others are work for the indexer. Recovery and the tools wait.

// DeferSyncs makes SaveState, Append, FindRepairRange and Repair return a [*deferred.Work] in place of each sync. The
// caller must end that work before it calls any of the four again, or NoteSynced. SaveState is then complete. The other
// three have to be repeated with the same arguments, unless the work has failed.
func (b *Bucket) DeferSyncs() { b.defers = true }

// later is for a part of an operation that waits for a sync. done may be nil.
func (b *Bucket) later(run func() error, done func(error) error) error {
	w := &deferred.Work{Run: run, Done: done}
	if b.defers {
		return w
	}
	return deferred.Wait(w)
}

// wholeFile is the offset with which [journalled] is asked before a file is removed or replaced.
const wholeFile = -1

// journalled is a file system with a journal, which some changes have to drain.
type journalled interface {
	// DrainFor returns the drain that has to precede a change of a file from an offset on, or nil.
	DrainFor(name string, from int64) func() error
}

// journalledFile is a segment of such a file system.
type journalledFile interface {
	// SharesSync says whether the journal usually stands in for the sync of a write of n bytes.
	SharesSync(n int) bool
}

func drainFor(fs vfs.FS, name string, from int64) func() error {
	if j, ok := fs.(journalled); ok {
		return j.DrainFor(name, from)
	}
	return nil
}

// prepareChange makes sure that a change of a segment from an offset on does not wait for the journal.
func (b *Bucket) prepareChange(s *logFile, from int64) error {
	if drain := drainFor(b.fs, s.name(), from); drain != nil {
		return b.later(drain, nil)
	}
	return nil
}
