package sim

import (
	"errors"
	"slices"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/backup"
)

// Some clusters were one node at first. It has events, and is stopped, or dies. Then it is started as the first of
// several, and the others get everything from it. In some of these runs all disks are lost then but for a copy of one
// of them, which is restored, and grows again. Faults begin when all is well: before that, the first disk has the only
// copy.

// grows says whether the cluster of this run begins like that.
func (w *World) grows() bool {
	return len(w.machines) > 1 && w.plan.Script == nil && !w.isSpread() && actor.Mix(w.plan.Seed+0x67)%4 == 0
}

func (w *World) grow() {
	w.founding = w.newFounding(w.rand.Fork(14), 1)
	w.founding.Members[0].ID = 1 // as that of every node that was made alone
	first := w.machines[0]
	w.alone = true
	first.boot()
	c := w.addClient(0)
	if !w.appendThrough(c, first, "alone-") {
		return
	}
	bucket := w.rand.Intn(w.knobs.Buckets)
	known := uint64(len(w.model.buckets[bucket].entries))
	if !w.addOthers(c) {
		return
	}
	w.counters.Add("clusters grown", 1)
	if w.rand.Chance(1, 3) && w.restoreOne() {
		known = uint64(len(w.model.buckets[bucket].entries))
		if !w.appendThrough(c, first, "restored-") || !w.addOthers(c) {
			return
		}
		w.counters.Add("clusters restored from one node", 1)
	}
	if w.plan.Mode != "calm" && w.rand.Chance(1, 2) {
		// Its log says once more that it is alone. It must not believe that.
		first.kill("to lose all that came after the others")
		first.damageEnd(bucket, known+1, w.rand.Chance(1, 2))
		if w.rand.Chance(1, 2) {
			first.damageState(bucket)
		}
		first.boot()
		w.awaitWell(c)
	}
}

// addOthers starts the first machine as one of several, and the others with nothing, and waits until they have all.
func (w *World) addOthers(c *Client) bool {
	w.alone = false
	w.machines[0].restart()
	for _, m := range w.machines[1:] {
		m.beginAnew()
	}
	return w.awaitWell(c)
}

// restoreOne loses all disks and starts the first machine alone, on a restored copy of one of them. It returns false if
// none is known to have everything.
func (w *World) restoreOne() bool {
	i := slices.IndexFunc(w.machines, func(m *machine) bool {
		for b := range w.model.buckets {
			if log := m.disk.Log(b); len(log) == 0 || log[len(log)-1].Entry.Index < uint64(len(w.model.buckets[b].entries)) {
				return false
			}
		}
		return true
	})
	if i < 0 {
		return false
	}
	for _, m := range w.machines {
		m.loseDisk()
	}
	w.pass(w.net.Longest()) // the restored store is another cluster, so it would refuse messages of this one
	first, copied := w.machines[0], w.machines[i].disk
	first.newDisk()
	first.joined = false
	c, err := backup.New(copied, first.disk, backup.Options{Node: core.NewNode(w.rand)})
	for more := true; more && err == nil; {
		more, err = c.Step()
	}
	id, _, err2 := core.ReadIdentity(first.disk)
	if err = errors.Join(err, err2); err != nil {
		panic("sim: " + err.Error())
	}
	w.founding = &core.Founding{
		Cluster: id.Cluster, Salt: id.Salt, Members: id.Members(), RestoredAt: id.RestoredAt(), Format: w.founding.Format,
	}
	for _, b := range w.model.buckets { // a term of which the copy knows nothing is free in the new cluster
		b.leaders = slices.DeleteFunc(b.leaders, func(l leader) bool { return l.term > id.RestoredAt() })
	}
	w.alone = true
	first.boot()
	return true
}
