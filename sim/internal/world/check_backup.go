package world

import (
	"errors"

	"sierradb/internal/recovery/backup"
	"sierradb/sim/internal/checker"
	"sierradb/sim/internal/model"
	"sierradb/vfs"
)

// BackupChecker restores each backup of a machine, and compares it with the model ("D6 backup", "D15 cut").
type BackupChecker struct {
	*checker.Run
	m *Machine
}

// checkBackup restores the last complete backup and opens it. Each bucket must have the
// beginning of the log, with everything that was acknowledged before the backup began.
func (ck *BackupChecker) checkBackup() *model.Violation {
	m := ck.m
	k := &m.Backups.state
	if _, err := k.disk.ReadFile("store.state"); errors.Is(err, vfs.ErrNotExist) {
		return nil // the first one was interrupted
	}
	m.Backups.noteCostly()
	ck.Checked("D6 backup")
	logs, err := restore(m.Rand, backup.PlanOptions{AcceptLoss: m.World.IsSpread()}, k.disk)
	if err != nil {
		return model.Violated("D6 backup", "a backup can't be restored: %v", err)
	}
	older := k.had
	k.had = logs
	for i, log := range logs {
		if older != nil {
			if index := ck.firstLacking(i, log, older[i]); index > 0 {
				return model.Violated("D6 backup", "a backup lacks entry %d of bucket %d, which the older one in its place had",
					index, i)
			}
		}
		if v := ck.checkRestored(i, log); v != nil && !(ck.mayBeFlawed(i, log) && ck.Excuse("backup of a damaged log")) {
			return v
		}
	}
	return nil
}

// firstLacking returns the first committed entry that one restored log lacks and another one has, or 0.
func (ck *BackupChecker) firstLacking(bucket int, log, other restoredLog) uint64 {
	for at := range min(other.commit, uint64(len(other.entries))) {
		if ck.isRestored(bucket, other, int(at)) && !ck.isRestored(bucket, log, int(at)) {
			return at + 1
		}
	}
	return 0
}

// isRestored says whether a restored log has the entry that the model has at a position, counted from 0.
func (ck *BackupChecker) isRestored(bucket int, log restoredLog, at int) bool {
	entries := ck.Model.Buckets[bucket].Entries
	return at < min(len(log.entries), len(entries)) && log.entries[at].Term == entries[at].Term &&
		ck.Model.IsEntry(&entries[at], uint64(at)+1, log.entries[at].Data)
}

// mayBeFlawed says whether corruption of the store explains a flaw of a restored log. The store may lose its last
// entries unnoticed. But the backup may be corrupt only if it has said so, or if an operator has accepted the loss.
func (ck *BackupChecker) mayBeFlawed(bucket int, log restoredLog) bool {
	k := &ck.m.Backups.state
	return k.costly[bucket] && (log.err == nil || k.warned[bucket] || log.accepted || ck.Model.SkipsAfterLoss())
}

// checkRestored checks one bucket of a restored backup.
func (ck *BackupChecker) checkRestored(i int, log restoredLog) *model.Violation {
	entries, least := ck.Model.Buckets[i].Entries, ck.m.Backups.state.least[i]
	if log.err != nil {
		return model.Violated("D6 backup", "bucket %d of a backup can't be opened: %v", i, log.err)
	}
	if n := uint64(len(log.entries)); n < least {
		return model.Violated("D6 backup", "a backup has %d entries of bucket %d, but %d were visible before it began", n, i,
			least)
	}
	for at, e := range log.entries[:min(max(log.commit, least), uint64(len(log.entries)), uint64(len(entries)))] {
		if !ck.isRestored(i, log, at) {
			return model.Violated("D6 backup", "entry %d of bucket %d is %s in a backup, and %s in the log", at+1, i,
				ck.Model.Describe(e.Index, e.Data), ck.Model.Describe(e.Index, entries[at].Data))
		}
	}
	return nil
}
