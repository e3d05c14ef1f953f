package feed

import (
	"container/heap"
	"testing"

	"sierradb/core/event"
)

// A reader who leaves out a corrupt range goes on behind it, and would never get the events before it.
func TestAheadHeap_CorruptionComesInTheOrderOfTheLog(t *testing.T) {
	at := func(offset int64) event.Place { return event.Place{Segment: 1, Offset: offset} }
	h := aheadHeap{{source: 2, at: at(240)}, {source: 1, at: at(160), lost: event.ErrCorrupt}, {source: 0, at: at(80)}}
	heap.Init(&h)
	for want := range int32(3) {
		if got := h[0].source; got != want {
			t.Errorf("source %d comes in the turn of source %d", got, want)
		}
		heap.Pop(&h)
	}
}
