package sim

import (
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/sim/plan"
	"sierradb/vfs"
)

// When nothing is wrong with a cluster, a leader is cut off with a client, and the others elect and go on. What the
// first leader took in vain must land behind what the next one has, and in its order. In some runs one of the two then
// loses what they have stored since, and the new leader, which alone has it still, is cut off, too. The first one and
// the damaged node can talk to each other, but may not go on.

// briefly is how long those two are left to themselves: less than a replica waits as a precaution.
const briefly = 2 * actor.Second

// isolateLeader does that in runs of three nodes. It returns false when the run is over.
func (w *World) isolateLeader(c *Client) bool {
	if w.plan.Mode == "calm" || len(w.machines) != 3 {
		return true
	}
	bucket := w.rand.Intn(w.knobs.Buckets)
	first, known := w.leaderOf(bucket), uint64(len(w.model.buckets[bucket].entries))
	refused := w.knobs.AppendTimeout > 3*actor.Second && w.rand.Chance(1, 2)
	if refused {
		w.cutBulk(first) // the others still confirm that it leads
	}
	inside := w.clientInside(first, bucket, refused)
	if refused {
		w.pass(actor.Instant(w.rand.Range(10, 300)) * actor.Millisecond)
	}
	w.cutOff(first)
	w.runUntil(w.sched.Now()+stableMax, func() bool { return w.leaderOf(bucket) != first })
	leader := w.leaderOf(bucket)
	if leader == first { // nobody was elected in time
		return w.rejoin(inside)
	}
	c.disconnect()
	c.at = leader.index
	for range w.rand.Range(1, 4) {
		c.queue = append(c.queue, c.gen.appendTo(c.gen.sharedStream(bucket).ID, event.Expected{}))
	}
	if !w.runClient(c, "D8 liveness", "two of three nodes do not answer appends") {
		return false
	}
	if !w.askCutOff(first, bucket) {
		return false
	}
	leader = w.leaderOf(bucket) // it may have handed over
	return (refused || w.loseEnd(w.machines[3-first.index-leader.index], leader, bucket, known)) && w.rejoin(inside)
}

// loseEnd lets a node lose all of a bucket but the entries up to known. The leader is cut off instead of the one before
// it, or lost. It returns false when the run is over.
func (w *World) loseEnd(m, leader *machine, bucket int, known uint64) bool {
	w.counters.Add("ends of logs lost", 1)
	m.kill("to lose the end of its log")
	w.net.Heal()
	how := w.rand.Intn(4)
	if how >= 2 {
		m.disk.PowerCut(m.rand, vfs.CutLosesAll) // and with it the notes of what it has confirmed
	}
	m.damageEnd(bucket, known+1, how == 3 || how < 2 && w.rand.Chance(1, 2))
	if how == 1 { // it knows no more than that it has lost how it voted
		m.damageState(bucket)
		m.boot()
	}
	w.cutOff(leader)
	m.boot()
	switch {
	case how == 3: // nothing may show the loss, so a longer absence would be outside the fault model
		w.pass(briefly)
	case how == 1 || w.rand.Chance(1, 2):
		w.pass(choose(w.rand, briefly, plan.LongAbsence))
	default:
		return w.acceptLoss(m, leader, bucket, known)
	}
	return !w.over()
}

// clientInside lets a new client make appends to a leader that is cut off. Every second one is refused if refused is
// set.
func (w *World) clientInside(m *machine, bucket int, refused bool) *Client {
	c := w.addClient(0)
	c.rivalry = rivalry{until: w.sched.Now() + forGood, node: m.index, inside: true}
	most := min(w.knobs.Depth, 6)
	for len(c.queue) < most {
		pair := c.gen.appendAndRefused(bucket)
		if !refused {
			pair = pair[:1]
		}
		c.queue = append(c.queue, pair...)
	}
	c.queue = c.queue[:most]
	for i, req := range c.queue {
		req.Pipelined = i > 0
	}
	c.wake(0)
	return c
}

// leaderOf returns the machine that led a bucket last.
func (w *World) leaderOf(bucket int) *machine {
	leaders := w.model.buckets[bucket].leaders
	return w.machines[leaders[len(leaders)-1].node]
}

// cutOff isolates a node until the network heals.
func (w *World) cutOff(m *machine) {
	w.settledAt = 0
	w.net.Isolate(m.index, w.sched.Now()+forGood)
	m.logf("it is cut off from the others")
}

// cutBulk lets the others get only small messages of a node.
func (w *World) cutBulk(m *machine) {
	w.settledAt = 0
	for _, o := range w.machines {
		w.net.CutBulk(m.index, o.index, w.sched.Now()+forGood)
	}
}

// rejoin heals the network, and waits until all nodes are whole and the client that was cut off has its answers.
func (w *World) rejoin(inside *Client) bool {
	w.net.Heal()
	return w.awaitStart() && w.runClient(inside, "D8 liveness", "a client of the node that was cut off gets no answers")
}
