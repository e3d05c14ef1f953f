package world

import (
	"cmp"
	"slices"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/sim/internal/checker"
	"sierradb/sim/plan"
)

// Founder makes the cluster before the faults begin: at once, from a single server that grows, or from founders that
// others join.
type Founder struct {
	*checker.Run
	w *World

	founding *core.Founding // nil: the node is alone
	alone    bool           // the first node still runs as a single server; the cluster grows later
}

// Some clusters were one node at first. It has events, and is stopped, or dies. Then it is started as the first of
// several, and the others get everything from it. In some of these runs all disks are lost then but for a copy of one
// of them, which is restored, and grows again. Faults begin when all is well: before that, the first disk has the only
// replica.

// grows says whether the cluster of this run begins like that.
func (fo *Founder) grows() bool {
	return len(fo.w.Machines) > 1 && fo.Plan.Script == nil && !fo.w.IsSpread() && actor.Mix(fo.Plan.Seed+0x67)%4 == 0
}

func (fo *Founder) grow() {
	w := fo.w
	fo.founding = w.Upgrader.newFounding(w.Rand.Fork(14), 1)
	fo.founding.Members[0].ID = 1 // as that of every node that was made alone
	first := w.Machines[0]
	fo.alone = true
	first.Boot()
	c := w.AddClient(0)
	if !w.AppendThrough(c, first, "alone-") {
		return
	}
	bucket := w.Rand.Intn(fo.Knobs.Buckets)
	known := uint64(len(fo.Model.Buckets[bucket].Entries))
	if !fo.addOthers(c) {
		return
	}
	fo.Counters.Add("clusters grown", 1)
	if w.Rand.Chance(1, 3) && fo.restoreOne() {
		known = uint64(len(fo.Model.Buckets[bucket].Entries))
		if !w.AppendThrough(c, first, "restored-") || !fo.addOthers(c) {
			return
		}
		fo.Counters.Add("clusters restored from one node", 1)
	}
	if fo.Plan.Mode != "calm" && w.Rand.Chance(1, 2) {
		// Its log says once more that it is alone. It must not believe that.
		first.Kill("to lose all that came after the others")
		first.Corrupter.CorruptEnd(bucket, known+1, w.Rand.Chance(1, 2))
		if w.Rand.Chance(1, 2) {
			first.Corrupter.CorruptState(bucket)
		}
		first.Boot()
		w.Operator.AwaitWell(c)
	}
}

// addOthers starts the first machine as one of several, and the others with nothing, and waits until they have all.
func (fo *Founder) addOthers(c *Client) bool {
	fo.alone = false
	fo.w.Machines[0].Restart()
	for _, m := range fo.w.Machines[1:] {
		m.BeginAnew()
	}
	return fo.w.Operator.AwaitWell(c)
}

// restoreOne loses all disks and starts the first machine alone, on a restored copy of one of them. It returns false if
// none is known to have everything.
func (fo *Founder) restoreOne() bool {
	w := fo.w
	i := slices.IndexFunc(w.Machines, func(m *Machine) bool {
		for b := range fo.Model.Buckets {
			if log := m.Disk.Log(b); len(log) == 0 || log[len(log)-1].Entry.Index < uint64(len(fo.Model.Buckets[b].Entries)) {
				return false
			}
		}
		return true
	})
	if i < 0 {
		return false
	}
	for _, m := range w.Machines {
		m.LoseDisk()
	}
	w.Pass(w.Net.Longest()) // the restored store is another cluster, so it would refuse messages of this one
	id := w.Restores.restoreFirst(w.Machines[i].Disk)
	fo.founding = &core.Founding{
		Cluster: id.Cluster, Salt: id.Salt, Members: id.Members(), RestoredAt: id.RestoredAt(), Format: fo.founding.Format,
	}
	fo.alone = true
	w.Machines[0].Boot()
	return true
}

// Nodes is how many nodes the first one knows of.
func (fo *Founder) Nodes() int {
	if fo.alone {
		return 1
	}
	return cmp.Or(fo.Knobs.Founders, len(fo.w.Machines))
}

// Found makes the cluster. Faults begin when it is settled or, if no disk can lose anything, perhaps before.
func (fo *Founder) Found() {
	w := fo.w
	k := fo.Knobs
	w.Operator = operator{
		Run: fo.Run, w: w, Nodes: len(w.Machines) - k.Spares, Leaves: make([]bool, len(w.Machines)), Factor: k.Copies,
		Demotes: make([]bool, len(w.Machines)), clients: make([]*Client, len(w.Machines)+2), Single: k.Copies == 1,
	}
	w.Checkers.Placement.Groups = make([]RaftGroup, k.Buckets)
	fo.founding = w.Upgrader.newFounding(w.Rand.Fork(14), k.Founders)
	if k.Founders == 1 {
		fo.founding.Members[0].ID = 1 // as that of every node that was made alone
	}
	w.Members = w.Members[:k.Founders:k.Founders]
	for _, m := range w.Machines[k.Founders:] {
		m.IsSpare, m.Off = true, true
	}
	for _, m := range w.Members {
		m.Boot()
	}
	w.AwaitLeaders()
	c := w.AddClient(0)
	c.Queue = c.Gen.appendToEachBucket("first-")
	for _, req := range c.Queue {
		req.NoExcuse = false // messages get lost
	}
	c.Wake(0)
	if fo.outgrowsDisks() {
		fo.growOnFullDisks(c)
	} else {
		w.Operator.operate()
	}
	if fo.Plan.Mode == "calm" || fo.Plan.HasAmnesia() || fo.Plan.Script != nil || w.Rand.Chance(1, 2) {
		w.Operator.AwaitSettled()
	} else {
		w.Operator.Single = w.Operator.Single || k.Founders == 1
		w.Pass(actor.Instant(w.Rand.Intn(4000)) * actor.Millisecond)
	}
	w.began = fo.Sched.Now()
	fo.prolongForZones()
	w.Links.slowLinks()
}

// prolongForZones lets the first phase last until the faults of zones have struck, and the map has followed them.
func (fo *Founder) prolongForZones() {
	for _, f := range fo.Plan.Faults {
		if f.Class == plan.ZoneClassName {
			fo.w.rivalsUntil = max(fo.w.rivalsUntil, fo.w.began+f.At+f.For+4*actor.Second)
		}
	}
}
