package sim

import (
	"cmp"
	"errors"
	"slices"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/placement"
	"sierradb/netsim"
	"sierradb/node/home"
	"sierradb/node/replica"
	"sierradb/sim/plan"
	"sierradb/sim/sched"
)

// Several machines make a cluster, and clients may use any of them. Every node has every bucket, unless the cluster is
// spread (cluster_spread.go).

// connectMachines makes the machines and the network between them.
func (w *World) connectMachines() {
	k := w.knobs
	for i := range k.NodeCount() {
		w.machines = append(w.machines, newMachine(w, i))
	}
	if w.members = w.machines; len(w.machines) == 1 {
		return
	}
	w.founding = core.NewFounding(w.rand.Fork(12), len(w.machines))
	w.net = netsim.New(w.rand.Fork(13), len(w.machines),
		netsim.Options{DelayMax: k.LinkDelayMax, LateOneIn: k.LinkLateOneIn,
			DropOneIn: k.LinkDropOneIn, CopyOneIn: k.LinkCopyOneIn, InOrder: k.LinkInOrder, BytesMilli: k.LinkBytes})
	if !w.isSpread() {
		w.slowLinks()
	}
	for i, c := range w.clients {
		c.at = i % len(w.machines)
	}
}

// nodes is how many nodes the first one knows of.
func (w *World) nodes() int {
	if w.alone {
		return 1
	}
	return cmp.Or(w.knobs.Founders, len(w.machines))
}

// Send implements [sched.Environment].
func (w *World) Send(p *sched.Process, id actor.ID, m *actor.Send) (*sched.Process, []actor.Instant) {
	if w.counters.Add("messages between nodes", 1); int(m.Node) >= len(w.machines) {
		return nil, nil // an index was given out, and no machine has heard of it
	}
	w.violate(w.checkForwarding(w.machineOf(p), id, m.Body))
	bulk := 0
	if m.Bulk {
		bulk = len(m.Body)
	}
	at := w.net.Deliveries(p.Node(), int(m.Node), bulk, w.sched.Now())
	if len(at) == 0 {
		w.counters.Add("messages between nodes lost", 1)
	}
	to := w.machines[m.Node]
	for _, t := range at {
		to.hearsUntil = max(to.hearsUntil, t)
	}
	return to.process, at
}

// chooseMachine chooses where a client connects: it stays with its node while that is up, but
// changes now and then. At the end it avoids nodes that damage has hurt. It returns nil if no node
// is up.
func (c *Client) chooseMachine() *machine {
	machines := c.w.machines
	if len(machines) == 1 {
		if !machines[0].up() {
			return nil
		}
		return machines[0]
	}
	if r := &c.rivalry; c.w.sched.Now() < r.until {
		return r.choose(machines)
	}
	good := func(m *machine) bool {
		return m.up() && !(c.w.healed && (m.isHurt() || !slices.Contains(c.w.members, m)))
	}
	if !good(machines[c.at]) || !c.queueOnly && c.w.plan.Script == nil && c.rand.Chance(1, 4) {
		c.at = c.rand.Intn(len(machines))
	}
	for range machines {
		if good(machines[c.at]) {
			return machines[c.at]
		}
		c.at = (c.at + 1) % len(machines)
	}
	return nil
}

// breakLink carries out a fault of the network.
func (w *World) breakLink(f *plan.Fault) {
	now := w.sched.Now()
	until := now + f.For
	w.counters.Add("faults of links", 1)
	w.linksBrokenUntil = max(w.linksBrokenUntil, until)
	switch f.Kind {
	case plan.LinkCut:
		w.net.Cut(f.Node, f.To, until)
		w.logf("messages from node %d to %d are lost for %s", f.Node, f.To, seconds(f.For))
	case plan.LinkClog:
		w.net.Clog(f.Node, f.To, until)
		w.logf("messages from node %d to %d are held back for %s", f.Node, f.To, seconds(f.For))
	case plan.LinkFlap:
		w.net.Flap(f.Node, f.To, now, until, max(1, actor.Instant(f.Arg))*actor.Millisecond)
		w.logf("the link between nodes %d and %d flaps for %s", f.Node, f.To, seconds(f.For))
	case plan.CutLeader:
		if leaders := w.model.buckets[int(f.Arg)%len(w.model.buckets)].leaders; len(leaders) > 0 {
			node := leaders[len(leaders)-1].node
			w.net.Isolate(node, until)
			w.logf("node %d, which leads bucket %d, is cut off for %s", node, f.Arg, seconds(f.For))
		}
	case plan.Depose:
		w.depose(f)
	case plan.LinkEcho:
		w.net.Echo(f.Node, until, actor.Instant(max(1, f.Arg))*actor.Millisecond)
		w.logf("messages from and to node %d arrive again %d ms later for %s", f.Node, f.Arg, seconds(f.For))
	case plan.Isolate:
		w.net.Isolate(f.Node, until)
		w.logf("node %d is cut off for %s", f.Node, seconds(f.For))
	}
}

