// Package group shares the events of one bucket among the consumers of a group. A [Group] is what the bucket's leader
// knows of the group: which events are open (not acknowledged yet), which consumer holds them, and which events are
// parked because they have failed too often.
//
// The package does no I/O and reads no clock. node/coordinator offers a Group the events of the log, passes on the
// requests of consumers, and stores the group's [Progress], from which the next leader resumes.
//
// # The path of an event
//
// The open events of a stream form a list. One consumer at a time holds the first events of that list, under a lease,
// so the events of a stream are handled in order. Acknowledging an event also acknowledges the earlier events of its
// lease. The arrows are methods of Group:
//
//	       Offer          Deal           Ack
//	log ---------> ready ------> leased -----> done
//	               ^   ^           |
//	        Expire |   +-----------+ Fail, Return, Postpone, Leave, Expire
//	               |               |
//	            delayed <----------+ with a delay
//	                               |
//	             parked <----------+ after the last try; Revive and Reopen make the event ready again
//
// # Memory
//
// A group keeps no content of events, and only a window of open events. A delayed stream could fill that window and
// stop all other streams. Such a stream therefore leaves its later events in the log, and the group asks for these
// events again when their turn has come (rest.go). So does a stream that a parked event holds (holding.go).
// Events that wait for their due times stay in the index (due.go).
//
// # Words
//
// The head is the place of the last event that was offered. To deal is to hand out events to a consumer. A holder is
// the connection of a consumer. A receipt is current while its lease lasts, and late afterwards. An event is finished
// when it is acknowledged, parked or trimmed. An event is missed if it was trimmed before it was acknowledged,
// unless a trim has also erased it: an erasure is deliberate, and no fault of the group.
package group

import (
	"sierradb/core/actor"
	"sierradb/core/event"
)

// Options are the settings of a Group.
type Options struct {
	*event.Group
	Window int    // how many open events are kept; a Progress may have twice as many entries
	Lease  uint32 // leases are counted from this random number, so that the leases of another leader don't match

	// ErasedBelow returns the version below which a trim has erased the events of a stream. It may be nil.
	ErasedBelow func(event.PartitionID, event.StreamKey) event.Version
}

// Group is the state of a consumer group in one bucket.
type Group struct {
	opts Options

	head    event.Place  // all events up to this place were offered
	touched event.Place  // no event after this place was handed out or finished
	dueHead event.DueKey // see due.go

	open    map[event.Ref]*openEvent
	streams map[event.StreamKey]*stream
	all     []*stream // the values of streams, in a deterministic order

	// Each stream with events in memory is in one of these heaps.
	ready   streamHeap // the first event may be handed out; ordered by the place of that event
	leased  streamHeap // a consumer holds the first events; ordered by the end of the lease
	delayed streamHeap // the first event has to wait; ordered by the end of the delay

	toRefill    []*stream // streams that may need the events which they have left in the log
	readyEvents int       // how many events the streams in ready have
	rests       int       // how many streams have left events in the log

	parking     parking
	holding     holding
	moves       Moves
	leftOut     map[event.Ref]struct{} // the events that were parked before the last move
	history     History
	missed      uint64 // how many events up to the head were trimmed before they were done
	missedAhead uint64 // how many events after the head are trimmed, and will not be offered
	reasonBytes int    // the size of the reasons of all open events

	changed bool // something other than the head has changed since the last Progress
	moved   bool // the head has moved since the last Progress
}

// New returns a group that has no open events, and wants the events after head.
func New(o Options, head event.Place) *Group {
	return &Group{
		opts: o, head: head, touched: head, changed: true, moves: Moves{Number: o.Move.Number},
		open: make(map[event.Ref]*openEvent), streams: make(map[event.StreamKey]*stream),
	}
}

// Update sets the number of tries, and the timeout of the leases that begin from now on.
func (g *Group) Update(timeout actor.Instant, tries int) {
	def := *g.opts.Group
	def.Timeout = timeout
	def.Tries = tries
	g.opts.Group = &def
}

// Refilter sets the filter for the events that are offered or read again from now on. Open events stay open,
// but Deal gives up those of a prefix that the filter lacks.
func (g *Group) Refilter(f event.Filter, revision uint64) {
	def := *g.opts.Group
	def.Filter = f
	def.Revision = revision
	g.NoteSkipped(g.head)
	g.opts.Group = &def
}

// Timeout returns how long a lease lasts.
func (g *Group) Timeout() actor.Instant { return g.opts.Timeout }

// Tries returns how often an event is tried before it is parked.
func (g *Group) Tries() int { return g.opts.Tries }

// Head returns the place of the last event that was offered.
func (g *Group) Head() event.Place { return g.head }

// Ready returns how many events could be handed out now, and how many streams these events belong to.
func (g *Group) Ready() (events, streams int) { return g.readyEvents, g.ready.Len() }

// Len returns how many open events the group has in memory.
func (g *Group) Len() int { return len(g.open) }

// refsPerEvent is about how many references to parked events take as much memory as one open event.
const refsPerEvent = 16

// Size returns the memory that the group takes, in units of one open event.
func (g *Group) Size() int {
	return len(g.open) + (len(g.parking.recent)+len(g.leftOut))/refsPerEvent + g.HoldsSize()
}

// Room returns how many more events the group takes. If the window is full, delayed streams first leave their later
// events in the log, because one delayed stream could otherwise stop all other streams.
func (g *Group) Room() int {
	if g.freeInWindow() <= 0 {
		g.shedAll(g.delayed)
	}
	return max(g.freeInWindow(), 0)
}

// freeInWindow returns how many more entries the window has room for. The result may be negative.
func (g *Group) freeInWindow() int {
	return g.opts.Window - len(g.open) - g.rests - len(g.parking.unrecorded)
}
