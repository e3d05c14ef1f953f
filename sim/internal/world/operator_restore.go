package world

import (
	"errors"
	"slices"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/internal/recovery/backup"
	"sierradb/sim/internal/checker"
	"sierradb/sim/internal/model"
	"sierradb/vfs"
)

// RestoreOperator restores servers from backups and from copies of their directories.
type RestoreOperator struct {
	*checker.Run
	w *World
}

// CheckCorruptBackup backs up a corrupt copy of the directory of each node that has a backup, and of a few others. It
// returns false when the run is over.
func (ro *RestoreOperator) CheckCorruptBackup() bool {
	w := ro.w
	r := actor.NewRand(actor.Mix(ro.Plan.Seed) + 0xbac0)
	for _, m := range w.Members {
		if !w.Over() && (m.Backups.state.disk != nil || r.Chance(1, 5*len(w.Members))) {
			w.Violate(m.Checkers.Backups.checkCorruptBackup(r))
		}
	}
	return !w.Over()
}

// RestoreAll backs up each node of a cluster, some of which have missed the last appends. Together these backups must
// have all that was acknowledged.
func (ro *RestoreOperator) RestoreAll() bool {
	w := ro.w
	bucket := w.Rand.Intn(ro.Knobs.Buckets)
	cut := w.LeaderOf(bucket)
	w.Links.CutOff(cut)
	w.AppendInVain(cut, bucket) // its log may be the longest
	w.AppendInVain(w.NextMember(cut, 1), bucket)
	var disks []*vfs.Mem
	for _, m := range w.Members {
		m.Backups.state = backups{}
		m.Backups.BackUpNow()
		disks = append(disks, m.Backups.state.disk)
	}
	ro.Checked("D6 backup")
	ro.Counters.Add("clusters restored from all nodes", 1)
	logs, err := restore(w.Rand, backup.PlanOptions{}, disks...)
	if err != nil {
		w.Violate(model.Violated("D6 backup", "the backups of all nodes can't be restored: %v", err))
	}
	for i, log := range logs {
		for at, e := range ro.Model.Buckets[i].Entries {
			if at >= len(log.entries) || log.entries[at].Term != e.Term ||
				!ro.Model.IsEntry(&e, uint64(at)+1, log.entries[at].Data) {
				w.Violate(model.Violated("D6 backup", "restored from the backups of all nodes, bucket %d lacks entry %d: %v",
					i, at+1, log.err))
			}
		}
	}
	if !w.Links.Rejoin(w.AddClient(cut.Index)) {
		return false
	}
	w.Pass(2 * actor.Second) // what its clients left in queues is done
	return !w.Over()
}

// BackUpAlone backs up a single server, and returns what replaces its disk by that backup later. That function starts
// the server again, and returns how many entries each bucket has kept.
func (ro *RestoreOperator) BackUpAlone() (restore func() []uint64) {
	m := ro.w.Machines[0]
	m.Backups.state = backups{}
	m.Backups.BackUpNow()
	copied, logs := m.Backups.state.disk, m.Backups.state.had
	return func() (kept []uint64) {
		m.LoseDisk()
		ro.w.Recovered = true
		for b, log := range logs {
			kept = append(kept, uint64(len(log.entries)))
			ro.Model.LoseFrom(b, min(len(log.entries), len(ro.Model.Buckets[b].Entries)))
		}
		ro.restoreFirst(copied)
		m.Boot()
		return kept
	}
}

// CopyDirectory restarts a single server, and copies its directory meanwhile. It returns what starts the server on that
// copy later.
func (ro *RestoreOperator) CopyDirectory(m *Machine) (replace func()) {
	w := ro.w
	m.Kill("to copy its directory")
	copied := m.Disk.Clone()
	kept := w.Archive.entries()
	var leaders [][]model.Leader
	for _, b := range ro.Model.Buckets {
		leaders = append(leaders, slices.Clone(b.Leaders))
	}
	m.Boot()
	return func() {
		m.LoseDisk()
		w.Recovered = true
		for b, entries := range kept {
			ro.Model.LoseFrom(b, int(entries))
			ro.Model.Buckets[b].Leaders = leaders[b] // the copy knows nothing of later terms, and wins them again
		}
		m.takeDisk(copied)
		m.Boot()
	}
}

// restoreFirst gives the first machine a new disk with a store that is restored from another disk.
func (ro *RestoreOperator) restoreFirst(copied vfs.FS) core.Identity {
	first := ro.w.Machines[0]
	first.newDisk()
	first.joined = false
	c, err := backup.New(copied, first.Disk, backup.Options{Node: core.NewNode(ro.w.Rand)})
	for more := true; more && err == nil; {
		more, err = c.Step()
	}
	id, _, err2 := core.ReadIdentity(first.Disk)
	if err = errors.Join(err, err2); err != nil {
		panic("sim: " + err.Error())
	}
	for _, b := range ro.Model.Buckets { // a term of which the copy knows nothing is free in the new cluster
		b.Leaders = slices.DeleteFunc(b.Leaders, func(l model.Leader) bool { return l.Term > id.RestoredAt() })
	}
	return id
}
