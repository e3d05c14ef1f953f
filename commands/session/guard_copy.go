package session

import (
	"cmp"
	"slices"

	"github.com/google/uuid"

	"sierradb/commands/internal/link"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/core/status"
	"sierradb/internal/base/guard"
)

// The store gets a copy of a module's request, so that the module can't change what was checked. The copy has the order
// and the defaults that the built-in commands establish while they parse. The module's slices stay as they are, since
// commands of other connections may share them.

// waitMax is the longest time that a request may name.
const waitMax = link.BlockMax * actor.Millisecond

// copyRequest puts a copy in the place of the module's request.
func (c *call) copyRequest() {
	r := &c.req
	if r.append != nil {
		r.ownAppend = r.append
		r.append = &event.Append{Transaction: guard.CopyTransaction(r.append.Transaction)}
		return
	}
	q := *r.query
	q.Selection = guard.CopySelection(q.Selection)
	q.Filter = guard.CopyFilter(q.Filter) // a replica may read it after the query is done
	q.Timeout = min(q.Timeout, waitMax)
	q.Status = copyStatus(nil, q.Status)
	if scansAsPage(&q) && q.To == 0 { // the package commands promises that such a scan reads to the end
		q.To = event.NoVersion
	}
	if q.Pull != nil {
		q.Pull.Sources = cloneSources(q.Pull.Sources)
	}
	if q.Sink != nil {
		q.Sink = &guardedSink{c: c, sink: q.Sink}
	}
	if q.Group != nil {
		c.prepareGroup(q.Group)
	}
	if d := q.Deletion; d != nil { // the store adds to these
		d.Rules = nil
		d.Nodes = nil
	}
	r.ownQuery = r.query
	r.query = &q
}

// copyStatus copies a request, and returns the copy. That is to if it has the same type, and otherwise a new one.
func copyStatus(to, from event.StatusRequest) event.StatusRequest {
	switch from := from.(type) {
	case *status.Survey:
		return copyInto(to, from)
	case *status.ClientsRequest:
		return copyInto(to, from)
	case *status.FailuresRequest:
		return copyInto(to, from)
	case *status.ChangeRequest:
		return copyInto(to, from)
	}
	return nil
}

func copyInto[T any](to any, from *T) *T {
	copied, _ := to.(*T)
	if copied == nil {
		copied = new(T)
	}
	*copied = *from
	return copied
}

// scansAsPage reports whether the store serves a scan as it does EPREAD, which has no upper bound.
func scansAsPage(q *event.Query) bool {
	scans := q.Kind == event.ScanStream || q.Kind == event.ScanPartition
	return scans && !q.Reverse && (q.Wait || q.Filter != nil || q.WithTrimmed.IsAsked)
}

// cloneSources returns a deep copy: a replica may still read the sources of a query that is done.
func cloneSources(sources []event.Source) []event.Source {
	sources = slices.Clone(sources)
	for i := range sources {
		s := &sources[i]
		if s.Stream == nil {
			s.Home = false
			continue
		}
		s.Stream = &event.StreamKey{Key: s.Stream.Key, ID: s.Stream.ID}
		if s.Home && s.Stream.Key == uuid.Nil {
			s.Stream.Key = route.HomeOf(s.Stream.ID)
		}
	}
	return sources
}

// prepareGroup changes a group request in place, because the store and the module's sink communicate through it.
func (c *call) prepareGroup(g *event.GroupRequest) {
	g.Group.Filter = *guard.CopyFilter(&g.Group.Filter)
	g.Group.Revision = 0                     // the store counts it
	if g.Group.Timeout > actor.Millisecond { // the catalog stores milliseconds, and compares a repeated request with that
		g.Group.Timeout -= g.Group.Timeout % actor.Millisecond
	}
	g.Reason = event.CutText(g.Reason, event.ReasonMax)
	g.Bytes = cmp.Or(max(g.Bytes, 0), c.s.o.ReplyMax)
	// The store adds to these.
	g.Count = 0
	g.State = event.GroupState{}
	g.Held = nil
}

// copyAnswer hands the module the answer to the copy of its request.
func (c *call) copyAnswer() {
	switch r := &c.req; {
	case r.ownAppend != nil:
		own := r.ownAppend.Transaction
		copy(own.Events, r.append.Transaction.Events)
		*r.ownAppend = *r.append
		r.ownAppend.Transaction.Events = own.Events
		r.ownAppend.Transaction.Unless = own.Unless
		r.ownAppend.Transaction.Key = own.Key
		r.ownAppend.Transaction.Home = own.Home
	case r.ownQuery != nil:
		own := *r.ownQuery
		endAtBound(r.query)
		*r.ownQuery = *r.query
		r.ownQuery.Selection = own.Selection
		r.ownQuery.Partition = r.query.Partition
		r.ownQuery.Sink = own.Sink
		r.ownQuery.Filter = own.Filter
		r.ownQuery.Status = copyStatus(own.Status, r.query.Status)
		if r.query.Pull != nil {
			unsharePull(r.query.Pull)
		}
	}
}

// unsharePull gives a pull its own slices. Replicas, the reporter and the connection's next page read those of a page
// that has ended, while a module may reuse its own.
func unsharePull(p *event.Pull) {
	p.Sources = cloneSources(p.Sources)
	p.Next.Places = slices.Clone(p.Next.Places)
	p.Numbers = slices.Clone(p.Numbers)
}

// endAtBound corrects the answer to a scan that the store has continued beyond To.
func endAtBound(q *event.Query) {
	sink, _ := q.Sink.(*guardedSink)
	if scansAsPage(q) && q.From <= q.To && (q.Next > q.To || sink != nil && sink.beyondTo) {
		q.More = false
		q.Next = q.To + 1
	}
}

// guardedSink passes events to the sink of a module. It ends the query once the module has failed, and a scan at To.
type guardedSink struct {
	c        *call
	sink     event.Sink
	beyondTo bool // it has refused an event after To
}

func (g *guardedSink) Event(ev *event.Event) (taken bool) {
	if q := g.c.req.query; scansAsPage(q) {
		number := uint64(ev.Sequence)
		if q.Kind == event.ScanStream {
			number = uint64(ev.Version)
		}
		if number > q.To {
			g.beyondTo = true
			return false
		}
	}
	defer g.c.enterModule(true).LeaveModule()
	defer g.c.contain()
	return g.c.fault == nil && g.sink.Event(ev)
}
