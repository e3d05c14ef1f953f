package sim

import (
	"cmp"
	"fmt"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/sim/internal/model"
	"sierradb/sim/internal/world"
	"sierradb/sim/plan"
	"sierradb/vfs"
)

// This file has the liveness phase (rule D8), which follows the liveness mode of TigerBeetle's simulator. The faults
// end on a majority of the nodes, and each other node gets a permanent outage. Nobody restarts or repairs a node of the
// majority, and clients keep their connections. Appends, reads, subscriptions, groups and compaction must all go on in
// the majority.

// outage is a permanent fault of a node in the minority.
type outage struct {
	name   string
	strike func(m *world.Machine, until actor.Instant)
}

var (
	outageDown = outage{"is down", func(m *world.Machine, until actor.Instant) {
		m.GoneUntil = until
		if m.Process.Alive() {
			m.Kill("for good")
		}
	}}
	outageCutOff = outage{"is cut off", func(m *world.Machine, until actor.Instant) {
		m.World.Net.Isolate(m.Index, until)
	}}
)

var outages = []outage{
	outageDown,
	outageCutOff,
	{"hears nothing", func(m *world.Machine, until actor.Instant) {
		for _, o := range m.World.Machines {
			m.World.Net.Cut(o.Index, m.Index, until)
		}
	}},
	{"is not heard", func(m *world.Machine, until actor.Instant) {
		for _, o := range m.World.Machines {
			m.World.Net.Cut(m.Index, o.Index, until)
		}
	}},
	{"stands still", (*world.Machine).Pause},
	{"has syncs that hang", func(m *world.Machine, until actor.Instant) {
		m.Faults.SyncsHang, m.StalledUntil = true, until
	}},
	{"has a full disk", func(m *world.Machine, _ actor.Instant) { m.Faults.FillDisk() }},
	{"gets and sends only small messages", func(m *world.Machine, until actor.Instant) {
		m.Faults.LosesBulk = true
		m.EachLink(func(from, to int) { m.World.Net.CutBulk(from, to, until) })
	}},
	{"has thin links", func(m *world.Machine, until actor.Instant) {
		// Thin links cost seconds, which is too long for short timeouts. And the time limit of this phase does not
		// include the time that a lagging node needs to catch up.
		if m.World.Knobs.AppendTimeout >= 10*actor.Second && !slices.ContainsFunc(m.World.Healthy(), (*world.Machine).Lags) {
			m.Faults.LosesBulk = true
			m.EachLink(func(from, to int) { m.World.Net.Thin(from, to, until, 1) })
		}
	}},
	{"is cut off again and again", func(m *world.Machine, until actor.Instant) {
		m.EachLink(func(from, to int) { m.World.Net.Flap(from, to, m.World.Sched.Now(), until, 2*actor.Second) })
	}},
}

// demandLiveness runs the phase. It returns false when the run is over.
func (w *runner) demandLiveness() bool {
	minority := w.chooseMinority()
	w.heal(minority)
	w.Archive.Fail()
	for _, m := range minority {
		o := world.Choose(w.Rand, outages...)
		m.Logf("it %s from now on", o.name)
		o.strike(m, w.Sched.Now()+world.ForGood)
		w.Checked("D8 majority")
	}
	if !w.Checkers.Files.DemandRebuilds() {
		return false
	}
	if !w.Strict && !w.repairOnlyReplica() {
		return !w.Over()
	}
	if !w.demandService(w.Healthy()) {
		return false
	}
	w.Checkers.Delivery.FinishSubscriptions(true)
	if len(minority) > 0 && w.Rand.Chance(1, 3) && !w.crashInMajority() {
		return false
	}
	w.team.DemandProgress()
	if len(minority) == 0 && w.Rand.Chance(2, 3) {
		return !w.Over() // the drills demand compaction on healthy nodes, too
	}
	return w.demandCompaction() && !w.Over()
}

// chooseMinority chooses the nodes that stay faulty. They must include each node that may need the help of another
// node: a node that the plan corrupts, or that has lost power and not caught up since. If such nodes are more than a
// minority, the result is nil, and all nodes are healed.
func (w *runner) chooseMinority() (minority []*world.Machine) {
	most := (len(w.Machines) - 1) / 2
	if w.IsSpread() {
		most = 1
	}
	if w.Plan.Mode == "calm" || w.Operator.Single || slices.ContainsFunc(w.Machines, (*world.Machine).IsMissed) {
		return nil // the plan has no faults, a bucket may have one voter, or a minority is gone already
	}
	for _, m := range w.Members {
		if w.mayNeedHelp(m) {
			minority = append(minority, m)
		}
	}
	for try := 0; try < 3 && len(minority) < most; try++ {
		m := w.AnyMachine()
		if b := w.Rand.Intn(w.Knobs.Buckets); try == 0 && len(w.Model.Buckets[b].Leaders) > 0 {
			m = w.LeaderOf(b)
		}
		if !slices.Contains(minority, m) && slices.Contains(w.Members, m) {
			minority = append(minority, m)
		}
	}
	if len(minority) > most {
		return nil
	}
	return minority
}

