package world

import (
	"errors"
	"slices"
	"strings"

	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/recovery/repair"
	"sierradb/internal/testkit/storetest"
	"sierradb/sim/internal/model"
	"sierradb/vfs"
)

// repairByTool lets the operator's tool repair the disk, mostly with the help of a backup. Nobody
// uses the disk now.
func (m *Machine) repairByTool() {
	needed := m.World.Healed && m.AnyFile(m.Disk.IsBeyondRepair) // the right bytes can't be put back
	if m.Disk.Salt == 0 || m.SpaceShort || !m.Rand.Chance(2, 3) && !needed {
		return
	}
	var from vfs.FS
	if k := &m.backups; k.disk != nil && k.running == nil && m.Rand.Chance(3, 4) {
		if _, err := k.disk.ReadFile("store.state"); err == nil {
			disk := k.disk.Clone()
			// The model can't get back a part of what it has given up.
			if m.Rand.Chance(1, 2) && !m.World.Model.SkipsAfterLoss() {
				m.flipBits(disk)
			}
			from = disk
		}
	}
	if from != nil && m.mayMixLogs() && m.World.Excuse("last batches lost") {
		from = nil // the model can't follow a log that has older entries in its middle
	}
	if m.redoJournal(from) != nil {
		return
	}
	findStray, noteEnds := m.Disk.WatchRepair(), m.Disk.WatchEnds()
	checkDurable := storetest.WatchDurability(m.Disk.Mem)
	p, err := repair.New(m.Disk, repair.Options{From: from})
	if err == nil {
		err = p.Apply()
	}
	if err != nil {
		if !((m.Disk.IsCorrupt(-1) || errors.Is(err, event.ErrCorrupt)) && m.World.Excuse("state on a corrupt disk")) {
			m.World.Violate(model.Violated("D6 repair", "the disk can't be repaired: %v", err))
		}
		return
	}
	m.World.Checked("D6 repair")
	if err := checkDurable(); err != nil {
		m.World.Violate(model.Violated("D6 repair", "the repair has ended, and %v", err))
	}
	m.World.Counters.Add("places repaired by the tool", uint64(len(p.Actions)))
	var saved func(string) ([]byte, error)
	if len(m.World.Machines) > 1 && from != nil { // a follower may lose committed entries before it has synced them
		saved = m.backups.disk.ReadFile
	}
	if name, off := findStray(saved); name != "" {
		m.World.Violate(model.Violated("D6 repair",
			"the repair of %s wrote a byte at %d that was neither there nor right: %+v",
			name, off, p.Actions))
	}
	m.dropReplaced()
	for _, a := range p.Actions {
		m.Logf("repaired: %v, %s", a.Error(), a.How)
	}
	noteEnds(m.endReplaced)
	m.Disk.NoteRepair()
}

// mayMixLogs says whether a repair may believe a backup that is wrong (docs/internals/format.md, section 8). The
// backup has entries that a single server has lost unnoticed, and corruption hides the entries that got their indexes.
func (m *Machine) mayMixLogs() bool {
	for b, log := range m.backups.had {
		entries := m.World.Model.Buckets[b].Entries
		saved := log.entries[:min(int(log.commit), len(log.entries), len(entries))]
		at := slices.IndexFunc(saved, func(e segment.Entry) bool { return e.Term < entries[e.Index-1].Term })
		if at < 0 || len(m.World.Machines) > 1 {
			continue
		}
		newer := segment.Entry{Index: saved[at].Index, Term: entries[at].Term}
		if m.Disk.HidesNewer(b, newer, uint64(len(saved))) {
			return true
		}
	}
	return false
}

// dropReplaced deletes what a repair has replaced: the operator needs the space. Like rm, it syncs nothing.
func (m *Machine) dropReplaced() {
	m.removeFiles(func(name string) bool { return strings.HasPrefix(name, "replaced/") && !strings.HasSuffix(name, "/") })
	m.DropMisfiled()
}

// DropMisfiled removes the misfiled segments, without which a deletion would never be done.
func (m *Machine) DropMisfiled() {
	if m.World.Healed && m.World.Knobs.Deletes() {
		m.removeFiles(func(name string) bool { return strings.HasSuffix(name, ".misfiled") })
	}
}

func (m *Machine) removeFiles(chosen func(name string) bool) {
	for _, name := range m.Disk.Names() {
		if chosen(name) {
			if err := m.Disk.Remove(name); err != nil {
				panic("sim: " + err.Error())
			}
		}
	}
}

// flipBits corrupts a few places of a backup.
func (m *Machine) flipBits(disk *vfs.Mem) {
	for _, name := range disk.Names() {
		if !strings.HasSuffix(name, ".seg") {
			continue
		}
		data, err := disk.ReadFile(name)
		if err != nil {
			panic("sim: " + err.Error())
		}
		for off := m.Rand.Intn(1000); off < len(data); off += 1 + m.Rand.Intn(1000) {
			if err := disk.FlipBit(name, int64(off), uint8(m.Rand.Intn(8))); err != nil {
				panic("sim: " + err.Error())
			}
		}
	}
}
