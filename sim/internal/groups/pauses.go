package groups

import (
	"slices"
	"strconv"

	"sierradb/commands/resp3"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/sim/internal/model"
	"sierradb/sim/internal/world"
	"sierradb/sim/plan"
)

// Operators and workers pause a group, and operators resume it (rule D12). The catalog shows in which order these
// requests have taken effect.

// pauses is what is known of the pauses of a group.
type pauses struct {
	storedEnd int64         // the group's PausedUntil in the newest catalog
	storedAt  actor.Instant // when that value was stored; 0: the group was never paused
	removedAt actor.Instant // when a pause was last removed from the catalog
	asked     []*pauseRequest
	resumes   []*world.Order
}

// A pauseRequest is an EGROUP PAUSE.
type pauseRequest struct {
	order    *world.Order
	sent     actor.Instant
	end      int64 // the time until which it asks for a pause, at least
	duration int64 // its FOR; 0: it has none
}

const (
	// pauseMillisMax is the longest pause that ends by itself.
	pauseMillisMax = 3000
	// slackMillisMax is how much longer than its FOR the manual lets a pause last.
	slackMillisMax = 1000
)

// hasWrongClocks says whether some clock of the run may differ from the true time.
func (t *Team) hasWrongClocks() bool {
	return t.w.Plan.Has(plan.ClockJump, plan.ClockDrift, plan.WrongClock, plan.Suspend)
}

// pause sends an EGROUP PAUSE. how is UNTIL or FOR, with the milliseconds from now, or else "".
func (t *Team) pause(l *world.Line, g *groupModel, how string, lasts int64) *world.Order {
	w := t.w
	p := &pauseRequest{sent: w.Sched.Now(), end: w.Time.TrueTime(w.Sched.Now()) + lasts}
	words := []string{"EGROUP", "PAUSE", g.Name}
	switch how {
	case "UNTIL":
		words = append(words, how, strconv.FormatInt(p.end, 10))
	case "FOR":
		words = append(words, how, strconv.FormatInt(lasts, 10))
		p.duration = lasts
		if len(w.Machines) > 1 && t.hasWrongClocks() { // a leader goes by the reports of other clocks, which take time
			p.end -= millis(plan.WorkPhase)
		}
	default:
		p.end = event.UntilResumed
	}
	p.order = l.Send(nil, words...)
	p.order.OfScenario = w.Knobs.OldFormat || how == "FOR" // a leader that has just started doubts the clocks
	g.asked = append(g.asked, p)
	return p.order
}

func (t *Team) resume(g *groupModel) {
	o := t.sendAlone("EGROUP", "RESUME", g.Name)
	o.OfScenario = t.w.Knobs.OldFormat
	g.resumes = append(g.resumes, o)
}

// keepPausing pauses or resumes a group now and then, until the workers of a round stop or become reliable. It does not
// wait for earlier requests.
func (t *Team) keepPausing(d *demand, round int) {
	t.w.Sched.After(world.Choose(t.rand, 50*actor.Millisecond, 400*actor.Millisecond, actor.Second), func() {
		if round != t.round || t.reliable {
			return
		}
		switch g := t.modelOf(d.name); {
		case g == nil || t.w.Model.SkipsAfterLoss():
		case t.rand.Chance(1, 2):
			t.resume(g)
		default:
			l := t.dial()
			o := t.pause(l, g, world.Choose(t.rand, "", "UNTIL", "FOR"), world.Choose[int64](t.rand, 30, 500, pauseMillisMax))
			o.Then = func(resp3.Value) { l.Close() }
		}
		t.keepPausing(d, round)
	})
}

