package sorted

import (
	"errors"
	"io/fs"
	"sync/atomic"

	"sierradb/core/event"
	"sierradb/vfs"
)

// Index files and tables of deletions can be rebuilt from the log. They have many readers, and some of those go on
// after an error, so a rebuild must not depend on a reader's report. Instead, the one function that reads blocks notes
// corruption in the open file, and the bucket rebuilds each file that has such a note.
//
// A read that fails three times in a row counts as corruption, too. So a disk that fails all reads for a moment causes
// needless rebuilds, which cost only time. Segments have no such rule, because wrongly giving up a part of a segment
// loses events. A corrupt file stays on the disk until its replacement is synced, since its intact blocks are still
// used.
//
// [ErrRebuildable] becomes UNAVAILABLE only when it leaves the node. A subscription inside the node would react to
// UNAVAILABLE by subscribing again at once, and would meet the same corruption without end.

// ErrRebuildable matches the corruption of a file that its owner can rebuild from the log. No event is lost, so the
// request that has failed will succeed later.
var ErrRebuildable = errors.New("a corrupt file is being rebuilt from the log")

// rebuildableError is corruption that matches ErrRebuildable.
type rebuildableError struct{ error }

func (e rebuildableError) Unwrap() []error { return []error{e.error, ErrRebuildable} }

// health is what the readers of a file have found out about it. The file keeps that itself, because many readers run
// on other goroutines than its owner, or go on without the answer.
type health struct {
	flaw      atomic.Pointer[event.CorruptionError] // the first one
	isBlocked atomic.Bool                           // see SetRebuildBlocked
}

// Flaw returns the first corruption that a reader or a [Check] has found in the file, or nil.
func (f *File) Flaw() error {
	if flaw := f.blocks.health.flaw.Load(); flaw != nil {
		return flaw
	}
	return nil
}

// SetRebuildBlocked says whether corruption of the log keeps the file from being rebuilt. While it does, the errors of
// the file don't match [ErrRebuildable].
func (f *File) SetRebuildBlocked(isBlocked bool) { f.blocks.health.isBlocked.Store(isBlocked) }

// corruption notes that a block is corrupt, and returns the error for it.
func (r *blockReader) corruption(block int64, reason string) error {
	flaw := &event.CorruptionError{File: r.name, Offset: block * BlockSize, Reason: reason}
	r.health.flaw.CompareAndSwap(nil, flaw)
	return r.health.errorFor(flaw)
}

func (h *health) errorFor(flaw error) error {
	if h.isBlocked.Load() {
		return flaw
	}
	return rebuildableError{flaw}
}

// IsUnreadable says whether a read has failed because of the file or the disk, and not because of the process. Devices
// and file systems report a bad sector with many error numbers besides EIO.
func IsUnreadable(err error) bool {
	if err == nil || errors.Is(err, vfs.ErrCold) {
		return false
	}
	return !vfs.IsShortage(err) && !errors.Is(err, vfs.ErrClosed) && !errors.Is(err, fs.ErrClosed)
}
