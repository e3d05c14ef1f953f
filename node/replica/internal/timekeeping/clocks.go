package timekeeping

import (
	"slices"
	"sync/atomic"

	"sierradb/core/actor"
)

// Clocks holds what the clocks of the other nodes showed in their last reports. The reporter writes it, and all
// replicas of the node read it. The zero Clocks has heard of none.
type Clocks struct{ byNode atomic.Pointer[[]heardClock] }

type heardClock struct {
	wall int64         // milliseconds since 1970; 0: it was never heard
	at   actor.Instant // when the report arrived
}

// Note takes the clock in a report that has just arrived.
func (c *Clocks) Note(node int, wall int64, now actor.Instant) {
	var all []heardClock
	if old := c.byNode.Load(); old != nil {
		all = slices.Clone(*old)
	}
	all = append(all, make([]heardClock, max(node+1-len(all), 0))...)
	all[node] = heardClock{wall, now}
	c.byNode.Store(&all)
}

// read returns what the clock of a node shows now, if it was heard at since or later.
func (c *Clocks) read(node uint32, since, now actor.Instant) (wall int64, ok bool) {
	all := c.byNode.Load()
	if all == nil || int(node) >= len(*all) {
		return 0, false
	}
	h := (*all)[node]
	return h.wall + millis(now-h.at), h.wall > 0 && h.at >= since
}

func millis(t actor.Instant) int64 { return int64(t / actor.Millisecond) }
