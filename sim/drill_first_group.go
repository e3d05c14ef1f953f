package sim

import (
	"slices"

	"sierradb/commands/resp3"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/fact"
	"sierradb/sim/internal/model"
	"sierradb/sim/internal/world"
)

// createFirstGroup demands that a new store takes its first group while one node is down, although no running node has
// heard which release that node has. Then it demands the warnings about a policy that cancels the group's timeouts.
func (w *runner) createFirstGroup(*world.Client) {
	if len(w.Machines) < 3 || w.IsSpread() || w.HasGroups {
		return
	}
	w.HasGroups = true
	for _, m := range w.Members {
		m.Kill("so that it forgets the releases of the others")
	}
	w.SettledAt = 0
	for _, m := range w.Members[1:] {
		m.RebootIn(m.Downtime())
	}
	w.insistOnLine("EGROUP", "CREATE", "before", "PREFIX", "unused-", "AFTER", "60000")
	w.Members[0].RebootIn(0)
	if w.Over() || !w.AwaitStart() {
		return
	}
	w.demandRetentionWarning(w.AddClient(0))
}

// demandRetentionWarning sets a policy until the log names the group "before". A lost message may cost one warning.
func (w *runner) demandRetentionWarning(c *world.Client) {
	isWarned := false
	w.Observers = append(w.Observers, func(_ *world.Machine, observed any) {
		if f, ok := observed.(*fact.ExpiresBeforeDue); ok {
			isWarned = slices.ContainsFunc(f.Groups, func(g *event.Group) bool { return g.Name == "before" })
		}
	})
	w.Checked("D12 late")
	for range 5 {
		if !w.Insist(c, c.Gen.Understood("EKEEP", "PREFIX", "unused-", "MAXAGE", "1000")) || isWarned {
			return
		}
	}
	w.Violate(model.Violated("D12 late", "a policy deletes events before they are due, and no warning names their group"))
}

// insistOnLine repeats a command through any running node until it succeeds.
func (w *runner) insistOnLine(words ...string) {
	w.Checked("D8 liveness")
	var last resp3.Value
	for end := w.Sched.Now() + world.ServeMax; !w.Over(); w.Pass(100 * actor.Millisecond) {
		l := w.Lines.Dial(w.Rand)
		o := l.Send(func(reply resp3.Value) { last = reply }, words...)
		w.RunUntil(end, func() bool { return o.Done || l.Lost() })
		l.Close()
		if o.Succeeded() {
			return
		}
		if w.Sched.Now() >= end {
			w.Violate(model.Violated("D8 liveness", "%s is answered %s, although a majority runs", o, &last))
		}
	}
}
