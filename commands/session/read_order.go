package session

import (
	"cmp"
	"math"

	"sierradb/core/event"
)

// Of two reads of a connection, the later one never shows an older state of a partition (contract D4).
//
// The reads of one partition are sent side by side, and are mostly answered in order. The session repeats a read whose
// answer has come before an earlier read has ended, or from a shorter log. Reads of several partitions wait instead:
// see openRequests.
//
// If each read waited for the one before it, a pipeline would take a round trip between nodes for each read. Another
// node can't keep the order either: it does not know the sessions, so one cold read would hold up all clients of the
// asking node. Reads that each need several answers from the replica do run one at a time, and so do EGETs that
// alternate with other reads.

// A readScope says what a request can show of the partitions.
type readScope uint8

const (
	unordered    readScope = iota // it is no read of events, waits for events, or goes alone anyway
	onePartition                  // it reads Query.Partition
	oneEvent                      // it searches for an id, which any partition may have
	manyPartitions
	readScopes
)

// readOrder is the place of a read in the list of the open reads of its partition.
type readOrder struct {
	earlier, later *call

	round     int    // reads that are sent behind each other have the same; 0: it has not been sent
	least     uint64 // up to where the log has to be applied for its answer
	applied   uint64 // up to where it was; 0 before the first answer
	isFirst   bool   // it was sent after all earlier ones had ended, so any answer is in order
	isRefused bool   // the answer was out of order
}

// appliedUnknown stands for the log of a read that needed several answers, or got one without an index.
const appliedUnknown = math.MaxUint64

// scopeOf returns the scope of a request.
func (s *Session) scopeOf(r *request) readScope {
	if r.query.Wait || r.goesAlone() {
		return unordered
	}
	return kindOf(r.query).scope
}

// openRequest counts the request of c as open.
func (s *Session) openRequest(c *call) {
	s.requests.count(&c.req, 1)
	if c.req.scope != onePartition {
		return
	}
	if s.lastReads == nil {
		s.lastReads = make(map[event.PartitionID]*call)
	}
	if last := s.lastReads[c.req.query.Partition]; last != nil {
		last.req.order.later = c
		c.req.order.earlier = last
	}
	s.lastReads[c.req.query.Partition] = c
}

// closeRequest undoes openRequest. Only a read that has failed can end before an earlier one.
func (s *Session) closeRequest(c *call) {
	s.requests.count(&c.req, -1)
	s.mayStartWaiting = true
	if c.req.scope != onePartition {
		return
	}
	o := &c.req.order
	if o.earlier != nil {
		o.earlier.req.order.later = o.later
	}
	switch {
	case o.later != nil:
		o.later.req.order.earlier = o.earlier
		o.later.req.order.least = cmp.Or(o.applied, o.least)
	case o.earlier != nil:
		s.lastReads[c.req.query.Partition] = o.earlier
	default:
		delete(s.lastReads, c.req.query.Partition)
	}
}

// awaitsEarlier reports whether the answer to a read would probably be refused if the read were sent now.
func (o *readOrder) awaitsEarlier() bool {
	if o.earlier == nil {
		return false
	}
	e := &o.earlier.req.order
	return o.earlier.state != callSent || e.round <= o.round || max(e.least, e.applied) == appliedUnknown
}

// noteSent notes that the read is sent, perhaps again.
func (o *readOrder) noteSent() {
	o.applied = 0
	o.isRefused = false
	o.isFirst = o.earlier == nil
	if o.isFirst {
		o.round++
	} else {
		o.round = o.earlier.req.order.round
	}
}

// acceptsAnswer is the function for [Store.CheckAnswers].
func (s *Session) acceptsAnswer(q *event.Query, applied uint64) bool {
	if q.Token < s.head || q.Token >= s.tail {
		return true
	}
	r := &s.at(q.Token).req
	if r.query != q || r.scope != onePartition { // the store also makes queries of its own
		return true
	}
	switch o := &r.order; {
	case o.applied == 0 && !o.isFirst && (o.earlier != nil || applied < o.least):
		s.env.Hooks.Sometimes("commands/read-repeated")
		o.isRefused = true
	case o.applied == 0 && applied > 0:
		o.applied = applied
	default:
		o.applied = appliedUnknown
	}
	return !r.order.isRefused
}
