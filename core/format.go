package core

import "sync"

// format is what store.state says of the store's format. Buckets and the planner raise it, each on its own goroutine.
type format struct {
	mu      sync.Mutex
	file    *identityFile
	stamped bool // the file says so, durably
}

// raise changes store.state, durably.
func (f *format) raise(change func(*identity)) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	change(&f.file.id)
	return f.file.save()
}

// stamp raises the store to format 3, which older programs refuse: they would take its frames for damage.
func (f *format) stamp() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.stamped {
		return nil
	}
	f.file.id.stamped = true
	err := f.file.save()
	f.stamped = err == nil
	return err
}

// Stamp raises the store to format 3, for whoever brings frames of that format into its files.
func (s *Store) Stamp() error { return s.format.stamp() }

// Stamped says whether the store is of format 3: else none of its buckets has events of its own.
func (s *Store) Stamped() bool { return s.format.isStamped() }

func (f *format) isStamped() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.stamped
}
