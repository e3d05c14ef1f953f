package world

import (
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/sim/internal/checker"
	"sierradb/sim/plan"
)

// WallClock is the history of a machine's wall clock, to check times that the node
// chose.
type WallClock struct {
	Periods []clockPeriod // in the order in which they began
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
func (c *WallClock) drift(now actor.Instant, millis, gain int64) {
	c.Periods = append(c.Periods, clockPeriod{now, millis, gain, now})
}

// jump begins a period with the clock moved by millis.
func (c *WallClock) jump(now actor.Instant, millis int64) {
	p := c.Periods[len(c.Periods)-1]
	p.millis += millis
	p.from = now
	c.Periods = append(c.Periods, p)
}

// MayHaveShown says whether the clock showed millis at some time between two instants,
// both included. A time outside the range of timestamps counts as the nearest valid
// one.
func (c *WallClock) MayHaveShown(millis int64, from, to actor.Instant) bool {
	for i, p := range c.Periods {
		a, b := max(from, p.from), to
		if i+1 < len(c.Periods) {
			b = min(b, c.Periods[i+1].from)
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

// highest returns the highest time that the clock has shown from an instant until now.
func (c *WallClock) highest(since, now actor.Instant) (millis int64) {
	for i, p := range c.Periods {
		until := now
		if i+1 < len(c.Periods) {
			until = c.Periods[i+1].from
		}
		if since <= until {
			_, most := p.bounds(max(since, p.from), until)
			millis = max(millis, most)
		}
	}
	return millis
}

// highestReading returns the highest sum of a time that the clock has shown and the time that has passed since. Within
// a period that sum only rises or only falls.
func (c *WallClock) highestReading(now actor.Instant) (millis int64) {
	for i, p := range c.Periods {
		until := now
		if i+1 < len(c.Periods) {
			until = c.Periods[i+1].from
		}
		for _, at := range []actor.Instant{p.from, until} {
			millis = max(millis, p.at(int64((at-p.since)/actor.Millisecond))+int64((now-at)/actor.Millisecond))
		}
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

// TrueClock is the true time of a run, from which the wall clocks of the machines may differ.
type TrueClock struct {
	*checker.Run
	w *World

	suspends []plan.Fault // that have struck, with the instant of that
}

// TrueTime returns the true time at an instant, in milliseconds.
func (tc *TrueClock) TrueTime(at actor.Instant) int64 {
	millis := WallStart + int64(at/actor.Millisecond)
	for _, f := range tc.suspends {
		if f.At <= at {
			millis += f.Arg
		}
	}
	return millis
}

// LatestTime returns the latest time that a bucket may go by now: the true one, unless the clocks are wild. Then a
// node may have counted on from any time that a clock has shown.
func (tc *TrueClock) LatestTime() int64 {
	if now := tc.Sched.Now(); tc.clocksAreWild() {
		return tc.Model.LatestWall() + int64(now/actor.Millisecond)
	}
	return tc.TrueTime(tc.Sched.Now()) + 2 // each estimate of a clock is rounded
}

// LatestTimeSince returns the latest time that a bucket may have trusted since an instant. A single node trusts only
// what its clock shows.
func (tc *TrueClock) LatestTimeSince(since actor.Instant) int64 {
	if len(tc.w.Machines) > 1 {
		return tc.LatestTime()
	}
	return tc.w.Machines[0].Clock.highest(since, tc.Sched.Now())
}

// clocksAreWild says whether the plan has faults of clocks against which nothing is promised: small jumps, drift, and
// those of a majority.
func (tc *TrueClock) clocksAreWild() bool { return tc.Plan.Has(plan.ClockJump, plan.ClockDrift) }

// readingCountsMillis is for how long the manual lets the last report of a clock count.
const readingCountsMillis = 10_000

// latestReading returns the highest time that a node may take the clock of another one to show.
func (tc *TrueClock) latestReading() (millis int64) {
	if len(tc.w.Machines) == 1 {
		return 0
	}
	for _, m := range tc.w.Machines {
		millis = max(millis, m.Clock.highestReading(tc.Sched.Now()))
	}
	return min(millis, tc.Model.LatestWall()+readingCountsMillis)
}

func (m *Machine) setClock(millis int64) {
	if by := millis - m.Process.Wall(); by != 0 {
		m.Process.JumpWall(by)
		m.Clock.jump(m.World.Sched.Now(), by)
		m.Logf("the wall clock jumps by %d ms", by)
	}
}
