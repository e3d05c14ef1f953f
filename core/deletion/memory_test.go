package deletion

import (
	"fmt"
	"runtime"
	"testing"

	"sierradb/core/event"
)

func liveHeap() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// Ascending keys leave the nodes of a tree half empty.
func TestState_TakesTheMemoryThatItCounts(t *testing.T) {
	const limit = 4 << 20
	for name, record := range map[string]func(n int) *Record{
		"trims": func(n int) *Record {
			return &Record{Kind: Trim, Firsts: []First{{Stream: event.StreamKey{ID: fmt.Sprintf("%032d", n)}, Version: 1}}}
		},
		"erasures": func(n int) *Record { return &Record{Kind: Erase, Event: Numbered{Sequence: event.Sequence(n)}} },
	} {
		s, before := NewState(1), liveHeap()
		for n := 0; s.Bytes() < limit; n++ {
			s.Apply(record(n))
		}
		grown := liveHeap() - before
		t.Logf("%s take %.2f times the limit", name, float64(grown)/limit)
		if grown > s.Bytes()*5/4 {
			t.Errorf("%s count as %d KiB, and take %d KiB", name, s.Bytes()>>10, grown>>10)
		}
	}
}
