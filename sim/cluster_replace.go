package sim

import (
	"math"
	"slices"

	"sierradb/commands/resp3"
	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/node/replica"
	"sierradb/vfs"
)

// When nothing is wrong with a cluster, the disk of a node is lost, and the operator replaces the node: it begins with
// nothing, and gets everything from the others. As soon as ECLUSTER says that all is well, the new one has to be worth
// as much as they are. So then another disk may be lost.

const (
	// joinMax is how long a new node may take until ECLUSTER says that all is well.
	joinMax = 20 * actor.Second
	// stableMax is how long the others may take to notice a death, of which copies of old messages keep them, and to
	// elect, in more than one round.
	stableMax = 15 * actor.Second
)

// replaceNode does that in some runs. It returns false when the run is over.
func (w *World) replaceNode(c *Client) bool {
	if w.plan.Mode == "calm" || actor.Mix(w.plan.Seed+0x3e)%3 != 0 {
		return true
	}
	first := w.anyMachine()
	second := w.nextMember(first, 1+w.rand.Intn(len(w.members)-1))
	if !w.appendThrough(c, first, "lost-") {
		return false
	}
	w.counters.Add("clusters with replaced nodes", 1)
	first.loseDisk()
	soon := w.rand.Chance(1, 2)
	if soon {
		// The others may lead as before. They must not take what the new node forwards for what the lost one did.
		first.beginAnew()
	}
	w.pass(heardWithin + w.net.Longest())
	if !soon {
		first.beginAnew()
	}
	if !w.awaitWell(c) || soon && !w.appendThrough(c, first, "new-") {
		return false
	}
	second.loseDisk()
	w.pass(stableMax)
	if !w.appendThrough(c, first, "needed-") {
		return false
	}
	second.beginAnew()
	return w.awaitWell(c) && w.appendThrough(c, second, "newer-") && w.awaitStart()
}

// awaitWell waits like an operator with `sierradb status --wait`: until a node says that all is well.
func (w *World) awaitWell(c *Client) bool {
	c.disconnect()
	c.at = w.anyMachine().index
	began, most := w.sched.Now(), joinMax
	if !w.healed && began < w.slowUntil {
		most += 10 * replica.RoundTripMax // joining takes ten round trips, and twice as many if messages are lost
	}
	for wrong := "nobody was asked"; wrong != ""; {
		if w.sched.Now() > began+most {
			w.violate(violated("D8 liveness", "%s, %s after a node has joined", wrong, seconds(most)))
			return false
		}
		w.pass(100 * actor.Millisecond)
		c.queue = []*Request{{Workload: w.workloadOf("ECLUSTER"), Args: argv("ECLUSTER", "STATE"), NoExcuse: true,
			WantReply: func(r *resp3.Value) bool {
				if wrong = w.wrongInCluster(r, nil); slices.ContainsFunc(fieldList(r, "nodes"), w.isOfEarlierLife) {
					wrong = "a node is known from before its start only"
				}
				return true
			}}}
		if !w.runClient(c, "D8 liveness", "ECLUSTER is not answered") {
			return false
		}
	}
	return true
}

// isOfEarlierLife says whether ECLUSTER STATE describes a node by a report of a process that has ended.
func (w *World) isOfEarlierLife(node resp3.Value) bool {
	m := w.machines[field64(&node, "node")]
	return !m.up() || actor.Instant(field64(&node, "up_ms"))*actor.Millisecond > w.sched.Now()-m.startedAt
}

// appendThrough demands that a node takes an append to each bucket.
func (w *World) appendThrough(c *Client, m *machine, prefix string) bool {
	if w.violation != nil {
		return false
	}
	c.disconnect()
	c.at = m.index
	c.queue = c.gen.appendToEachBucket(prefix)
	return w.runClient(c, "D8 liveness",
		"a node does not take an append to each bucket when another was replaced, or is going to be")
}

// loseDisk ends the node for good.
func (m *machine) loseDisk() {
	m.kill("its disk is lost")
	m.goneUntil = math.MaxInt64
}

// newDisk gives the machine an empty disk.
func (m *machine) newDisk() {
	m.goneUntil = 0
	salt := m.disk.Salt
	m.disk = m.diskOf(vfs.NewMem(vfs.MemOptions{Sector: m.w.knobs.Sector}))
	m.disk.Salt = salt
	m.peerID, m.backups, m.unsynced, m.bootID, m.rebootedAt = "", backups{}, nil, m.disk.Boot(), 0
	clear(m.hadHole)
	for i, b := range m.w.model.buckets {
		b.nodes[m.index] = &nodeLog{next: 1, loss: m.disk.Loss(i)}
		m.refill(i)
	}
}

// beginAnew gives the machine an empty disk, and starts a node on it that takes the place of the one before.
func (m *machine) beginAnew() {
	m.newDisk()
	m.startOn(core.Options{Founding: m.w.founding, RaftID: core.NewRaftID(m.rand), Map: m.w.placed})
}

// startOn starts a node that comes to a cluster, on a new store with the options that the cluster gives.
func (m *machine) startOn(o core.Options) {
	m.joined = true
	k := m.w.knobs
	o.Buckets, o.Partitions, o.SegmentSize = k.Buckets, k.Partitions, k.SegmentSize
	o.Rand, o.Owner, o.Node, o.Nodes = m.rand.Fork(21), "the simulator", m.index, m.w.nodes()
	m.disk.SetCapacity(0)
	s, err := core.Open(m.disk, o)
	if err == nil {
		err = s.Close()
	}
	if err != nil {
		panic("sim: " + err.Error())
	}
	m.boot()
}
