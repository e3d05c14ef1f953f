package core

import (
	"sync"
	"sync/atomic"

	"sierradb/core/event"
	"sierradb/core/segment"
)

// format is what store.state says of the store's format. Buckets and the planner raise it, each on its own goroutine.
type format struct {
	mu   sync.Mutex
	file *identityFile
	// logs is the segment.StoreFormat that the file has, durably. It is atomic because leaders ask for each append, and
	// mu is held during a sync.
	logs atomic.Uint32
}

// raise changes store.state, durably.
func (f *format) raise(change func(*identity)) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	change(&f.file.id)
	return f.file.save()
}

// raiseLogs raises the store to a format that older programs refuse: they would take its frames for corruption.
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
	f.file.hooks.Observe(&event.FormatRaised{Format: int(f.file.id.logs)})
	return nil
}

// RaiseFormat raises the store to a format, for whoever brings frames of that format into its files.
func (s *Store) RaiseFormat(to segment.StoreFormat) error { return s.format.raiseLogs(to) }

// HasCommitTimes says whether the store is of format 3 or later: else none of its buckets has events of its own.
func (s *Store) HasCommitTimes() bool { return s.format.ofLogs() >= segment.FormatCommitTimes }

// Upgraded says whether the store is of format 5 or later.
func (s *Store) Upgraded() bool { return s.format.ofLogs() >= segment.FormatUpgraded }

func (f *format) ofLogs() segment.StoreFormat { return segment.StoreFormat(f.logs.Load()) }
