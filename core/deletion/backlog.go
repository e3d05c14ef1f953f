package deletion

import "sync/atomic"

// Backlog counts the bytes that compaction has to get through in all buckets of a store, which share one rate. It is
// safe for concurrent use. A nil Backlog counts nothing.
type Backlog struct{ bytes, rate atomic.Int64 }

// SetRate sets how many bytes a second are compacted; 0 is any number.
func (b *Backlog) SetRate(bytes int64) { b.rate.Store(bytes) }

// Add counts bytes, which may be negative.
func (b *Backlog) Add(bytes int64) {
	if b != nil {
		b.bytes.Add(bytes)
	}
}

// Millis returns how long it takes to compact all of the bytes.
func (b *Backlog) Millis() int64 {
	if b == nil || b.rate.Load() == 0 {
		return 0
	}
	return b.bytes.Load() * 1000 / b.rate.Load()
}
