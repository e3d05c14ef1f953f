package core

import (
	"fmt"
	"sync"
	"sync/atomic"

	"sierradb/core/fact"
	"sierradb/core/segment"
)

// format guards the format that store.state names. Buckets and the planner raise the format, each on its own goroutine.
type format struct {
	mu   sync.Mutex
	file *identityFile
	// logs is the segment.StoreFormat that is durable in store.state. It is atomic because leaders read it for each
	// append, and must not wait for mu, which is held during a sync.
	logs atomic.Uint32
}

// raise applies a change to store.state, and syncs the file.
func (f *format) raise(change func(*identity)) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	change(&f.file.id)
	return f.file.save()
}

// raiseLogs raises the store to a newer format of frames. Older releases then refuse the store, instead of taking the
// new frames for corruption.
func (f *format) raiseLogs(to segment.StoreFormat) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.ofLogs() >= to {
		return nil
	}
	f.file.id.logs = max(f.file.id.logs, to)
	if err := f.file.save(); err != nil {
		return err
	}
	f.logs.Store(uint32(f.file.id.logs))
	f.file.hooks.Observe(&fact.FormatRaised{Format: int(f.file.id.logs)})
	return nil
}

// upgrade raises a store of an older format to the oldest in which the engine runs. Frames are never converted, and
// each bucket rebuilds its old index files in the background, so the upgrade is complete with this one write.
func (s *Store) upgrade() error {
	// The write is in place, but a file system that copies on write needs space for it.
	if err := s.reserve.Lend(func() error { return s.format.raiseLogs(segment.FormatMin) }); err != nil {
		return fmt.Errorf("upgrade the store to format %d: %w", segment.FormatMin, err)
	}
	s.identity = s.identityFile.id
	return nil
}

// RaiseFormat raises the store to a format. Call it before frames of that format are written to the store's files.
func (s *Store) RaiseFormat(to segment.StoreFormat) error { return s.format.raiseLogs(to) }

// Format returns the format of the store.
func (s *Store) Format() segment.StoreFormat { return s.format.ofLogs() }

func (f *format) ofLogs() segment.StoreFormat { return segment.StoreFormat(f.logs.Load()) }
