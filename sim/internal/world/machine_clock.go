package world

import (
	"slices"
	"strconv"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/sim/internal/model"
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

// readingCountsMillis is for how long the manual lets the last report of a clock count.
const readingCountsMillis = 10_000

// latestReading returns the highest time that a node may take the clock of another one to show.
func (w *World) latestReading() (millis int64) {
	if len(w.Machines) == 1 {
		return 0
	}
	for _, m := range w.Machines {
		millis = max(millis, m.Clock.highestReading(w.Sched.Now()))
	}
	return min(millis, w.Model.LatestWall()+readingCountsMillis)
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

// In a run with deletions and faults of clocks, an operator keeps some streams for a day, appends to them, and now and
// then says that the clock is right. When the faults are over, the operator corrects all clocks.

// clockRun is the true time of a run, and how far that operator is.
type clockRun struct {
	suspends    []plan.Fault  // that have struck, with the instant of that
	wrongUntil  actor.Instant // the plan's last wrong clock is corrected then
	CorrectedAt int64         // the true time at which all clocks were corrected for good; 0: they were not

	warnedAhead []event.BucketID // the buckets whose leaders have reported commit times that are ahead
}

// TrueTime returns the true time at an instant, in milliseconds.
func (w *World) TrueTime(at actor.Instant) int64 {
	millis := WallStart + int64(at/actor.Millisecond)
	for _, f := range w.suspends {
		if f.At <= at {
			millis += f.Arg
		}
	}
	return millis
}

// LatestTime returns the latest time that a bucket may go by now: the true one, unless the clocks are wild. Then a
// node may have counted on from any time that a clock has shown.
func (w *World) LatestTime() int64 {
	if now := w.Sched.Now(); w.clocksAreWild() {
		return w.Model.LatestWall() + int64(now/actor.Millisecond)
	}
	return w.TrueTime(w.Sched.Now()) + 2 // each estimate of a clock is rounded
}

// LatestTimeSince returns the latest time that a bucket may have trusted since an instant. A single node trusts only
// what its clock shows.
func (w *World) LatestTimeSince(since actor.Instant) int64 {
	if len(w.Machines) > 1 {
		return w.LatestTime()
	}
	return w.Machines[0].Clock.highest(since, w.Sched.Now())
}

// clocksAreWild says whether the plan has faults of clocks against which nothing is promised: small jumps, drift, and
// those of a majority.
func (w *World) clocksAreWild() bool { return w.Plan.Has(plan.ClockJump, plan.ClockDrift) }

// mayVoteAlone says whether the plan lets a bucket have a single voter.
func (w *World) mayVoteAlone() bool { return len(w.Machines) < 3 || w.IsSpread() }

// needsOperator says whether the plan may pause retention until an operator acts. After the loss of a log, its
// first commit time may be that of a wrong clock, whose correction is a jump.
func (w *World) needsOperator() bool {
	return w.ClocksMayStayInDoubt() || w.mayVoteAlone() && w.Plan.Has(plan.WrongClock) && w.Model.SkipsAfterLoss()
}

// ClocksMayStayInDoubt is needsOperator for a run that loses no log.
func (w *World) ClocksMayStayInDoubt() bool {
	return w.clocksAreWild() || w.mayVoteAlone() && w.Plan.Has(plan.Suspend)
}

// WatchClocks starts the operator.
func (w *World) WatchClocks() {
	if !w.Knobs.Deletes() || !w.Plan.Has(plan.ClockJump, plan.ClockDrift, plan.WrongClock, plan.Suspend) {
		return
	}
	c := w.AddClient(0)
	var rule *Request
	keep := func() *Request { return c.Gen.Understood("EKEEP", "PREFIX", "aged-", "MAXAGE", strconv.Itoa(plan.Day)) }
	keepOne := func() *Request {
		return c.Gen.Understood("EKEEP", "STREAM", c.Gen.StreamIn(0, "aged-"), "MAXAGE", strconv.Itoa(plan.Day))
	}
	var next func()
	next = func() {
		if w.Healed {
			return
		}
		w.Sched.After(200*actor.Millisecond, next)
		switch {
		case !c.Done():
			return
		case rule == nil || rule.Outcome != model.Done:
			rule, w.rivalsUntil = keep(), max(w.rivalsUntil, min(w.Sched.Now()+actor.Second, w.began+plan.WorkPhase/2))
			c.Queue = []*Request{c.Gen.appendAged(0), rule}
		case w.wrongUntil == 0:
			w.scheduleClockFaults(c)
		case w.Sched.Now() > w.wrongUntil+actor.Second:
			return
		// To vouch for the wrong clock of a single voter is a mistake that nothing can make up for.
		case c.Rand.Chance(1, 8) && (w.clocksAreWild() || !w.mayVoteAlone() || w.Sched.Now() > w.wrongUntil):
			c.Queue = []*Request{c.Gen.Understood("ECLUSTER", Choose(c.Rand, "ACCEPT-CLOCK", "REWIND"))}
		case c.Rand.Chance(1, 5):
			c.Queue = []*Request{keep()} // a retention policy that is set again is applied at once
		case c.Rand.Chance(1, 5):
			c.Queue = []*Request{keepOne()}
		default:
			c.Queue = []*Request{c.Gen.appendAged(c.Rand.Intn(w.Knobs.Buckets))}
		}
		c.Wake(0)
	}
	w.Sched.After(0, next)
}

func (g *Gen) appendAged(bucket int) *Request { return g.AppendSecretTo(g.StreamIn(bucket, "aged-")) }

func (w *World) scheduleClockFaults(c *Client) {
	now, leaders := w.Sched.Now(), w.Model.Buckets[0].Leaders
	w.wrongUntil = now + actor.Second
	for i := range w.Plan.Faults {
		f, m := &w.Plan.Faults[i], w.Machines[(leaders[len(leaders)-1].Node+w.Plan.Faults[i].Node)%len(w.Machines)]
		if f.Kind != plan.WrongClock && f.Kind != plan.Suspend {
			continue
		}
		w.wrongUntil = max(w.wrongUntil, now+f.At+f.For)
		w.Sched.After(f.At, func() {
			if w.Healed {
				return
			}
			w.recorder.faultStruck(f)
			w.Counters.Add("faults "+string(f.Kind), 1)
			if f.Kind == plan.WrongClock {
				m.setClock(w.TrueTime(w.Sched.Now()) + f.Arg)
				w.Sched.After(f.For, func() { m.setClock(w.TrueTime(w.Sched.Now())) })
				return
			}
			w.Sched.Suspend()
			w.suspends = append(w.suspends, plan.Fault{At: w.Sched.Now(), Arg: f.Arg})
			for _, m := range w.Machines {
				m.setClock(m.Process.Wall() + f.Arg)
			}
			c.Queue = append(c.Queue, c.Gen.appendAged(0)) // before the next reports
			c.Wake(0)
		})
	}
	w.rivalsUntil = max(w.rivalsUntil, w.wrongUntil+actor.Second)
}

func (m *Machine) setClock(millis int64) {
	if by := millis - m.Process.Wall(); by != 0 {
		m.Process.JumpWall(by)
		m.Clock.jump(m.World.Sched.Now(), by)
		m.Logf("the wall clock jumps by %d ms", by)
	}
}

// CorrectClocks sets all clocks to the true time, and shortens the retention policy, so that all of its events have to
// expire. It returns false when the run is over, or if retention stays paused until a node is back.
func (w *World) CorrectClocks(c *Client) bool {
	if !w.clocksAreWild() && !w.Plan.Has(plan.WrongClock, plan.Suspend) {
		return true
	}
	return w.RestoreTime(c) && w.Insist(c, c.Gen.Understood("EKEEP", "PREFIX", "aged-", "MAXAGE", "1000"))
}

// RestoreTime sets all clocks to the true time, and vouches for them if the plan may need that. It returns false when
// the run is over, or if that has to wait until a node is back.
func (w *World) RestoreTime(c *Client) bool {
	for _, m := range w.Machines {
		m.Process.DriftWall(0)
		m.Clock.drift(w.Sched.Now(), m.Process.Wall(), 0)
		m.setClock(w.TrueTime(w.Sched.Now()))
	}
	w.CorrectedAt = w.TrueTime(w.Sched.Now())
	w.Pass(3 * actor.Second) // the reports count again, and the shortest retention policies are due for all events
	if !w.needsOperator() {
		return true
	}
	if !w.demandAheadShown(c) {
		return false
	}
	// Some buckets may need the one command and refuse the other.
	c.Queue = []*Request{c.Gen.Understood("ECLUSTER", "ACCEPT-CLOCK"), c.Gen.Understood("ECLUSTER", "REWIND")}
	return w.RunClient(c, "D8 liveness", "ACCEPT-CLOCK or REWIND is not answered") &&
		w.Insist(c, c.Gen.Understood("ECLUSTER", "REWIND"))
}

// isClockRefusal says whether ACCEPT-CLOCK or REWIND may be refused for the state of the clocks. That it succeeds when
// the faults are over is demanded by CorrectClocks.
func isClockRefusal(req *Request) bool {
	return req.Deletion.SetsTime && req.mayStandFor("UNAVAILABLE")
}

// holdMayFail says whether an append is refused since corruption keeps a leader from recording a pause of retention. A
// cluster may pause without a wrong clock, while the clocks of other nodes are not heard.
func (w *World) holdMayFail(req *Request) bool {
	return req.Append != nil && req.Code() == "UNAVAILABLE" &&
		w.markedSince("replica: corruption prevents a hold", req.CallAt) &&
		(len(w.Machines) > 1 || w.clocksAreWild() || w.Plan.Has(plan.WrongClock, plan.Suspend)) &&
		slices.ContainsFunc(w.Machines, func(m *Machine) bool {
			return m.HadCorruptRanges(w.Model.Partitions[req.Append.Partition].Bucket, req.CallAt)
		})
}
