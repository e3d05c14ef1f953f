package world

import (
	"slices"

	"sierradb/internal/recovery/backup"
	"sierradb/sim/internal/model"
)

// The backup of a single server has no effect without its cause (contract D15).

// writeTimes says of each entry of the logs that it was written after some step of the scheduler. The entries of a
// bucket's own partition need that, since no request tells when they were caused.
type writeTimes struct {
	after  [][]uint64 // by bucket, then by index - 1; 0: it was there when the backup began
	looked uint64     // the step of the last look
}

// HasCuts says whether the backups of the machine promise a cut, which concerns all of its logs.
func (ck *BackupChecker) HasCuts() bool {
	w := ck.m.World
	return len(w.Machines) == 1 && ck.Knobs.Buckets > 1 && !ck.m.AnyFile(ck.m.skipsLog) && !ck.Model.SkipsOrder()
}

// noteWrites looks at the ends of the logs while a backup does so.
func (ck *BackupChecker) noteWrites(run *backupRun) {
	if !ck.HasCuts() || len(run.copy.Buckets) > 0 {
		return
	}
	t := &run.writes
	if t.after == nil {
		t.after = make([][]uint64, ck.Knobs.Buckets)
	}
	for b := range t.after {
		for n := len(ck.m.Disk.Log(b)); len(t.after[b]) < n; {
			t.after[b] = append(t.after[b], t.looked)
		}
	}
	t.looked = ck.Sched.Steps()
}

// checkBackupCut checks the logs that a complete backup restores to.
func (ck *BackupChecker) checkBackupCut(run *backupRun, logs []restoredLog) *model.Violation {
	isRefused := func(b backup.Bucket) bool { return b.Err != nil }
	if !ck.HasCuts() || run.copy.Uncut && ck.Excuse("backup outrun by compactions") ||
		slices.ContainsFunc(run.copy.Buckets, isRefused) {
		return nil
	}
	ck.Checked("D15 cut")
	var lacking []*model.Record // the first event of each transaction of a client that the backup lacks
	for b, log := range logs {
		entries := ck.Model.Buckets[b].Entries
		for _, e := range entries[min(len(log.entries), len(entries)):] {
			if e.Append != nil && len(e.Records) > 0 {
				lacking = append(lacking, e.Records[0])
			}
		}
	}
	if len(lacking) > 0 {
		ck.Counters.Add("backups that end before the log", 1)
	}
	for b, log := range logs {
		for _, cause := range lacking {
			if v := ck.checkEffects(run, b, log, cause); v != nil {
				return v
			}
		}
	}
	return nil
}

// checkEffects checks that a restored log has nothing that an event may have caused.
func (ck *BackupChecker) checkEffects(
	run *backupRun, bucket int, log restoredLog, cause *model.Record,
) *model.Violation {
	entries := ck.Model.Buckets[bucket].Entries
	isBehindClients := true // no transaction of a client follows the entry
	for at := len(log.entries) - 1; at >= 0; at-- {
		if at >= len(entries) || !ck.isRestored(bucket, log, at) {
			isBehindClients = false // it is not committed, and may be of a client
			continue
		}
		e := &entries[at]
		if e.Step < cause.Step {
			break
		}
		if e.Append != nil && isEffectOf(e.Records[0], cause) {
			return model.Violated("D15 cut", "a backup has %s, and lacks %s, which was acknowledged or shown before that "+
				"was sent", e.Append, cause.Append)
		}
		isBehindClients = isBehindClients && e.Append == nil
		// Such an entry may be the progress of a group, which would never again deliver the event whose effect is lacking.
		if after := run.writes.after[bucket]; isBehindClients && at < len(after) && cause.Step < after[at] {
			return model.Violated("D15 cut", "a backup ends with entry %d of bucket %d, and lacks %s, which was visible "+
				"before that was written", at+1, bucket, cause.Append)
		}
	}
	return nil
}
