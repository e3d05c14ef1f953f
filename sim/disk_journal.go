package sim

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/journal"
	"sierradb/vfs"
)

// What is different on a machine whose buckets share a journal.

// looksForJournal says whether an operation removes what might be left of a journal on a machine that never had one.
// Faults count operations, so it would move them all, in stored plans too.
func (m *machine) looksForJournal(op vfs.Op) bool {
	return m.w.knobs.JournalSize == 0 && op.Name == journal.Name
}

// watchJournal looks at an operation that has ended. The syncs of the drainer take time, in which batches and cuts meet
// its drain. What a bucket cuts from a segment must not be in the journal any more, which would write it there again.
func (m *machine) watchJournal(op vfs.Op) {
	if op.Kind == vfs.OpSync && m.w.sched.Running() == journal.DrainerID {
		m.process.Occupy(journal.DrainerID, 4*m.w.knobs.SyncMax)
	}
	m.redoing = m.redoing && (op.Kind != vfs.OpRemove || op.Name != journal.Name)
	if op.Kind != vfs.OpTruncate || !strings.HasSuffix(op.Name, ".seg") || m.node == nil {
		return
	}
	if begun, _ := m.node.Store().Journal().State(); !begun {
		return
	}
	disk := m.disk.Clone()
	disk.SetCapacity(0)
	f, err := disk.Open(op.Name, vfs.Write)
	if err != nil {
		return
	}
	size, err := f.Size()
	left, unreadable := core.ReadJournal(disk, nil)
	if errors.Join(err, unreadable, f.Truncate(m.w.knobs.SegmentSize)) != nil {
		return
	}
	m.w.checked("D3 cut for good")
	data, _ := vfs.ReadFile(left.Files, op.Name, m.w.knobs.SegmentSize)
	if int64(len(bytes.TrimRight(data, "\x00"))) > size {
		m.w.violate(violated("D3 cut for good", "node %d cuts %s to %d bytes, and its journal has later ones", m.index,
			op.Name, size))
	}
}

// spoilJournal flips a bit of the journal. A machine that is down loses power first, so that the journal is needed.
func (m *machine) spoilJournal(r *actor.Rand) {
	if !m.process.Alive() {
		m.disk.PowerCut(m.rand, vfs.CutLosesAll)
		m.disk.Review()
	}
	data, err := m.disk.ReadFile(journal.Name)
	used := m.usedBytes(journal.Name)
	if err != nil || used == 0 {
		return
	}
	const slots = 8192
	at := r.Intn(used)
	if used > slots && r.Chance(3, 4) {
		at = slots + r.Intn(used-slots)
	}
	bit := r.Intn(8)
	if m.disk.Damage(journal.Name, int64(at), []byte{data[at] ^ 1<<bit}, fmt.Sprintf("bit %d flips", bit)) {
		m.w.counters.Add("bits flipped in a journal", 1)
	}
}

// redoJournal does what the tool for repairs does first.
func (m *machine) redoJournal(backup vfs.FS) error {
	if m.w.knobs.JournalSize == 0 {
		return nil
	}
	left, err := core.ReadJournal(vfs.Inject(m.disk, changeNoter{m}), backup)
	if err == nil {
		err = left.Redo(false)
	}
	_, gone := m.disk.Durable(journal.Name)
	if err == nil && gone == nil && !slices.Contains(m.disk.Names(), journal.Name) {
		m.w.violate(violated("D6 repair", "a power cut would bring the journal back, after the repair has changed segments"))
	}
	if m.disk.Review(); err != nil && !m.disk.IsCorrupt(-1) {
		m.w.violate(violated("D6 repair", "the journal can't be redone: %v", err))
	}
	return err
}

// changeNoter tells the books of damage what a tool writes, and injects nothing.
type changeNoter struct{ m *machine }

// Before implements [vfs.Injector].
func (changeNoter) Before(vfs.Op) vfs.Verdict { return vfs.Verdict{} }

// After implements [vfs.Injector].
func (n changeNoter) After(op vfs.Op) {
	if changes(op.Kind) {
		n.m.disk.NoteChange(op, false)
	}
}
