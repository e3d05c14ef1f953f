package sim

import (
	"slices"
	"strings"

	"sierradb/core/actor"
	"sierradb/core/index"
	"sierradb/sim/plan"
	"sierradb/vfs"
)

// In runs with the knob Drills, one thing after the other goes wrong when all faults are over. Each drill knows exactly
// what has to happen then, and begins with disks that are whole.

// drill runs them.
func (w *World) drill() {
	if w.beyondRepair {
		return
	}
	c := w.addClient(w.anyMachine().index)
	if !w.replaceDamaged(c) || !w.forgetForGood(c) || !w.drillGroups() || !w.restart() || !w.readEverything(c) ||
		len(w.machines) > 1 && !w.drillCluster(c) || !w.checkFiles() || w.recovered { // there may be no second copy
		return
	}
	if w.plan.Mode == "calm" {
		return
	}
	if w.rand.Chance(1, 2) {
		w.runWithUsers()
		return
	}
	w.strict = len(w.machines) > 1
	if m := w.members[0]; len(w.machines) > 1 || w.rand.Chance(2, 3) {
		w.flipBitAtRest(m)
	} else {
		w.flipBitOfIndex(m)
	}
}

// replaceDamaged gives each node of a cluster a new disk on which the plan has damaged something. Damage that nobody
// has read is still there, and a drill would add that of a second node.
func (w *World) replaceDamaged(c *Client) bool {
	for _, m := range w.members {
		if len(w.machines) > 1 && w.plan.Damages(m.index) {
			m.loseDisk()
			if m.beginAnew(); !w.awaitWell(c) || !w.awaitStart() {
				return false
			}
		}
	}
	return true
}

// drillCluster lets things go wrong in a cluster. A spread one takes longer for each, so that a run has only some of
// them. It returns false when the run is over.
func (w *World) drillCluster(c *Client) bool {
	switch which := actor.Mix(w.plan.Seed+0x12) % 6; {
	case !w.isSpread():
		return w.spoilLinks() && w.woundNode(c) && w.loseVote(c) && w.fillDisks(c) && w.askCluster(c) &&
			w.replaceNode(c) && w.isolateLeader(c) && w.readEverything(c)
	case which == 0:
		return w.spoilLinks() && w.readEverything(c)
	case which < 3 || w.plan.Mode == "calm":
		return w.woundNode(c) && w.loseVote(c) && w.askCluster(c) && w.replaceNode(c) && w.readEverything(c)
	case which < 5:
		return w.loseMajority(c)
	}
	return w.restoreAll() && w.readEverything(c)
}

// flipBitOfIndex corrupts the first records of an index file, and asks for all ids and versions: the damage must not
// be taken for their absence.
func (w *World) flipBitOfIndex(m *machine) {
	names := slices.DeleteFunc(m.disk.Names(), func(name string) bool { return !strings.HasSuffix(name, index.Ext) })
	if len(names) == 0 {
		return
	}
	m.kill("to flip a bit of an index")
	name := choose(w.rand, names...)
	if data, err := m.disk.ReadFile(name); err == nil && len(data) > 0 {
		m.disk.Damage(name, 0, []byte{data[0] ^ 1}, "bit 0 flips")
	}
	m.rebootIn(m.downtime())
	w.runUntil(w.sched.Now()+serveMax, m.up)
	c := w.addClient(m.index)
	c.queue = slices.DeleteFunc(c.gen.readBack(), func(req *Request) bool {
		req.NoExcuse = false
		return string(req.Args[0]) != "ESVER" && string(req.Args[0]) != "EGET"
	})
	w.runClient(c, "D8 liveness", "reading through a damaged index does not end")
}

// flipBitAtRest corrupts one bit of the newest segment: the node must report it, or
// show every entry that the disk proves to be committed. Then the bit is restored and
// everything must be there.
func (w *World) flipBitAtRest(m *machine) {
	m.backUpNow()
	if m.kill("to flip a bit at rest"); m.rand.Chance(1, 2) {
		// Without what was only cached: then frames are the only evidence of what is
		// committed.
		m.disk.PowerCut(m.rand, vfs.CutLosesAll)
	}
	m.corruptAtRest(&plan.Fault{Kind: plan.BitFlip, Node: m.index, Arg: int64(w.rand.Uint64() >> 1)})
	w.violate(m.acceptLoss())
	if len(w.machines) == 1 {
		m.backUpNow() // what the older backup has must stay right
	}
	m.rebootIn(m.downtime())
	w.counters.Add("drills", 1)
	w.runUntil(w.sched.Now()+serveMax, m.up)
	// A bucket states its whole log when it has written the first entry of its term.
	w.pass(200 * actor.Millisecond)
	if w.violation != nil || !w.restart() {
		return
	}
	w.pass(200 * actor.Millisecond)
}

// drillGroups runs the phase of the groups, if the seed has any. It returns false when the run is over.
func (w *World) drillGroups() bool {
	if w.team == nil {
		return !w.over()
	}
	return w.team.drill()
}
