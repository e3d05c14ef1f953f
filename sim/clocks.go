package sim

import (
	"slices"
	"strconv"
	"strings"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/sim/plan"
)

// In a run with deletions and faults of clocks, an operator keeps some streams for a day, appends to them, and now and
// then says that the clock is right. When the faults are over, the operator corrects all clocks.

// clockRun is the true time of a run, and how far that operator is.
type clockRun struct {
	suspends    []plan.Fault  // that have struck, with the instant of that
	wrongUntil  actor.Instant // the plan's last wrong clock is corrected then
	correctedAt int64         // the true time at which all clocks were corrected for good; 0: they were not
}

// trueTime returns the true time at an instant, in milliseconds.
func (w *World) trueTime(at actor.Instant) int64 {
	millis := wallStart + int64(at/actor.Millisecond)
	for _, f := range w.suspends {
		if f.At <= at {
			millis += f.Arg
		}
	}
	return millis
}

// latestTime returns the latest time that a bucket may go by now: the true one, unless the clocks are wild. Then a
// node may have counted on from any time that a clock has shown.
func (w *World) latestTime() int64 {
	if now := w.sched.Now(); w.clocksAreWild() {
		return w.model.latestWall() + int64(now/actor.Millisecond)
	}
	return w.trueTime(w.sched.Now()) + 2 // each estimate of a clock is rounded
}

// clocksAreWild says whether the plan has faults of clocks against which nothing is promised: small jumps, drift, and
// those of a majority.
func (w *World) clocksAreWild() bool { return w.plan.Has(plan.ClockJump, plan.ClockDrift) }

// mayVoteAlone says whether the plan lets a bucket have a single voter.
func (w *World) mayVoteAlone() bool { return len(w.machines) < 3 || w.isSpread() }

// needsOperator says whether the plan may pause retention until an operator acts. After the loss of a log, its
// first commit time may be that of a wrong clock, whose correction is a jump.
func (w *World) needsOperator() bool {
	return w.clocksAreWild() ||
		w.mayVoteAlone() && (w.plan.Has(plan.Suspend) || w.plan.Has(plan.WrongClock) && w.model.lostAny())
}

// watchClocks starts the operator.
func (w *World) watchClocks() {
	if !w.knobs.Deletes() || !w.plan.Has(plan.ClockJump, plan.ClockDrift, plan.WrongClock, plan.Suspend) {
		return
	}
	c := w.addClient(0)
	var rule *Request
	keep := func() *Request { return c.gen.understood("EKEEP", "PREFIX", "aged-", "MAXAGE", strconv.Itoa(plan.Day)) }
	keepOne := func() *Request {
		return c.gen.understood("EKEEP", "STREAM", c.gen.streamIn(0, "aged-"), "MAXAGE", strconv.Itoa(plan.Day))
	}
	var next func()
	next = func() {
		if w.healed {
			return
		}
		switch w.sched.After(200*actor.Millisecond, next); {
		case !c.done():
			return
		case rule == nil || rule.Outcome != Done:
			rule, w.rivalsUntil = keep(), max(w.rivalsUntil, min(w.sched.Now()+actor.Second, w.began+plan.WorkPhase/2))
			c.queue = []*Request{c.gen.appendAged(0), rule}
		case w.wrongUntil == 0:
			w.scheduleClockFaults(c)
		case w.sched.Now() > w.wrongUntil+actor.Second:
			return
		// To vouch for the wrong clock of a single voter is a mistake that nothing can make up for.
		case c.rand.Chance(1, 8) && (w.clocksAreWild() || !w.mayVoteAlone() || w.sched.Now() > w.wrongUntil):
			c.queue = []*Request{c.gen.understood("ECLUSTER", choose(c.rand, "ACCEPT-CLOCK", "REWIND"))}
		case c.rand.Chance(1, 5):
			c.queue = []*Request{keep()} // a rule that is set again is applied at once
		case c.rand.Chance(1, 5):
			c.queue = []*Request{keepOne()}
		default:
			c.queue = []*Request{c.gen.appendAged(c.rand.Intn(w.knobs.Buckets))}
		}
		c.wake(0)
	}
	w.sched.After(0, next)
}

func (g *Gen) appendAged(bucket int) *Request { return g.appendSecretTo(g.streamIn(bucket, "aged-")) }

