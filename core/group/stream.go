package group

import (
	"container/heap"
	"slices"
	"strings"

	"sierradb/core/actor"
	"sierradb/core/event"
)

// stream is what a group keeps of a stream that has open events.
type stream struct {
	key       event.StreamKey
	partition event.PartitionID
	events    []*openEvent // in the order in which they are handed out
	rest      *rest        // the later open events, which are left in the log; nil: there are none

	// The lease. The other fields of this block count only while leased is not 0.
	leased   int // how many of the first events a consumer holds
	lease    uint32
	holder   uint64
	consumer string
	renewed  actor.Instant // when the lease began, or was last renewed
	spared   bool          // the end of the lease costs no try, see Group.Spare

	due     actor.Instant // the end of the lease, or of the first event's delay
	waitEnd actor.Instant // the end of the last wait that a consumer has asked for with Group.Postpone

	// Where the Group lists the stream.
	heap         *streamHeap // nil if the stream has no events in memory
	heapIndex    int
	allIndex     int  // in Group.all
	readyEvents  int  // what the stream adds to Group.readyEvents
	isInToRefill bool // the stream is in Group.toRefill
}

// isDelayed reports whether no consumer holds the stream, and its first event has to wait.
func (s *stream) isDelayed() bool {
	return s.leased == 0 && len(s.events) > 0 && s.events[0].notBefore != 0
}

// isPostponed reports whether the stream is delayed at a consumer's request, and not after a failure.
func (s *stream) isPostponed() bool { return s.isDelayed() && s.events[0].notBefore == s.waitEnd }

// remove takes the event at an index out of the stream's list.
func (s *stream) remove(index int) { s.events = slices.Delete(s.events, index, index+1) }

// findStream returns the stream of an event, or nil if that stream has no open events.
func (g *Group) findStream(ev *event.Event) *stream {
	return g.streams[event.StreamKey{Key: ev.Key, ID: ev.Stream}]
}

// ensureStream returns the stream of an event, and adds that stream to the group if necessary.
func (g *Group) ensureStream(ev *event.Event) *stream {
	s := g.findStream(ev)
	if s == nil {
		key := event.StreamKey{Key: ev.Key, ID: strings.Clone(ev.Stream)}
		s = &stream{key: key, partition: ev.Partition, allIndex: len(g.all)}
		g.streams[key] = s
		g.all = append(g.all, s)
	}
	return s
}

// schedule moves a stream to the heap in which it belongs, and must be called after each change of the stream. A stream
// without open events is dropped from memory.
func (g *Group) schedule(s *stream) {
	for len(s.events) > 0 && s.events[0].mustPark {
		g.park(s.events[0], event.Failed, s.events[0].reason)
	}
	if s.heap != nil {
		heap.Remove(s.heap, s.heapIndex)
	}
	g.readyEvents -= s.readyEvents
	s.readyEvents = 0
	switch {
	case s.leased > 0:
		g.leased.add(s, rankOfTime(s.due))
	case s.isDelayed():
		s.due = s.events[0].notBefore
		g.delayed.add(s, rankOfTime(s.due))
	case len(s.events) > 0:
		s.readyEvents = len(s.events)
		g.readyEvents += s.readyEvents
		g.ready.add(s, g.rankOf(s.events[0]))
	case s.rest == nil:
		g.dropStream(s)
	}
	if s.needsRefill() && !s.isInToRefill {
		s.isInToRefill = true
		g.toRefill = append(g.toRefill, s)
	}
}

// dropStream removes a stream from the group. The last stream of Group.all takes the free index.
func (g *Group) dropStream(s *stream) {
	last := len(g.all) - 1
	g.all[last].allIndex = s.allIndex
	g.all[s.allIndex] = g.all[last]
	g.all[last] = nil
	g.all = g.all[:last]
	delete(g.streams, s.key)
}
