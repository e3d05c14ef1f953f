package session

import (
	"errors"

	"sierradb/commands"
	"sierradb/core/event"
)

// A command with AFTER_TICK runs only when the node's clock has passed all committed events up to that tick (contract
// D13). The tick is a client's input, so it never sets the clock: any user could move the clocks of all nodes ahead,
// and restores and the archive measure time by them. Instead the node reads from the buckets. A read is linearizable,
// so the clock passes the ticks of all that the bucket had committed.

// isBehind reports whether the node's clock has not reached a tick.
func (s *Session) isBehind(tick int64) bool { return tick > 0 && s.env.NextTick() < tick }

// A catchUp stands in for a command whose AFTER_TICK is ahead of the node's clock. It reads from the buckets, and then
// runs that command.
type catchUp struct {
	commands.Command
	c           *call
	tick        int64
	transaction *event.Transaction // of the command; nil if it is no append
	query       event.Query
}

func (u *catchUp) Run(*commands.Call) {
	u.c.s.env.Hooks.Sometimes("commands/clock-catches-up")
	if u.transaction != nil {
		u.countEarly()
	}
	u.read(0)
}

// countEarly counts the memory of an append that waits, so that the session takes no further commands beyond its limit.
func (u *catchUp) countEarly() {
	c, t := u.c, u.transaction
	c.countedEarly = copiedBytes(t)
	c.s.countBytes(c, c.countedEarly)
	c.s.countEvents(c, t)
}

// read asks for the last sequence of a partition. The first partitions are in one bucket each.
func (u *catchUp) read(p event.PartitionID) {
	u.query = event.Query{Selection: event.Selection{Kind: event.LastSequence, Partition: p}}
	u.c.next = request{query: &u.query, sequential: true, catchesUp: true}
}

func (u *catchUp) Done(*commands.Call) {
	c, s := u.c, u.c.s
	next := int(u.query.Partition) + 1
	// Corruption that no replica can repair must not hold up the appends to other buckets for ever.
	failed := u.query.Err != nil && !errors.Is(u.query.Err, event.ErrCorrupt)
	switch {
	case !s.isBehind(u.tick), !failed && next == min(s.partitions, len(s.requests.reads)):
		c.cmd = u.Command
		c.requests = 0
		c.cmd.Run(&c.api)
	case failed:
		c.cmd = nil // it is not reused, since it still refers to its arguments
		c.api.Fail(commands.Errorf(commands.Unavailable,
			"the clock of this node is behind AFTER_TICK, and can't catch up with bucket %d: %v",
			s.store.Bucket(u.query.Partition), u.query.Err))
	default:
		u.read(event.PartitionID(next))
	}
}
