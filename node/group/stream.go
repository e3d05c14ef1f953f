package group

import (
	"container/heap"

	"sierradb/core/actor"
	"sierradb/core/event"
)

// stream is a stream that has open events.
type stream struct {
	key       event.StreamKey
	partition event.PartitionID
	items     []*item // in the order in which they are handed out
	rest      *rest   // nil: items are all

	// The first out items are with a consumer.
	out      int
	lease    uint32
	holder   uint64
	consumer string
	renewed  actor.Instant // when the lease began, or last began again
	spared   bool          // the end of the lease costs no try, see Group.Spare

	// waitEnd is when the last wait ends that a consumer has asked for with [Group.Postpone].
	waitEnd actor.Instant

	due     actor.Instant // the end of the lease, or of the delay
	in      *queue        // nil if it has no items
	at      int           // index in that
	nth     int           // index in Group.all
	counted int           // in Group.waiting
	hungry  bool          // it is in Group.hungry
}

// isWaiting says whether the stream is delayed at a consumer's request, and not after a failure.
func (s *stream) isWaiting() bool {
	return s.out == 0 && len(s.items) > 0 && s.items[0].notBefore != 0 && s.items[0].notBefore == s.waitEnd
}

// put brings a stream to where it belongs after a change. A stream without open events is dropped from memory.
func (g *Group) put(s *stream) {
	if s.in != nil {
		heap.Remove(s.in, s.at)
	}
	g.waiting, s.counted = g.waiting-s.counted, 0
	switch {
	case s.out > 0:
		g.held.add(s, uint64(s.due), 0)
	case len(s.items) > 0 && s.items[0].notBefore != 0:
		s.due = s.items[0].notBefore
		g.delayed.add(s, uint64(s.due), 0)
	case len(s.items) > 0:
		g.waiting, s.counted = g.waiting+len(s.items), len(s.items)
		first := s.items[0].place
		g.ready.add(s, first.Segment, uint64(first.Offset)<<16|uint64(first.Item))
	case s.rest == nil:
		last := g.all[len(g.all)-1]
		g.all[s.nth], last.nth = last, s.nth
		g.all[len(g.all)-1], g.all = nil, g.all[:len(g.all)-1]
		delete(g.streams, s.key)
	}
	if g.isHungry(s) && !s.hungry {
		s.hungry, g.hungry = true, append(g.hungry, s)
	}
}

// queue is a heap of streams. Their ranks stand in it, since following pointers would take most of a group's time.
type queue []ranked

type ranked struct {
	*stream
	major, minor uint64
}

func (q *queue) add(s *stream, major, minor uint64) {
	s.in, s.at, *q = q, len(*q), append(*q, ranked{s, major, minor})
	heap.Fix(q, s.at)
}

func (q queue) Len() int { return len(q) }

func (q queue) Less(i, j int) bool {
	return q[i].major < q[j].major || q[i].major == q[j].major && q[i].minor < q[j].minor
}

func (q queue) Swap(i, j int) {
	q[i], q[j] = q[j], q[i]
	q[i].at, q[j].at = i, j
}

// Push completes heap.Interface. Nobody calls it: add does the same without an allocation.
func (q *queue) Push(any) { panic("group: queue.Push is not used") }

func (q *queue) Pop() any {
	last := len(*q) - 1
	s := (*q)[last].stream
	s.in, (*q)[last], *q = nil, ranked{}, (*q)[:last]
	return s
}
