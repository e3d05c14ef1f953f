package sched

import (
	"math"

	"sierradb/core/actor"
	"sierradb/internal/base/ticks"
)

// tickClock is the clock for ticks in one life of a process. Its monotonic time may run at another rate than the
// virtual time, which timers and deadlines keep.
type tickClock struct {
	*ticks.Clock
	since, shown actor.Instant // at the instant since, the monotonic time was shown
	rate         int64         // in thousandths
	step         actor.Instant // its resolution
	// fastest has, by node, the least time that a message with a tick has taken from there since Sched.clocksMoved.
	fastest map[int]actor.Instant
}

func (c *tickClock) at(now actor.Instant) actor.Instant {
	return (c.shown + (now-c.since)*actor.Instant(c.rate)/1000) / c.step * c.step
}

// Next implements [actor.Clock].
func (c *tickClock) Next(now actor.Instant) int64 { return c.Clock.Next(c.at(now)) }

func (p *Process) uptime() actor.Instant { return p.s.now - p.started }

// startClock gives a new life its clock.
func (p *Process) startClock() {
	p.clock = &tickClock{Clock: ticks.New(p.Wall() + p.ClockSkew), rate: 1000, fastest: make(map[int]actor.Instant)}
	p.clock.step, p.s.drifted = max(p.ClockStep, 1), p.s.drifted || p.ClockStep > 0
	p.s.moveClocks()
}

// ResumeClock sets the clock forward to the highest tick that the node has stored.
func (p *Process) ResumeClock(tick int64) { p.clock.Resume(p.clock.at(p.uptime()), tick) }

// DriftTicks lets the clock for ticks run at so many thousandths of its speed, until this life ends.
func (p *Process) DriftTicks(rate int64) {
	if c := p.clock; p.alive {
		c.shown = c.at(p.uptime())
		c.since = p.uptime()
		c.rate = rate
		p.s.drifted = true
	}
}

// moveClocks notes that a clock may have got ahead of all others.
func (s *Sched) moveClocks() {
	s.clocksMoved = s.now
	for _, p := range s.processes {
		if p.clock != nil {
			clear(p.clock.fastest)
		}
	}
}

// carriedTick is the tick that a message carries.
type carriedTick struct {
	tick int64
	life int // of the sender
}

// ClockShows returns the tick below which the process gives none any more.
func (p *Process) ClockShows() int64 { return p.clock.Read(p.clock.at(p.uptime())) }

func (p *Process) readTick() carriedTick {
	return carriedTick{p.clock.Tell(p.clock.at(p.uptime())), p.Life}
}

// hear takes the tick of a message that another process has sent at an instant.
func (p *Process) hear(from *Process, t carriedTick, sent actor.Instant) {
	c := p.clock
	c.Hear(c.at(p.uptime()), uint32(from.Node()), t.tick)
	if t.life != from.Life {
		p.s.moveClocks()
	} else if took, ok := c.fastest[from.Node()]; sent >= p.s.clocksMoved && (!ok || p.s.now-sent < took) {
		c.fastest[from.Node()] = p.s.now - sent
	}
}

// ClockLag bounds how far the clock of the process is behind that of any other, from an instant on until now. It
// follows from the messages alone, and is the highest Instant if they prove nothing.
func (p *Process) ClockLag() (lag, since actor.Instant) {
	for _, o := range p.s.processes {
		took, ok := p.clock.fastest[o.Node()]
		if p.s.drifted || !ok && o != p && o.Life > 0 {
			return math.MaxInt64, 0
		}
		lag = max(lag, took)
	}
	return lag, p.s.clocksMoved
}
