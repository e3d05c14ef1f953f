package sorted

import (
	"errors"
	"io/fs"
	"sync/atomic"

	"sierradb/core/event"
	"sierradb/vfs"
)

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
