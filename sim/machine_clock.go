package sim

import (
	"sierradb/core/actor"
	"sierradb/core/event"
)

// wallClock is the history of a machine's wall clock, to check times that the node
// chose.
type wallClock struct {
	periods []clockPeriod // in the order in which they began
}

// clockPeriod is a time without jumps or changes of the drift. The clock shows what it
// would show had it been at millis at since, and gained gain milliseconds in each whole
// second from then on.
type clockPeriod struct {
	since        actor.Instant
	millis, gain int64
	from         actor.Instant // when the period began; since may be earlier, as a jump does not restart the seconds
}

// drift begins a period: the clock shows millis and gains gain milliseconds a second.
func (c *wallClock) drift(now actor.Instant, millis, gain int64) {
	c.periods = append(c.periods, clockPeriod{now, millis, gain, now})
}

// jump begins a period with the clock moved by millis.
func (c *wallClock) jump(now actor.Instant, millis int64) {
	p := c.periods[len(c.periods)-1]
	p.millis += millis
	p.from = now
	c.periods = append(c.periods, p)
}

// mayHaveShown says whether the clock showed millis at some time between two instants,
// both included. A time outside the range of timestamps counts as the nearest valid
// one.
func (c *wallClock) mayHaveShown(millis int64, from, to actor.Instant) bool {
	for i, p := range c.periods {
		a, b := max(from, p.from), to
		if i+1 < len(c.periods) {
			b = min(b, c.periods[i+1].from)
		}
		if a > b {
			continue
		}
		least, most := p.bounds(a, b)
		if clampWall(least) <= millis && millis <= clampWall(most) {
			return true
		}
	}
	return false
}

// highest returns the highest time that the clock has shown until now.
func (c *wallClock) highest(now actor.Instant) (millis int64) {
	for i, p := range c.periods {
		until := now
		if i+1 < len(c.periods) {
			until = c.periods[i+1].from
		}
		_, most := p.bounds(p.from, until)
		millis = max(millis, most)
	}
	return millis
}

func clampWall(millis int64) int64 { return min(max(millis, 0), event.TimestampMax) }

// bounds returns the lowest and the highest time that the clock showed between two
// instants of the period. It gains in jumps at whole seconds, so the extremes are at
// the ends and around the first and the last jump.
func (p clockPeriod) bounds(from, to actor.Instant) (least, most int64) {
	a, b := int64((from-p.since)/actor.Millisecond), int64((to-p.since)/actor.Millisecond)
	first, last := (a/1000+1)*1000, b/1000*1000
	least, most = p.at(a), p.at(a)
	for _, t := range []int64{b, first - 1, first, last - 1, last} {
		if a <= t && t <= b {
			least, most = min(least, p.at(t)), max(most, p.at(t))
		}
	}
	return least, most
}

// at is what the clock showed so many milliseconds after since.
func (p clockPeriod) at(passed int64) int64 { return p.millis + passed + passed/1000*p.gain }
