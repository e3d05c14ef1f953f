package deletion

import (
	"sync/atomic"

	"sierradb/internal/base/shares"
)

// What a deletion takes in a [State], in bytes. A trimmed stream takes its id besides.
const (
	TrimBytes  = 104
	EraseBytes = 40
)

// Memory counts what the deletions of all buckets of a store take outside their tables, and says when they have reached
// their limit. It is safe for concurrent use. A nil Memory counts nothing and has no limit.
type Memory struct{ taken, limit atomic.Int64 }

// SetLimit sets the limit in bytes; 0 is none.
func (m *Memory) SetLimit(bytes int64) { m.limit.Store(bytes) }

// Add counts bytes, which may be negative.
func (m *Memory) Add(bytes int64) {
	if m != nil {
		m.taken.Add(bytes)
	}
}

// Taken returns the bytes that are counted.
func (m *Memory) Taken() int64 {
	if m == nil {
		return 0
	}
	return m.taken.Load()
}

// Limit returns from how many bytes on no further stream is trimmed, or no further event erased; 0 for never. Trims
// leave [shares.ErasureReserve] to erasures.
func (m *Memory) Limit(kind Kind) int64 {
	if m == nil {
		return 0
	}
	limit := m.limit.Load()
	if kind == Trim {
		limit -= limit / shares.ErasureReserve
	}
	return limit
}

// IsFull says whether that limit is reached.
func (m *Memory) IsFull(kind Kind) bool { return m.Limit(kind) > 0 && m.Taken() >= m.Limit(kind) }

// Needs returns the limits.memory of which the deletions so far take the whole share for trims. Advice has to name this
// amount: if the setting is 0, the share follows the machine, and a setting of twice its default would lower the limit.
func (m *Memory) Needs() int64 {
	return m.Taken() * shares.Deletions * shares.ErasureReserve / (shares.ErasureReserve - 1)
}
