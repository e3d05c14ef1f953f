package world

import (
	"sierradb/core/actor"
	"sierradb/node/replica"
	"sierradb/sim/internal/checker"
	"sierradb/sim/internal/model"
	"sierradb/sim/plan"
)

// LinkFaults strikes the links between the machines.
type LinkFaults struct {
	*checker.Run
	w *World

	SlowUntil actor.Instant // all links are slow before, unless they are healed
}

// breakLink carries out a fault of the network.
func (lf *LinkFaults) breakLink(f *plan.Fault) {
	w := lf.w
	now := lf.Sched.Now()
	until := now + f.For
	lf.Counters.Add("faults of links", 1)
	switch f.Kind {
	case plan.LinkCut:
		w.Net.Cut(f.Node, f.To, until)
		w.Logf("messages from node %d to %d are lost for %s", f.Node, f.To, model.Seconds(f.For))
	case plan.LinkClog:
		w.Net.Clog(f.Node, f.To, until)
		w.Logf("messages from node %d to %d are held back for %s", f.Node, f.To, model.Seconds(f.For))
	case plan.LinkFlap:
		w.Net.Flap(f.Node, f.To, now, until, max(1, actor.Instant(f.Arg))*actor.Millisecond)
		w.Logf("the link between nodes %d and %d flaps for %s", f.Node, f.To, model.Seconds(f.For))
	case plan.CutLeader:
		if leaders := lf.Model.Buckets[int(f.Arg)%len(lf.Model.Buckets)].Leaders; len(leaders) > 0 {
			node := leaders[len(leaders)-1].Node
			w.Net.Isolate(node, until)
			w.Logf("node %d, which leads bucket %d, is cut off for %s", node, f.Arg, model.Seconds(f.For))
		}
	case plan.Depose:
		lf.depose(f)
	case plan.LinkEcho:
		w.Net.Echo(f.Node, until, actor.Instant(max(1, f.Arg))*actor.Millisecond)
		w.Logf("messages from and to node %d arrive again %d ms later for %s", f.Node, f.Arg, model.Seconds(f.For))
	case plan.Isolate:
		w.Net.Isolate(f.Node, until)
		w.Logf("node %d is cut off for %s", f.Node, model.Seconds(f.For))
	}
}

// CutOff isolates a node until the network heals.
func (lf *LinkFaults) CutOff(m *Machine) {
	lf.w.SettledAt = 0
	lf.w.Net.Isolate(m.Index, lf.Sched.Now()+ForGood)
	m.Logf("it is cut off from the others")
}

// Rejoin heals the network, and waits until all nodes are whole and the client that was cut off has its answers.
func (lf *LinkFaults) Rejoin(inside *Client) bool {
	lf.w.Net.Heal()
	return lf.w.AwaitStart() && lf.w.RunClient(inside, "D8 liveness",
		"a client of the node that was cut off gets no answers")
}

// slowLinks makes all links slow in some runs, as long as other faults strike.
func (lf *LinkFaults) slowLinks() {
	if lf.Plan.Mode == "calm" || lf.Plan.Script != nil || actor.Mix(lf.Plan.Seed+0x510)%8 != 0 {
		return
	}
	lf.Counters.Add("clusters with slow links", 1)
	lf.SlowUntil = lf.w.began + plan.WorkPhase
	lf.SlowAllLinks(lf.SlowUntil)
}

// SlowAllLinks delays all messages between nodes by half of the longest round trip that replicas allow for.
func (lf *LinkFaults) SlowAllLinks(until actor.Instant) {
	for _, m := range lf.w.Machines {
		m.EachLink(func(from, to int) { lf.w.Net.Slow(from, to, until, replica.RoundTripMax/2) })
	}
}

// depose cuts a leader off while clients on both sides want the same streams.
//
// First it only hears nothing any more: what it proposes is stored by the others, and it does not know. Then
// the connections break, the others elect, and go on. At last, before it hears of a new term, the answers arrive that
// were under way.
func (lf *LinkFaults) depose(f *plan.Fault) {
	w := lf.w
	bucket := int(f.Arg) % len(lf.Model.Buckets)
	leaders := lf.Model.Buckets[bucket].Leaders
	if len(leaders) == 0 {
		return
	}
	old := w.Machines[leaders[len(leaders)-1].Node]
	const after = 50 * actor.Millisecond
	until := lf.Sched.Now() + f.For
	w.Logf("node %d, which leads bucket %d, hears nothing, and is cut off then for %s", old.Index, bucket,
		model.Seconds(f.For))
	for _, o := range w.Machines {
		switch {
		case o == old:
		case f.Drop:
			w.Net.Cut(o.Index, old.Index, until+after)
		default:
			w.Net.Clog(o.Index, old.Index, until)
		}
	}
	w.takeSides(old.Index, bucket, f.For+2*after)
	w.compete(true, 4, f.For/16, (*Gen).appendShared, (*Gen).appendTooEarly)
	lf.Sched.After(f.For/8, func() {
		if w.Healed {
			return
		}
		w.Net.Isolate(old.Index, until+after)
		for _, o := range w.Machines {
			if o != old {
				o.losePeer(old)
			}
		}
		w.compete(false, 6, f.For/2, (*Gen).appendShared)
	})
	lf.Sched.After(f.For*5/8, func() { w.compete(true, 4, f.For/4, (*Gen).appendShared) })
}
