package sim

import (
	"sierradb/commands/resp3"
	"sierradb/core/actor"
	"sierradb/sim/internal/model"
	"sierradb/sim/internal/world"
)

// createFirstGroup demands that a new store takes its first group while one node is down, although no running node has
// heard which release that node has. Then it demands that no policy cancels timeouts unless it is forced.
func (w *runner) createFirstGroup(*world.Client) {
	if len(w.Machines) < 3 || w.IsSpread() || w.HasGroups {
		return
	}
	w.HasGroups = true
	w.LongestDelay = max(w.LongestDelay, 60*actor.Second)
	for _, m := range w.Members {
		m.Kill("so that it forgets the releases of the others")
	}
	w.SettledAt = 0
	for _, m := range w.Members[1:] {
		m.RebootIn(m.Downtime())
	}
	create := []string{"EGROUP", "CREATE", "before", "FROM", "0", "PREFIX", "unused-", "AFTER", "60000"}
	w.insistOnLine(create...)
	w.Members[0].RebootIn(0)
	if w.Over() || !w.AwaitStart() {
		return
	}
	if !w.Upgrader.MustRefuse(w.Sched.Steps()) {
		return
	}
	w.demandRefusal("EKEEP", "PREFIX", "unused-", "MAXAGE", "1000")
	c := w.AddClient(0)
	if !w.Over() && w.Insist(c, c.Gen.Understood("EKEEP", "PREFIX", "unused-", "MAXAGE", "1000", "FORCE")) {
		w.demandRefusal("EGROUP", "CREATE", "after", "PREFIX", "unused-", "FROM", "0", "AFTER", "60000")
		w.insistOnLine(create...)
	}
}

// demandRefusal repeats a command until it is refused as a mistake. It must not succeed.
func (w *runner) demandRefusal(words ...string) {
	w.Checked("D11 strict")
	for end := w.Sched.Now() + world.ServeMax; !w.Over(); w.Pass(100 * actor.Millisecond) {
		l := w.Lines.Dial(w.Rand)
		o := l.Send(nil, words...)
		o.Expect = "INVALIDARG"
		w.RunUntil(end, func() bool { return o.Done || l.Lost() })
		l.Close()
		if o.Code() == "INVALIDARG" {
			return
		}
		if o.Succeeded() || w.Sched.Now() >= end {
			w.Violate(model.Violated("D11 strict", "%s is answered %s, although timeouts would never fire", o, &o.Reply))
		}
	}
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
