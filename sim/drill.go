package sim

import (
	"slices"
	"strconv"
	"strings"

	"sierradb/core/actor"
	"sierradb/core/index"
	"sierradb/sim/internal/world"
	"sierradb/sim/plan"
)

// A drill is a scripted fault with a known result. Runs with the knob Drills perform one drill after the other, once
// the random faults are over. Each drill begins with disks that have no corruption, so it knows exactly what has to
// happen.

// drill runs the drills that fit the cluster and the seed.
func (w *runner) drill() {
	if w.BeyondRepair {
		return
	}
	c := w.AddClient(w.AnyMachine().Index)
	if !w.replaceCorrupt(c) || !w.deleteForGood(c) || !w.backUpBesideChain(c) || !w.drillGroups() ||
		!w.slowDownDisk() || !w.restart() || !w.readEverything(c) ||
		len(w.Machines) > 1 && !w.drillCluster(c) || !w.checkFiles() || !w.Archive.Check() ||
		w.Recovered { // there may be no second replica
		return
	}
	if len(w.Machines) == 1 && (w.Plan.Mode == "calm" || actor.Mix(w.Plan.Seed+0x13)%4 == 0) && w.canRestoreOlder() {
		w.restoreOlder(c)
		w.Archive.Check()
		return
	}
	if w.Plan.Mode == "calm" {
		return
	}
	if w.Rand.Chance(1, 2) {
		w.runWithUsers()
		return
	}
	w.Strict = len(w.Machines) > 1
	if m := w.Members[0]; len(w.Machines) > 1 || w.Rand.Chance(2, 3) {
		w.flipBitAtRest(m)
	} else {
		w.flipBitOfIndex(m)
	}
}

// replaceCorrupt gives each node of a cluster a new disk if the plan has corrupted its old one. Corruption that nobody
// has read is still there, and a drill would add corruption on a second node.
func (w *runner) replaceCorrupt(c *world.Client) bool {
	for _, m := range w.Members {
		if len(w.Machines) > 1 && w.Plan.Corrupts(m.Index) {
			m.LoseDisk()
			m.BeginAnew()
			if !w.Operator.AwaitWell(c) || !w.AwaitStart() {
				return false
			}
		}
	}
	return true
}

// drillCluster runs the drills for clusters. In a spread cluster, where a bucket is on some nodes only, each drill
// takes longer, so a run has only some of the drills. It returns false when the run is over.
func (w *runner) drillCluster(c *world.Client) bool {
	switch which := actor.Mix(w.Plan.Seed+0x12) % 6; {
	case !w.IsSpread():
		return w.spoilLinks() && w.corruptNode(c) && w.corruptUnread(c) && w.loseVote(c) && w.fillDisks(c) &&
			w.askCluster(c) && w.replaceNode(c) && w.isolateLeader(c) && w.readEverything(c)
	case which == 0:
		return w.spoilLinks() && w.readEverything(c)
	case which < 3 || w.Plan.Mode == "calm":
		return w.corruptNode(c) && w.loseVote(c) && w.askCluster(c) && w.replaceNode(c) && w.readEverything(c)
	case which < 5:
		return w.loseMajority(c)
	}
	return w.Restores.RestoreAll() && w.readEverything(c)
}

// flipBitOfIndex corrupts the records of an index file, searches with filters, and asks for all ids and versions: the
// corruption must not be taken for their absence.
func (w *runner) flipBitOfIndex(m *world.Machine) {
	names := slices.DeleteFunc(m.Disk.Names(), func(name string) bool { return !strings.HasSuffix(name, index.Ext) })
	if len(names) == 0 {
		return
	}
	m.Kill("to flip a bit of an index")
	name := world.Choose(w.Rand, names...)
	if data, err := m.Disk.ReadFile(name); err == nil && len(data) > 0 {
		for at := 0; at <= len(data)/2; at += 1 + w.Rand.Intn(400) {
			m.Disk.Inject(name, int64(at), []byte{data[at] ^ 1}, "bit 0 flips")
		}
	}
	m.RebootIn(m.Downtime())
	w.RunUntil(w.Sched.Now()+world.ServeMax, m.Up)
	c := w.AddClient(m.Index)
	c.Queue = slices.DeleteFunc(readBackRequests(&c.Gen), func(req *world.Request) bool {
		req.NoExcuse = false
		return string(req.Args[0]) != "ESVER" && string(req.Args[0]) != "EGET"
	})
	if w.Rand.Chance(2, 3) { // the first request that meets the corruption has the file rebuilt
		c.Queue = append(searchRequests(&c.Gen), c.Queue...)
	}
	w.RunClient(c, "D8 liveness", "reading through a damaged index does not end")
}

// searchRequests makes reads with a filter for some early event of each partition, all forward or all backward.
func searchRequests(g *world.Gen) (requests []*world.Request) {
	isForward := g.Chance(1, 2)
	for i, p := range g.World.Model.Partitions {
		for n := 0; n < len(p.Records); n += 1 + n + g.Intn(8) {
			partition, name := strconv.Itoa(i), p.Records[n].Name
			if isForward {
				requests = append(requests, g.Understood("EPREAD", partition, "FROM", "0", "EVENTS", name))
			} else {
				requests = append(requests, g.Understood("EPSCAN", partition, "+", "-", "EVENTS", name))
			}
		}
	}
	return requests
}

// flipBitAtRest corrupts one bit of the newest segment: the node must report it, or
// show every entry that the disk proves to be committed. Then the bit is restored and
// everything must be there.
func (w *runner) flipBitAtRest(m *world.Machine) {
	m.Backups.BackUpNow()
	m.Kill("to flip a bit at rest")
	if m.Rand.Chance(1, 2) {
		// Drop what was only in the page cache. Then the frames are the only evidence of what is committed.
		m.LoseUnsynced()
	}
	m.Corrupter.CorruptAtRest(&plan.Fault{Kind: plan.BitFlip, Node: m.Index, Arg: int64(w.Rand.Uint64() >> 1)})
	w.Violate(m.Checkers.AcceptedLoss.AcceptLoss())
	if len(w.Machines) == 1 {
		m.Backups.BackUpNow() // what the older backup has must stay right
	}
	m.RebootIn(m.Downtime())
	w.Counters.Add("drills", 1)
	w.RunUntil(w.Sched.Now()+world.ServeMax, m.Up)
	// A bucket reports its whole log as applied when it has written the first entry of its term.
	w.Pass(200 * actor.Millisecond)
	if w.Violation != nil || !w.restart() {
		return
	}
	w.Pass(200 * actor.Millisecond)
}

// drillGroups runs the phase of the groups, if the seed has any. It returns false when the run is over.
func (w *runner) drillGroups() bool {
	if w.team == nil {
		return !w.Over()
	}
	return w.team.Drill()
}