// mayNeedHelp says whether a node may be unable to serve without the help of another one.
func (w *runner) mayNeedHelp(m *world.Machine) bool {
	return w.Plan.Corrupts(m.Index) || !m.HasCaughtUp()
}

// crashInMajority crashes a node that the majority needs, and demands service again. Either the process dies in the
// middle of a write, or the machine loses power but keeps all that was written. Neither crash loses data, so the node
// must come back without the help of the minority.
func (w *runner) crashInMajority() bool {
	m := world.Choose(w.Rand, w.Healthy()...)
	if w.Rand.Chance(2, 3) {
		m.Faults.DiesInWrite = true
	} else if m.Process.Alive() {
		m.CutPower(&plan.Fault{Kind: plan.Power, Node: m.Index, Cut: vfs.CutKeepsAll.String()}, "in the majority")
	}
	defer func() { m.Faults.DiesInWrite = false }()
	return w.demandService(w.Healthy())
}

// probe is a client that appends to each bucket through one node, reads the version back, and repeats whatever fails.
type probe struct {
	c      *world.Client
	m      *world.Machine
	bucket int
	since  actor.Instant // when the probe came to that bucket; 0 for the first bucket
	last   *world.Request
}

// advance sends the next request if the last one is answered, and says whether the probe has all of its answers.
func (p *probe) advance() (done bool) {
	w, g := p.c.World, &p.c.Gen
	if p.bucket == w.Knobs.Buckets || !slices.Contains(w.Members, p.m) {
		return true
	}
	pause, next := actor.Instant(0), (*world.Request)(nil)
	switch last := p.last; {
	case last == nil:
	case last.Outcome == model.Pending:
		return false
	case last.Outcome != model.Done:
		pause = 2 * world.ReplicaTick
	case last.Append != nil:
		next = g.Esver(event.StreamKey{Key: last.Append.Key, ID: last.Append.Events[0].Stream}, false)
	case last.Conn.Machine == p.m:
		p.bucket = p.bucket + 1
		p.since = w.Sched.Now()
		p.last = nil
		return p.advance()
	default: // its node was down, and another one has answered
		pause, p.c.At = 2*world.ReplicaTick, p.m.Index
		p.c.Disconnect()
	}
	if next == nil {
		next = g.AppendTo(g.StreamIn(p.bucket, fmt.Sprintf("probe-%d-", len(w.Model.Appends))), event.Expected{})
	}
	p.last = next
	w.Sched.After(pause, func() {
		p.c.Queue = []*world.Request{next}
		p.c.Wake(0)
	})
	return false
}

// demandService demands that each of the nodes takes an append to every bucket and reads it back, within
// [world.ServedWithin]. It returns false when the run is over.
func (w *runner) demandService(nodes []*world.Machine) bool {
	var probes []*probe
	for _, m := range nodes {
		probes = append(probes, &probe{c: w.AddClient(m.Index), m: m})
	}
	began := w.Sched.Now()
	w.Checked("D8 liveness")
	// A node notices that large messages get lost only when it has requests. With that outage, the time limit of a
	// bucket counts from its first request. A probe asks one bucket after the other, so the limits add up.
	addsUp := slices.ContainsFunc(w.Machines, func(m *world.Machine) bool { return m.Faulty && m.Faults.LosesBulk })
	for until := actor.Instant(0); len(probes) > 0 && until < began+world.ServedWithin; {
		until = began + world.ServedWithin
		w.RunUntil(until, func() bool {
			probes = slices.DeleteFunc(probes, func(p *probe) bool {
				if !p.advance() {
					return false
				}
				p.c.Queue = nil
				return true
			})
			return len(probes) == 0
		})
		if addsUp && len(probes) > 0 {
			slices.SortStableFunc(probes, func(a, b *probe) int { return cmp.Compare(a.since, b.since) })
			began = max(began, probes[0].since)
		}
	}
	w.Peak("time until a majority serves, % of its bound", uint64(w.Sched.Now()-began), uint64(world.ServedWithin))
	if len(probes) > 0 {
		p := probes[0]
		w.Violate(model.Violated("D8 majority",
			"node %d does not serve bucket %d within %s, though a majority is healthy: %s "+
				"is the last request", p.m.Index, p.bucket, model.Seconds(world.ServedWithin), p.last))
	}
	return !w.Over()
}