func (w *World) scheduleClockFaults(c *Client) {
	now, leaders := w.sched.Now(), w.model.buckets[0].leaders
	w.wrongUntil = now + actor.Second
	for i := range w.plan.Faults {
		f, m := &w.plan.Faults[i], w.machines[(leaders[len(leaders)-1].node+w.plan.Faults[i].Node)%len(w.machines)]
		if f.Kind != plan.WrongClock && f.Kind != plan.Suspend {
			continue
		}
		w.wrongUntil = max(w.wrongUntil, now+f.At+f.For)
		w.sched.After(f.At, func() {
			if w.healed {
				return
			}
			w.recorder.faultStruck(f)
			if w.counters.Add("faults "+string(f.Kind), 1); f.Kind == plan.WrongClock {
				m.setClock(w.trueTime(w.sched.Now()) + f.Arg)
				w.sched.After(f.For, func() { m.setClock(w.trueTime(w.sched.Now())) })
				return
			}
			w.sched.Suspend()
			w.suspends = append(w.suspends, plan.Fault{At: w.sched.Now(), Arg: f.Arg})
			for _, m := range w.machines {
				m.setClock(m.process.Wall() + f.Arg)
			}
			c.queue = append(c.queue, c.gen.appendAged(0)) // before the next reports
			c.wake(0)
		})
	}
	w.rivalsUntil = max(w.rivalsUntil, w.wrongUntil+actor.Second)
}

func (m *machine) setClock(millis int64) {
	if by := millis - m.process.Wall(); by != 0 {
		m.process.JumpWall(by)
		m.clock.jump(m.w.sched.Now(), by)
		m.logf("the wall clock jumps by %d ms", by)
	}
}

// correctClocks sets all clocks to the true time, and shortens the rule, so that all of its events have to expire.
// It returns false when the run is over, or if retention stays paused until a node is back.
func (w *World) correctClocks(c *Client) bool {
	if !w.clocksAreWild() && !w.plan.Has(plan.WrongClock, plan.Suspend) {
		return true
	}
	for _, m := range w.machines {
		m.process.DriftWall(0)
		m.clock.drift(w.sched.Now(), m.process.Wall(), 0)
		m.setClock(w.trueTime(w.sched.Now()))
	}
	w.correctedAt = w.trueTime(w.sched.Now())
	if len(w.healthy()) < len(w.machines) &&
		slices.ContainsFunc(w.model.buckets, func(b *bucketLog) bool { return len(b.own) == 0 }) {
		return false // the commands go to all buckets, and only all nodes together begin format 3
	}
	w.pass(3 * actor.Second) // the reports count again, and the shortest rules are due for all events
	if w.needsOperator() {   // some buckets may need the one command and refuse the other
		c.queue = []*Request{c.gen.understood("ECLUSTER", "ACCEPT-CLOCK"), c.gen.understood("ECLUSTER", "REWIND")}
		if !w.runClient(c, "D8 liveness", "ACCEPT-CLOCK or REWIND is not answered") ||
			!w.insist(c, c.gen.understood("ECLUSTER", "REWIND")) {
			return false
		}
	}
	return w.insist(c, c.gen.understood("EKEEP", "PREFIX", "aged-", "MAXAGE", "1000"))
}

const needsFormat5 = "REWIND needs format 5"

// rewindHasToWait says whether REWIND is refused for a node that is away. That may begin with any try: a new leader
// need not have seen the node, though the last one had.
func (w *World) rewindHasToWait(req *Request) bool {
	return len(w.healthy()) < len(w.machines) && strings.Contains(req.Reply.Text(), needsFormat5) &&
		w.excuse("rewind while a node is away")
}

// isClockRefusal says whether ACCEPT-CLOCK or REWIND is refused as the manual says. That it succeeds when the faults
// are over is demanded by correctClocks.
func isClockRefusal(req *Request) bool {
	return req.Deletion.setsTime && slices.ContainsFunc([]string{
		event.ClocksDisagree.Explain(), event.ClockJumped.Explain(), event.ClockBehind.Explain(), needsFormat5,
	}, func(reason string) bool { return strings.Contains(req.Reply.Text(), reason) })
}

// holdMayFail says whether an append is refused since damage keeps a leader from recording a pause of retention. A
// cluster may pause without a wrong clock, while the clocks of other nodes are not heard.
func (w *World) holdMayFail(req *Request) bool {
	return req.Append != nil && strings.Contains(req.Reply.Text(), "the time is in doubt, and damage") &&
		(len(w.machines) > 1 || w.clocksAreWild() || w.plan.Has(plan.WrongClock, plan.Suspend)) &&
		slices.ContainsFunc(w.machines, func(m *machine) bool {
			return m.hadHoles(w.model.partitions[req.Append.Partition].bucket, req.CallAt)
		})
}
