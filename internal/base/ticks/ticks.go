// Package ticks is the clock by which the transactions of different buckets are ordered (contract D13).
//
// A node has one [Clock]. It runs with the monotonic time, and each tick that another node sends sets it forward, as
// Lamport describes for physical clocks (1978). So it is behind the clock of another node by less than a message
// takes. A tick is no time of day, and nothing expires by it.
package ticks

import (
	"sync/atomic"

	"sierradb/core/actor"
)

const (
	// Max is the highest tick that a node accepts from outside. A clock can run for 70 years from there.
	Max = 3 << 61
	// startMax is the highest wall clock time, in milliseconds, at which a clock starts: the year 2109.
	startMax = 1 << 42
	// nodesMax is for how many nodes a clock keeps the last tick. A cluster has no more.
	nodesMax = 1024
)

// Clock implements [actor.Clock]. It is safe for concurrent use.
type Clock struct {
	offset atomic.Int64 // from the monotonic time to ticks
	last   atomic.Int64 // the highest tick that was given, heard or passed
	heard  atomic.Bool
	ofNode [nodesMax]atomic.Int64 // the last tick that has come from each other node
}

// New returns a clock that shows a wall clock time, in milliseconds, at the monotonic time 0. That start only orders
// what nodes store before they have heard each other.
func New(wall int64) *Clock {
	c := new(Clock)
	c.offset.Store(min(max(wall, 1), startMax) * int64(actor.Millisecond))
	return c
}

// Next implements [actor.Clock].
func (c *Clock) Next(now actor.Instant) int64 {
	for {
		last := c.last.Load()
		if next := max(last+1, int64(now)+c.offset.Load()); c.last.CompareAndSwap(last, next) {
			return next
		}
	}
}

// Pass implements [actor.Clock]. It leaves the offset alone: a stored tick may be ahead of every clock, and clocks that
// followed it would gain on each other.
func (c *Clock) Pass(tick int64) { raise(&c.last, min(tick, Max)) }

// HasHeard implements [actor.Clock].
func (c *Clock) HasHeard() bool { return c.heard.Load() }

// PassedBy implements [actor.Clock].
func (c *Clock) PassedBy(node uint32) int64 {
	if node >= nodesMax {
		return 0
	}
	return c.ofNode[node].Load()
}

// Read returns what the clock shows. No tick that the clock has given or passed exceeds it.
func (c *Clock) Read(now actor.Instant) int64 { return max(c.last.Load(), int64(now)+c.offset.Load()) }

// Tell returns the tick to send to another node. All later ticks exceed it, also those of an actor whose turn has begun
// before now, because the other node relies on that: see [Clock.PassedBy].
func (c *Clock) Tell(now actor.Instant) int64 {
	tick := c.Read(now)
	raise(&c.last, tick)
	return tick
}

// Hear sets the clock forward to the tick of another node. now must be read after the tick has arrived, or the clock
// would gain.
func (c *Clock) Hear(now actor.Instant, node uint32, tick int64) {
	c.Resume(now, tick)
	if node < nodesMax {
		c.ofNode[node].Store(tick) // not the highest, since the node may have started again with a lower clock
	}
	if !c.heard.Load() {
		c.heard.Store(true)
	}
}

// Resume sets the clock forward to a tick that the node has stored before it started.
func (c *Clock) Resume(now actor.Instant, tick int64) {
	raise(&c.offset, min(tick, Max)-int64(now))
	c.Pass(tick)
}

func raise(v *atomic.Int64, to int64) {
	for old := v.Load(); old < to && !v.CompareAndSwap(old, to); {
		old = v.Load()
	}
}
