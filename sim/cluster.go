package sim

import (
	"cmp"
	"errors"
	"slices"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/segment"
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
	w.founding = w.newFounding(w.rand.Fork(12), len(w.machines))
	w.net = netsim.New(w.rand.Fork(13), len(w.machines),
		netsim.Options{DelayMax: k.LinkDelayMax, LateOneIn: k.LinkLateOneIn,
			DropOneIn: k.LinkDropOneIn, CopyOneIn: k.LinkCopyOneIn, InOrder: k.LinkInOrder, BytesMilli: k.LinkBytes})
	if !w.isSpread() {
		w.slowLinks()
	}
}

// isOrdered says whether the store is founded in format 6.
func (w *World) isOrdered() bool { return w.knobs.Ordered && !w.hasOldVersions() }

// newFounding returns the founding of a cluster of n nodes.
func (w *World) newFounding(r *actor.Rand, n int) *core.Founding {
	f := core.NewFounding(r, n)
	if w.isOrdered() {
		f.Format = segment.Format6
	}
	return f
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
	w.violate(w.machineOf(p).checkAsks(m))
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
// changes now and then. After the faults it avoids the faulty minority. It returns nil if no node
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
		return m.up() && !(c.w.healed && (m.faulty || !slices.Contains(c.w.members, m)))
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

// awaitLeaders waits for that. A node alone leads when it has started.
func (w *World) awaitLeaders() {
	if len(w.machines) == 1 {
		return
	}
	began := w.sched.Now()
	w.checked("D8 liveness")
	w.runUntil(began+electMax, func() bool {
		return !slices.ContainsFunc(w.members, func(m *machine) bool { return m.up() && m.heardAt == 0 }) &&
			w.withoutLeader() < 0
	})
	w.peak("time until all buckets have leaders, % of its bound", uint64(w.sched.Now()-began), uint64(electMax))
	if b := w.withoutLeader(); b >= 0 {
		w.violate(violated("D8 liveness", "bucket %d has no leader that all nodes follow within %s", b, seconds(electMax)))
	}
	w.settledAt = w.sched.Now()
}

// settledSince says whether all buckets have had their leaders since t, without a fault.
func (w *World) settledSince(t actor.Instant) bool {
	return len(w.machines) == 1 || 0 < w.settledAt && w.settledAt <= t
}

// withoutLeader returns a bucket without a leader whose log all nodes have applied, or -1.
func (w *World) withoutLeader() int {
	for i, b := range w.model.buckets {
		if len(b.leaders) == 0 {
			return i
		}
		last := b.leaders[len(b.leaders)-1]
		if p := w.machines[last.node].process; !p.Alive() || p.Life != last.life {
			return i
		}
		for _, m := range w.members {
			h, ok := m.process.Actor(replica.ID(event.BucketID(i))).(*home.Home)
			if ok && h.Seeks() || m.holds(i) && m.log(i).next <= max(last.first, uint64(len(b.entries))) {
				return i
			}
		}
	}
	return -1
}

// clusterExplains says whether faults of other nodes, or of links, explain an error. While they strike, a cluster owes
// its clients only a true answer in time. The liveness phase demands service.
func (w *World) clusterExplains(req *Request, code string) bool {
	some := func(is func(*machine) bool) bool { return slices.ContainsFunc(w.machines, is) }
	switch {
	case len(w.machines) == 1:
		return false
	case code == "UNAVAILABLE":
		return true
	case req.Append == nil:
		return false
	case code == "DBOPFAILED": // the leader reads what an append repeats
		return some(func(m *machine) bool { return m.failuresExplainRead(req) })
	case code == "READERR":
		return w.damageExplains(req) || some(func(m *machine) bool { return m.failuresExplainRead(req) })
	case code == "DISKFULL":
		return some(func(m *machine) bool { return m.spaceWasShort(req.CallAt - heardWithin) })
	}
	return code == "BUSY" || code == "TIMEOUT" || code == "READONLY"
}

// damageExplains says whether damage on any node that may have served a request explains its failure.
func (w *World) damageExplains(req *Request) bool {
	if req.Append == nil {
		return slices.ContainsFunc(w.servers(req), func(m *machine) bool { return m.damageExplains(req) })
	}
	return slices.ContainsFunc(w.machines, func(m *machine) bool {
		// A follower keeps the answer until earlier ones have theirs. The leader may have been repaired by then.
		return m.damageExplains(req) || m.damagedUntil[w.model.bucketOf(req.Append.Partition)] > req.CallAt
	})
}

// leaderHasHole says whether a replica that may lead has lost events of a partition to damage, so that
// it takes no appends for it.
func (w *World) leaderHasHole(p event.PartitionID) bool {
	return len(w.machines) > 1 && slices.ContainsFunc(w.machines, func(m *machine) bool { return m.holeIn(p) })
}