// lossMax is how long it takes until other nodes hear that connections broke.
const lossMax = 10 * actor.Millisecond

// tellPeers lets the other nodes hear that connections to this one broke, if they do.
func (m *machine) tellPeers() {
	m.w.settledAt = 0
	for _, o := range m.w.machines {
		if o == m || !m.rand.Chance(3, 4) {
			continue
		}
		m.w.sched.After(actor.Instant(m.rand.Uint64n(uint64(lossMax))), func() { o.losePeer(m) })
	}
}

var errRefused = errors.New("connection refused")

// losePeer tells the node that its connection to another one broke.
func (m *machine) losePeer(o *machine) {
	for b := range m.w.knobs.Buckets {
		m.process.Post(replica.ID(event.BucketID(b)), actor.Event{Kind: actor.PeerLost, Token: uint64(o.index)})
	}
	reporter := actor.ID{Role: actor.Reporter}
	m.process.Post(reporter, actor.Event{Kind: actor.PeerLost, Token: uint64(o.index)})
	m.process.Post(reporter, actor.Event{Kind: actor.PeerUnreached, Token: uint64(o.index), Err: errRefused})
}

// meetPeers lets the other nodes hear that this one can be reached.
func (m *machine) meetPeers() {
	life := m.process.Life
	for _, o := range m.w.machines {
		if o == m {
			continue
		}
		m.w.sched.After(lossMax+actor.Instant(m.rand.Uint64n(uint64(10*actor.Millisecond))), func() {
			if m.process.Life == life && m.process.Alive() {
				o.process.Post(actor.ID{Role: actor.Reporter}, actor.Event{Kind: actor.PeerUnreached, Token: uint64(m.index)})
			}
		})
	}
}

// electMax is how long a cluster without faults may take until each bucket has a leader that all
// nodes follow.
const electMax = 15 * actor.Second

// amnesiaMax is how much longer that takes if replicas ask what they have forgotten, and too few can tell.
const amnesiaMax = 30 * actor.Second

// awaitLeaders waits for that. A node alone leads when it has started.
func (w *World) awaitLeaders() {
	if len(w.machines) == 1 {
		return
	}
	began := w.sched.Now()
	w.checked("D8 liveness")
	most := electMax
	if slices.ContainsFunc(w.members, (*machine).isHurt) || slices.ContainsFunc(w.machines, (*machine).isMissed) {
		most += amnesiaMax
	}
	w.runUntil(began+most, func() bool {
		if slices.ContainsFunc(w.members, func(m *machine) bool { return m.up() && m.heardAt == 0 }) {
			return false
		}
		return w.withoutLeader(true) < 0 || w.sched.Now() > began+electMax/2 && w.withoutLeader(false) < 0
	})
	w.peak("time until all buckets have leaders, % of its bound", uint64(w.sched.Now()-began), uint64(most))
	if b := w.withoutLeader(false); w.violation == nil && b >= 0 {
		w.violate(violated("D8 liveness", "bucket %d has no leader that all nodes follow within %s", b, seconds(most)))
	}
	w.settledAt = w.sched.Now()
	for _, m := range w.members {
		m.behind = false
		for i, b := range w.model.buckets {
			m.behind = m.behind || m.holds(i) && m.log(i).next <= uint64(len(b.entries))
		}
	}
}

// settledSince says whether all buckets have had their leaders since t, without a fault.
func (w *World) settledSince(t actor.Instant) bool {
	return len(w.machines) == 1 || 0 < w.settledAt && w.settledAt <= t
}

// withoutLeader returns a bucket without a leader whose log all nodes have applied, or -1. Unless all
// is set, those may lag whose leader has damage: it can't send what it can't read.
func (w *World) withoutLeader(all bool) int {
	for i, b := range w.model.buckets {
		if len(b.leaders) == 0 {
			return i
		}
		last := b.leaders[len(b.leaders)-1]
		if p := w.machines[last.node].process; !p.Alive() || p.Life != last.life {
			return i
		}
		if l := w.machines[last.node]; !all && (l.hasHoles(i) || l.disk.IsCorrupt(i)) {
			continue
		}
		for _, m := range w.members {
			h, ok := m.process.Actor(replica.ID(event.BucketID(i))).(*home.Home)
			if ok && h.Seeks() && (all || !w.anyDamage()) {
				return i
			}
			if m.holds(i) && m.log(i).next <= max(last.first, uint64(len(b.entries))) && !m.isDamaged[i] && !m.hasHoles(i) {
				return i
			}
		}
	}
	return -1
}

