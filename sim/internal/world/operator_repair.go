package world

import (
	"errors"
	"slices"
	"strings"

	"sierradb/core"
	"sierradb/core/event"
	"sierradb/core/journal"
	"sierradb/core/segment"
	"sierradb/internal/recovery/repair"
	"sierradb/internal/testkit/storetest"
	"sierradb/sim/internal/checker"
	"sierradb/sim/internal/model"
	"sierradb/vfs"
)

// RepairOperator repairs the disk of one machine with the tool and a backup, and checks what the tool writes
// ("D6 repair").
type RepairOperator struct {
	*checker.Run
	m *Machine
}

// repairByTool lets the operator's tool repair the disk, mostly with the help of a backup. Nobody
// uses the disk now.
func (ro *RepairOperator) repairByTool() {
	m := ro.m
	needed := m.World.Healed && m.AnyFile(m.Disk.IsBeyondRepair) // the right bytes can't be put back
	if m.Disk.Salt == 0 || m.SpaceShort || !m.Rand.Chance(2, 3) && !needed {
		return
	}
	var from vfs.FS
	if k := &m.Backups.state; k.disk != nil && k.running == nil && m.Rand.Chance(3, 4) {
		if _, err := k.disk.ReadFile("store.state"); err == nil {
			disk := k.disk.Clone()
			// The model can't get back a part of what it has given up.
			if m.Rand.Chance(1, 2) && !ro.Model.SkipsAfterLoss() {
				ro.flipBits(disk)
			}
			from = disk
		}
	}
	if from != nil && ro.mayMixLogs() && ro.Excuse("last batches lost") {
		from = nil // the model can't follow a log that has older entries in its middle
	}
	if ro.redoJournal(from) != nil {
		return
	}
	findStray, noteEnds := m.Disk.WatchRepair(), m.Disk.WatchEnds()
	checkDurable := storetest.WatchDurability(m.Disk.Mem)
	p, err := repair.New(m.Disk, repair.Options{From: from})
	if err == nil {
		err = p.Apply()
	}
	if err != nil {
		if !((m.Disk.IsCorrupt(-1) || errors.Is(err, event.ErrCorrupt)) && ro.Excuse("state on a corrupt disk")) {
			m.World.Violate(model.Violated("D6 repair", "the disk can't be repaired: %v", err))
		}
		return
	}
	ro.Checked("D6 repair")
	if err := checkDurable(); err != nil {
		m.World.Violate(model.Violated("D6 repair", "the repair has ended, and %v", err))
	}
	ro.Counters.Add("places repaired by the tool", uint64(len(p.Actions)))
	var saved func(string) ([]byte, error)
	if len(m.World.Machines) > 1 && from != nil { // a follower may lose committed entries before it has synced them
		saved = m.Backups.state.disk.ReadFile
	}
	if name, off := findStray(saved); name != "" {
		m.World.Violate(model.Violated("D6 repair",
			"the repair of %s wrote a byte at %d that was neither there nor right: %+v", name, off, p.Actions))
	}
	ro.dropReplaced()
	for _, a := range p.Actions {
		m.Logf("repaired: %v, %s", a.Error(), a.How)
	}
	noteEnds(ro.endReplaced)
	m.Disk.NoteRepair()
}

// mayMixLogs says whether a repair may believe a backup that is wrong (docs/internals/format.md, section 8). The
// backup has entries that a single server has lost unnoticed, and corruption hides the entries that got their indexes.
func (ro *RepairOperator) mayMixLogs() bool {
	for b, log := range ro.m.Backups.state.had {
		entries := ro.Model.Buckets[b].Entries
		saved := log.entries[:min(int(log.commit), len(log.entries), len(entries))]
		at := slices.IndexFunc(saved, func(e segment.Entry) bool { return e.Term < entries[e.Index-1].Term })
		if at < 0 || len(ro.m.World.Machines) > 1 {
			continue
		}
		newer := segment.Entry{Index: saved[at].Index, Term: entries[at].Term}
		if ro.m.Disk.HidesNewer(b, newer, uint64(len(saved))) {
			return true
		}
	}
	return false
}

// dropReplaced deletes what a repair has replaced: the operator needs the space. Like rm, it syncs nothing.
func (ro *RepairOperator) dropReplaced() {
	ro.removeFiles(func(name string) bool { return strings.HasPrefix(name, "replaced/") && !strings.HasSuffix(name, "/") })
	ro.DropMisfiled()
}

