package world

import (
	"strconv"

	"sierradb/core/actor"
	"sierradb/sim/internal/checker"
	"sierradb/sim/internal/model"
	"sierradb/sim/plan"
)

// ClockOperator acts in a run with deletions and faults of clocks. The operator keeps some streams for a day, appends
// to them, and now and then says that the clock is right. When the faults are over, the operator corrects all clocks.
type ClockOperator struct {
	*checker.Run
	w *World

	wrongUntil  actor.Instant // the plan's last wrong clock is corrected then
	CorrectedAt int64         // the true time at which all clocks were corrected for good; 0: they were not
}

// mayVoteAlone says whether the plan lets a bucket have a single voter.
func (co *ClockOperator) mayVoteAlone() bool { return len(co.w.Machines) < 3 || co.w.IsSpread() }

// needsOperator says whether the plan may pause retention until an operator acts. After the loss of a log, its
// first commit time may be that of a wrong clock, whose correction is a jump.
func (co *ClockOperator) needsOperator() bool {
	return co.ClocksMayStayInDoubt() || co.mayVoteAlone() && co.Plan.Has(plan.WrongClock) && co.Model.SkipsAfterLoss()
}

// ClocksMayStayInDoubt is needsOperator for a run that loses no log.
func (co *ClockOperator) ClocksMayStayInDoubt() bool {
	return co.w.Time.clocksAreWild() || co.mayVoteAlone() && co.Plan.Has(plan.Suspend)
}

// WatchClocks starts the operator.
func (co *ClockOperator) WatchClocks() {
	w := co.w
	if !co.Knobs.Deletes() || !co.Plan.Has(plan.ClockJump, plan.ClockDrift, plan.WrongClock, plan.Suspend) {
		return
	}
	c := w.AddClient(0)
	var rule *Request
	keep := func() *Request {
		return c.Gen.Understood("EKEEP", "PREFIX", "aged-", "MAXAGE", strconv.Itoa(plan.Day), "FORCE")
	}
	keepOne := func() *Request {
		return c.Gen.Understood("EKEEP", "STREAM", c.Gen.StreamIn(0, "aged-"), "MAXAGE", strconv.Itoa(plan.Day), "FORCE")
	}
	var next func()
	next = func() {
		if w.Healed {
			return
		}
		co.Sched.After(200*actor.Millisecond, next)
		switch {
		case !c.Done():
			return
		case rule == nil || rule.Outcome != model.Done:
			rule, w.rivalsUntil = keep(), max(w.rivalsUntil, min(co.Sched.Now()+actor.Second, w.began+plan.WorkPhase/2))
			c.Queue = []*Request{c.Gen.appendAged(0), rule}
		case co.wrongUntil == 0:
			co.scheduleClockFaults(c)
		case co.Sched.Now() > co.wrongUntil+actor.Second:
			return
		// To vouch for the wrong clock of a single voter is a mistake that nothing can make up for.
		case c.Rand.Chance(1, 8) && (w.Time.clocksAreWild() || !co.mayVoteAlone() || co.Sched.Now() > co.wrongUntil):
			c.Queue = []*Request{c.Gen.Understood("ECLUSTER", Choose(c.Rand, "ACCEPT-CLOCK", "REWIND"))}
		case c.Rand.Chance(1, 5):
			c.Queue = []*Request{keep()} // a retention policy that is set again is applied at once
		case c.Rand.Chance(1, 5):
			c.Queue = []*Request{keepOne()}
		default:
			c.Queue = []*Request{c.Gen.appendAged(c.Rand.Intn(co.Knobs.Buckets))}
		}
		c.Wake(0)
	}
	co.Sched.After(0, next)
}

func (g *Gen) appendAged(bucket int) *Request { return g.AppendSecretTo(g.StreamIn(bucket, "aged-")) }

func (co *ClockOperator) scheduleClockFaults(c *Client) {
	w := co.w
	now, leaders := co.Sched.Now(), co.Model.Buckets[0].Leaders
	co.wrongUntil = now + actor.Second
	for i := range co.Plan.Faults {
		f, m := &co.Plan.Faults[i], w.Machines[(leaders[len(leaders)-1].Node+co.Plan.Faults[i].Node)%len(w.Machines)]
		if f.Kind != plan.WrongClock && f.Kind != plan.Suspend {
			continue
		}
		co.wrongUntil = max(co.wrongUntil, now+f.At+f.For)
		co.Sched.After(f.At, func() {
			if w.Healed {
				return
			}
			w.recorder.faultStruck(f)
			co.Counters.Add("faults "+string(f.Kind), 1)
			if f.Kind == plan.WrongClock {
				m.setClock(w.Time.TrueTime(co.Sched.Now()) + f.Arg)
				co.Sched.After(f.For, func() { m.setClock(w.Time.TrueTime(co.Sched.Now())) })
				return
			}
			co.Sched.Suspend()
			w.Time.suspends = append(w.Time.suspends, plan.Fault{At: co.Sched.Now(), Arg: f.Arg})
			for _, m := range w.Machines {
				m.setClock(m.Process.Wall() + f.Arg)
			}
			c.Queue = append(c.Queue, c.Gen.appendAged(0)) // before the next reports
			c.Wake(0)
		})
	}
	w.rivalsUntil = max(w.rivalsUntil, co.wrongUntil+actor.Second)
}

// CorrectClocks sets all clocks to the true time, and shortens the retention policy, so that all of its events have to
// expire. It returns false when the run is over, or if retention stays paused until a node is back.
func (co *ClockOperator) CorrectClocks(c *Client) bool {
	if !co.w.Time.clocksAreWild() && !co.Plan.Has(plan.WrongClock, plan.Suspend) {
		return true
	}
	return co.RestoreTime(c) && co.w.Insist(c, c.Gen.Understood("EKEEP", "PREFIX", "aged-", "MAXAGE", "1000", "FORCE"))
}

// RestoreTime sets all clocks to the true time, and vouches for them if the plan may need that. It returns false when
// the run is over, or if that has to wait until a node is back.
func (co *ClockOperator) RestoreTime(c *Client) bool {
	w := co.w
	for _, m := range w.Machines {
		m.Process.DriftWall(0)
		m.Clock.drift(co.Sched.Now(), m.Process.Wall(), 0)
		m.setClock(w.Time.TrueTime(co.Sched.Now()))
	}
	co.CorrectedAt = w.Time.TrueTime(co.Sched.Now())
	w.Pass(3 * actor.Second) // the reports count again, and the shortest retention policies are due for all events
	if !co.needsOperator() {
		return true
	}
	if !w.Checkers.CommitTimes.demandAheadShown(c) {
		return false
	}
	// Some buckets may need the one command and refuse the other.
	c.Queue = []*Request{c.Gen.Understood("ECLUSTER", "ACCEPT-CLOCK"), c.Gen.Understood("ECLUSTER", "REWIND")}
	return w.RunClient(c, "D8 liveness", "ACCEPT-CLOCK or REWIND is not answered") &&
		w.Insist(c, c.Gen.Understood("ECLUSTER", "REWIND"))
}