// checkStoredPause checks a group in a new version of the catalog: a pause has an end that was asked for, never gets
// shorter, and is removed only by an operator or after its end.
func (t *Team) checkStoredPause(g *groupModel, def *event.Group) *model.Violation {
	w, was, is := t.w, g.storedEnd, def.PausedUntil
	if is == was {
		return nil
	}
	w.Checked("D12 paused")
	mayHaveResumed := func(o *world.Order) bool { return !o.Succeeded() || o.DoneAt >= g.storedAt }
	hasAsked := func(p *pauseRequest) bool {
		return p.end == is || p.duration > 0 && is <= w.Time.LatestTime()+p.duration+slackMillisMax
	}
	isRight := is > was && slices.ContainsFunc(g.asked, hasAsked) && w.Upgrader.MayRefuse()
	if is == 0 {
		isRight = was <= w.Time.LatestTime() || slices.ContainsFunc(g.resumes, mayHaveResumed)
		g.removedAt = w.Sched.Now()
	}
	g.storedEnd = is
	g.storedAt = w.Sched.Now()
	if !isRight {
		return model.Violated("D12 paused", "the end of the pause of group %s changes from %d to %d at the time %d, which "+
			"nobody has asked for", g.Name, was, is, w.Time.TrueTime(w.Sched.Now()))
	}
	return nil
}

// checkNotPaused demands that no confirmed pause lasts while the present leader hands out events.
func (t *Team) checkNotPaused(g *groupModel, table *groupTable) *model.Violation {
	w := t.w
	for _, p := range g.asked {
		if !p.order.Succeeded() || p.sent <= g.removedAt || !g.isInForce(table) {
			continue
		}
		w.Checked("D12 paused")
		if p.end <= w.Time.LatestTime() {
			continue
		}
		if p.duration > 0 && w.ClockOperator.ClocksMayStayInDoubt() && w.Excuse("pause by a wrong clock") {
			continue
		}
		return model.Violated("D12 paused", "group %s hands out events of bucket %d, though %s was answered at %s", g.Name,
			table.bucket, p.order, model.Seconds(p.order.DoneAt))
	}
	return nil
}

// endLongPause resumes a group whose pause may not end by itself soon.
func (t *Team) endLongPause(g *groupModel) {
	isLong := g.storedEnd == event.UntilResumed || g.storedEnd != 0 && t.hasWrongClocks()
	if isLong {
		t.resume(g)
	}
}

// awaitResumed resumes a group in all buckets, if it was ever paused.
func (t *Team) awaitResumed(g *groupModel) {
	if g.storedAt > 0 {
		o := new(world.Order)
		g.resumes = append(g.resumes, o)
		o.Reply = t.ask("EGROUP", "RESUME", g.Name)
		o.Done = true
		o.DoneAt = t.w.Sched.Now()
	}
}

// demandPauseEnds demands that a paused group says so, and that its waiting workers get an event soon after the end of
// the pause.
func (t *Team) demandPauseEnds(g *groupModel) {
	w := t.w
	if !g.demand.pauses || g.demand.after > 0 || !t.isSteady() || !w.Upgrader.MustRefuse(w.Sched.Steps()) {
		return
	}
	how := world.Choose(t.rand, "", "UNTIL", "FOR")
	if t.hasWrongClocks() {
		how = ""
	}
	l := t.dial()
	end := w.Sched.Now() + pauseMillisMax*actor.Millisecond
	o := t.pause(l, g, how, pauseMillisMax)
	w.RunUntil(w.Sched.Now()+drainMax, func() bool { return o.Done || l.Lost() })
	l.Close()
	r := t.produceWanted(g, "s1-paused-"+g.Name)
	state := t.ask("EGROUP", "STATE", g.Name)
	if o.Succeeded() && w.Sched.Now() < end && !world.FieldBool(&state, "paused") && !w.Over() {
		w.Violate(model.Violated("D12 paused", "after %s, EGROUP STATE says %s", o, state.String()))
	}
	end = max(end, o.DoneAt+pauseMillisMax*actor.Millisecond)
	if how == "" || !o.Succeeded() || r == nil {
		t.awaitResumed(g)
		end = w.Sched.Now()
	}
	if r != nil && !t.isDealtBy(g, r, end+lateMax) {
		w.Violate(model.Violated("D12 paused", "the pause of group %s has ended at %s, and %s is not handed out", g.Name,
			model.Seconds(end), r.Name))
	}
}
