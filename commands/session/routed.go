package session

import (
	"sierradb/commands"
	"sierradb/core/event"
)

// A client that reads here, and appends through its usual node, must get the order that a read at that node would give
// (contract D13): whatever anybody appends through that node afterwards comes after the events that were read. So this
// node shows only events whose ticks the usual node is known to have passed. For any other, the client reads at the
// usual node, whose clock then passes the tick.

// showsTooNew reports whether the answer to a routed read has an event that the usual node may not have heard of.
func (c *call) showsTooNew(q *event.Query) bool {
	if c.usualNode == nil || q.Err != nil || q.Kind != event.ScanStream && q.Kind != event.LastVersion {
		return false
	}
	clock := c.s.env.Clock
	return clock != nil && q.Tick > clock.PassedBy(*c.usualNode)
}

func errTooNew(usualNode uint32) error {
	return commands.Errorf(commands.TooNew,
		"the reply has an event that node %d may not have heard of yet: send the read to that node", usualNode)
}
