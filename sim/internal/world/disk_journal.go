package world

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/journal"
	"sierradb/sim/internal/model"
	"sierradb/vfs"
)

// What is different on a machine whose buckets share a journal.

// looksForJournal says whether an operation removes what might be left of a journal on a machine that never had one.
// Faults count operations, so it would move them all, in stored plans too.
func (m *Machine) looksForJournal(op vfs.Op) bool {
	return m.World.Knobs.JournalSize == 0 && op.Name == journal.Name
}

// watchJournal looks at an operation that has ended. The syncs of the drainer take time, in which batches and cuts meet
// its drain. What a bucket cuts from a segment must not be in the journal any more, which would write it there again.
func (m *Machine) watchJournal(op vfs.Op) {
	if op.Kind == vfs.OpSync && m.World.Sched.Running() == journal.DrainerID {
		m.Process.Occupy(journal.DrainerID, 4*m.World.Knobs.SyncMax)
	}
	m.redoing = m.redoing && (op.Kind != vfs.OpRemove || op.Name != journal.Name)
	if op.Kind != vfs.OpTruncate || !strings.HasSuffix(op.Name, ".seg") || m.Node == nil {
		return
	}
	if begun, _ := m.Node.Store().Journal().State(); !begun {
		return
	}
	disk := m.Disk.Clone()
	disk.SetCapacity(0)
	f, err := disk.Open(op.Name, vfs.Write)
	if err != nil {
		return
	}
	size, err := f.Size()
	left, unreadable := core.ReadJournal(disk, nil)
	if errors.Join(err, unreadable, f.Truncate(m.World.Knobs.SegmentSize)) != nil {
		return
	}
	m.World.Checked("D3 cut for good")
	data, _ := vfs.ReadFile(left.Files, op.Name, m.World.Knobs.SegmentSize)
	if int64(len(bytes.TrimRight(data, "\x00"))) > size {
		m.World.Violate(model.Violated("D3 cut for good", "node %d cuts %s to %d bytes, and its journal has later ones",
			m.Index,
			op.Name, size))
	}
}

// spoilJournal flips a bit of the journal. A machine that is down loses power first, so that the journal is needed.
// isAimed chooses the beginning of the first batch, which later ones prove to have been synced.
func (m *Machine) spoilJournal(r *actor.Rand, isAimed bool) {
	if !m.Process.Alive() {
		m.LoseUnsynced()
		m.Disk.Review()
	}
	data, err := m.Disk.ReadFile(journal.Name)
	used := m.usedBytes(journal.Name)
	if err != nil || used == 0 {
		return
	}
	const slots = 8192
	at := r.Intn(used)
	if used > slots && r.Chance(3, 4) {
		at = slots + r.Intn(used-slots)
	}
	if used > slots && isAimed {
		at = slots + r.Intn(min(used-slots, 64))
	}
	bit := r.Intn(8)
	if m.Disk.Inject(journal.Name, int64(at), []byte{data[at] ^ 1<<bit}, fmt.Sprintf("bit %d flips", bit)) {
		m.World.Counters.Add("bits flipped in a journal", 1)
	}
}

// redoJournal does what the tool for repairs does first.
func (m *Machine) redoJournal(backup vfs.FS) error {
	if m.World.Knobs.JournalSize == 0 {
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
	if err != nil && !(m.Disk.IsCorrupt(-1) && m.World.Excuse("state on a corrupt disk")) {
		m.World.Violate(model.Violated("D6 repair", "the journal can't be redone: %v", err))
	}
	return err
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