// recoverMax is how long a cluster may feel a fault that is over: an election, some of whose
// messages are lost, and followers that catch up.
const recoverMax = 4 * actor.Second

// troubledSince says whether anything since t may keep the node from doing its part in time.
func (m *machine) troubledSince(t actor.Instant) bool {
	return !m.up() || m.startedAt > t || m.stalledUntil > t || m.spaceWasShort(t) || m.slowDisk > 0 ||
		slices.Contains(m.isHalted, true) || slices.Contains(m.isDamaged, true)
}

// isGone says whether the node has been down since t.
func (m *machine) isGone(t actor.Instant) bool { return m.node == nil && m.downSince <= t }

// troubled says whether anything since t may keep a cluster from answering in time: a broken link,
// or a node that was not well. A minority may be gone for good. gone is how many are.
func (w *World) troubled(t actor.Instant) (trouble bool, gone int) {
	t -= recoverMax
	if w.knobs.LinkCopyOneIn > 0 {
		t -= w.net.Longest() // copies of what a leader sent before it died keep the others waiting
	}
	if w.knobs.LinkDropOneIn > 0 && slices.ContainsFunc(w.machines, func(m *machine) bool { return m.isGone(t) }) {
		t -= recoverMax / 2 // each vote is needed then, and one that is lost costs a whole election
	}
	trouble = w.linksBrokenUntil > t || w.knobs.LinkDropOneIn > 0 && w.knobs.AppendTimeout <= 2*actor.Second && !w.healed
	for _, m := range w.machines {
		if m.isSpare || m.isGone(t) && w.placed.State(m.index) == placement.Removed {
			continue
		}
		if m.isGone(t) {
			gone++
		} else if m.troubledSince(t) {
			trouble = true
		}
	}
	if gone > 0 {
		// Too few may know what a replica has forgotten.
		trouble = trouble || slices.ContainsFunc(w.machines, func(m *machine) bool {
			return m.amnesias > 0 || m.amnesiaOverAt > t
		})
	}
	return trouble || 2*gone >= w.votesMin(), gone
}

// clusterExplains says whether the state of other nodes explains an error.
func (w *World) clusterExplains(req *Request, code string) bool {
	if len(w.machines) == 1 {
		return false
	}
	if code == "DBOPFAILED" { // the leader reads what an append repeats
		return req.Append != nil && slices.ContainsFunc(w.machines, func(m *machine) bool {
			return m.failuresExplainRead(req)
		})
	}
	if code == "READERR" || code == "UNAVAILABLE" && req.Append != nil {
		if damaged := req.Append != nil && slices.ContainsFunc(w.machines, func(m *machine) bool {
			// A follower keeps the answer until earlier ones have theirs. The leader may have been repaired by then.
			return m.damageExplains(req) || m.failuresExplainRead(req) ||
				m.damagedUntil[w.model.bucketOf(req.Append.Partition)] > req.CallAt
		}); damaged || code == "READERR" {
			return damaged
		}
	}
	if code == "UNAVAILABLE" && req.Conn.machine.isFrozenFor(req) {
		return true
	}
	trouble, _ := w.troubled(req.CallAt)
	switch code {
	case "BUSY", "DISKFULL", "READONLY", "TIMEOUT":
		return trouble && req.Append != nil
	}
	return trouble && code == "UNAVAILABLE"
}

// leaderChanged says whether another replica began to lead while an append was under way, or just before. A leader may
// hand over before all have heard what it refused.
func (w *World) leaderChanged(req *Request) bool {
	leaders := w.model.buckets[w.model.bucketOf(req.Append.Partition)].leaders
	return len(w.machines) > 1 && len(leaders) > 0 && leaders[len(leaders)-1].since > req.CallAt-actor.Second
}

// leaderHasHole says whether a replica that may lead has lost events of a partition to damage, so that
// it takes no appends for it.
func (w *World) leaderHasHole(p event.PartitionID) bool {
	return len(w.machines) > 1 && slices.ContainsFunc(w.machines, func(m *machine) bool { return m.holeIn(p) })
}

// noteMajority counts answers for which a majority was enough.
func (w *World) noteMajority(req *Request) {
	if len(w.machines) == 1 || !req.concernsAny(w.model) {
		return
	}
	if trouble, gone := w.troubled(req.CallAt); !trouble && gone > 0 {
		w.checked("D8 majority")
	}
}
