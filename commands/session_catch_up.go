package commands

import (
	"errors"
	"math"

	"sierradb/core/event"
)

// A command with AFTER_TICK runs only when the node's clock has passed all committed events up to that tick (contract
// D13). The tick is a client's input, so it never sets the clock: any user could move the clocks of all nodes ahead,
// and restores and the archive measure time by them. Instead the node reads from the buckets. A read is linearizable,
// so the clock passes the ticks of all that the bucket had committed.

// readAfterTick reads the value of AFTER_TICK.
func (a *Args) readAfterTick() { a.afterTick = int64(a.number("tick", math.MaxInt64)) }

// isBehind reports whether the node's clock has not reached a tick.
func (s *Session) isBehind(tick int64) bool { return tick > 0 && s.env.NextTick() < tick }

// A catchUp stands in for a command whose AFTER_TICK is ahead of the node's clock. It reads from the buckets, and then
// runs that command.
type catchUp struct {
	Command
	tick  int64
	query event.Query
}

func (u *catchUp) Run(call *Call) {
	call.s.env.Hooks.Sometimes("commands/clock-catches-up")
	switch cmd := u.Command.(type) {
	case *emappend:
		u.countEarly(call, &cmd.req.Transaction)
	case *eappend:
		u.countEarly(call, &cmd.req.Transaction)
	}
	u.read(call, 0)
}

// countEarly counts the memory of an append that waits, so that the session takes no further commands beyond its limit.
func (u *catchUp) countEarly(call *Call, t *event.Transaction) {
	call.countedEarly = copiedBytes(t)
	call.s.countBytes(call, call.countedEarly)
	call.s.countEvents(call, t)
}

// read asks for the last sequence of a partition. The first partitions are in one bucket each.
func (u *catchUp) read(call *Call, p event.PartitionID) {
	u.query = event.Query{Selection: event.Selection{Kind: event.LastSequence, Partition: p}}
	call.next = request{query: &u.query, sequential: true, catchesUp: true}
}

func (u *catchUp) Done(call *Call) {
	s := call.s
	next := int(u.query.Partition) + 1
	// Corruption that no replica can repair must not hold up the appends to other buckets for ever.
	failed := u.query.Err != nil && !errors.Is(u.query.Err, event.ErrCorrupt)
	switch {
	case !s.isBehind(u.tick), !failed && next == min(s.partitions, len(s.requests.reads)):
		call.cmd = u.Command
		call.requests = 0
		call.cmd.Run(call)
	case failed:
		call.cmd = nil // it is not reused, since it still refers to its arguments
		call.Fail(Errorf(Unavailable, "the clock of this node is behind AFTER_TICK, and can't catch up with bucket %d: %v",
			s.store.Bucket(u.query.Partition), u.query.Err))
	default:
		u.read(call, event.PartitionID(next))
	}
}
