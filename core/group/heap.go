package group

import (
	"container/heap"

	"sierradb/core/actor"
	"sierradb/core/event"
)

// A streamHeap has the stream with the lowest rank at index 0. The ranks are copied into the heap, because following a
// pointer for each comparison would take most of a group's time.
type streamHeap []rankedStream

var _ heap.Interface = (*streamHeap)(nil)

type rankedStream struct {
	*stream
	rank rank
}

// A rank is a number of 128 bits, so that it can stand for a time or for a place in the log.
type rank struct{ high, low uint64 }

func rankOfTime(t actor.Instant) rank { return rank{high: uint64(t)} }

func rankOfPlace(p event.Place) rank {
	const itemBits = 16
	return rank{high: p.Segment, low: uint64(p.Offset)<<itemBits | uint64(p.Item)}
}

// add does what heap.Push does, without the allocation for an interface value.
func (h *streamHeap) add(s *stream, r rank) {
	s.heap = h
	s.heapIndex = len(*h)
	*h = append(*h, rankedStream{s, r})
	heap.Fix(h, s.heapIndex)
}

func (h streamHeap) Len() int { return len(h) }

func (h streamHeap) Less(i, j int) bool {
	a, b := h[i].rank, h[j].rank
	return a.high < b.high || a.high == b.high && a.low < b.low
}

func (h streamHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].heapIndex = i
	h[j].heapIndex = j
}

// Push completes heap.Interface, and is never called: see add.
func (h *streamHeap) Push(any) { panic("group: streamHeap.Push is not used") }

func (h *streamHeap) Pop() any {
	last := len(*h) - 1
	s := (*h)[last].stream
	s.heap = nil
	(*h)[last] = rankedStream{}
	*h = (*h)[:last]
	return s
}
