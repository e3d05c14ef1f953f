package world

import (
	"sierradb/core/journal"
	"sierradb/vfs"
)

// What is different on a machine whose buckets share a journal.

// looksForJournal says whether an operation removes what might be left of a journal on a machine that never had one.
// Faults count operations, so it would move them all, in stored plans too.
func (fi *FaultInjector) looksForJournal(op vfs.Op) bool {
	return fi.Knobs.JournalSize == 0 && op.Name == journal.Name
}

// watchJournal looks at an operation that has ended. The syncs of the drainer take time, in which batches and cuts meet
// its drain.
func (fi *FaultInjector) watchJournal(op vfs.Op) {
	m := fi.m
	if op.Kind == vfs.OpSync && fi.Sched.Running() == journal.DrainerID {
		m.Process.Occupy(journal.DrainerID, 4*fi.Knobs.SyncMax)
	}
	m.failures.redoing = m.failures.redoing && (op.Kind != vfs.OpRemove || op.Name != journal.Name)
}