// DropMisfiled removes the misfiled segments, without which a deletion would never be done.
func (ro *RepairOperator) DropMisfiled() {
	if ro.m.World.Healed && ro.Knobs.Deletes() {
		ro.removeFiles(func(name string) bool { return strings.HasSuffix(name, ".misfiled") })
	}
}

func (ro *RepairOperator) removeFiles(chosen func(name string) bool) {
	for _, name := range ro.m.Disk.Names() {
		if chosen(name) {
			if err := ro.m.Disk.Remove(name); err != nil {
				panic("sim: " + err.Error())
			}
		}
	}
}

// flipBits corrupts a few places of a backup.
func (ro *RepairOperator) flipBits(disk *vfs.Mem) {
	for _, name := range disk.Names() {
		if !strings.HasSuffix(name, ".seg") {
			continue
		}
		data, err := disk.ReadFile(name)
		if err != nil {
			panic("sim: " + err.Error())
		}
		for off := ro.m.Rand.Intn(1000); off < len(data); off += 1 + ro.m.Rand.Intn(1000) {
			if err := disk.FlipBit(name, int64(off), uint8(ro.m.Rand.Intn(8))); err != nil {
				panic("sim: " + err.Error())
			}
		}
	}
}

// redoJournal does what the tool for repairs does first.
func (ro *RepairOperator) redoJournal(backup vfs.FS) error {
	m := ro.m
	if ro.Knobs.JournalSize == 0 {
		return nil
	}
	left, err := core.ReadJournal(vfs.Inject(m.Disk, changeNoter{m}), backup)
	if err == nil {
		err = left.Redo(false)
	}
	_, gone := m.Disk.Durable(journal.Name)
	if err == nil && gone == nil && !slices.Contains(m.Disk.Names(), journal.Name) {
		m.World.Violate(model.Violated("D6 repair",
			"a power cut would bring the journal back, after the repair has changed segments"))
	}
	m.Disk.Review()
	if err != nil && !(m.Disk.IsCorrupt(-1) && ro.Excuse("state on a corrupt disk")) {
		m.World.Violate(model.Violated("D6 repair", "the journal can't be redone: %v", err))
	}
	return err
}

// restartLater lets an operator restart a node that can't serve a bucket. Only the disk of a node alone is repaired:
// the nodes of a cluster repair themselves, and are restarted only if a bucket could not even be opened.
func (ro *RepairOperator) restartLater() {
	m := ro.m
	life, alone := m.Process.Life, len(m.World.Machines) == 1
	ro.Sched.After(m.Downtime(), func() {
		unopened := false
		for i, is := range m.CorruptBuckets {
			unopened = unopened || is && !m.IsRepairing(i)
		}
		if m.Process.Life != life || !m.Process.Alive() || !alone && !unopened {
			return
		}
		m.Kill("an operator restarts it")
		if alone {
			ro.repair("damaged")
		}
		m.RebootIn(m.Downtime())
	})
}

// repair puts an end to corruption: with the operator's tool, and then with the right bytes, unless the node has
// written there since.
func (ro *RepairOperator) repair(why string) {
	ro.repairByTool()
	ro.m.Disk.Repair(why)
}

// endReplaced notes that a repair had to take an older end of a log for the one that corruption has wiped out. In a
// cluster no entry may be lost, so nothing is excused there.
func (ro *RepairOperator) endReplaced(bucket int, from uint64) {
	if w := ro.m.World; len(w.Machines) == 1 && from <= uint64(len(ro.Model.Buckets[bucket].Entries)) &&
		ro.Excuse("last batches lost") {
		ro.m.Logf("bucket %d: from entry %d on, the backup has brought back what damage had cost before", bucket, from)
		ro.Model.LoseFrom(bucket, int(from)-1)
	}
}

// changeNoter tells package damage what a tool writes, and injects nothing.
type changeNoter struct{ m *Machine }

// Before implements [vfs.Injector].
func (changeNoter) Before(vfs.Op) vfs.Verdict { return vfs.Verdict{} }

// After implements [vfs.Injector].
func (n changeNoter) After(op vfs.Op) {
	if changes(op.Kind) {
		n.m.Disk.NoteChange(op, false)
	}
}
