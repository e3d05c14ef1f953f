package sim

import (
	"fmt"
	"slices"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/journal"
	"sierradb/vfs"
)

// What is different on a machine whose buckets share a journal.

// eager says whether the journal takes all barriers that it can. Else few would meet others.
func (m *machine) eager() bool { return m.w.plan.Seed%5 > 0 }

// looksForJournal says whether an operation removes what might be left of a journal on a machine that never had one.
// Faults count operations, so it would move them all, in stored plans too.
func (m *machine) looksForJournal(op vfs.Op) bool {
	return m.w.knobs.JournalSize == 0 && op.Name == journal.Name
}

// shareFailure notes a failed change for all buckets. Any of them may have to drain the journal, which writes the files
// of the others.
func (m *machine) shareFailure() {
	for i := 0; m.w.knobs.JournalSize > 0 && i < len(m.failures); i++ {
		m.failures[i].changes = true
	}
}

// failuresExplainRedo says whether a read of some bucket has failed in this life, on a machine with a journal. One that
// is torn has the raft.state of each bucket read, and without that note of amnesia no bucket may start.
func (m *machine) failuresExplainRedo() bool {
	return m.w.knobs.JournalSize > 0 && slices.ContainsFunc(m.failures, func(f ioFailures) bool { return f.reads })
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
