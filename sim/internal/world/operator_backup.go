package world

import (
	"errors"
	"slices"
	"strconv"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/recovery/backup"
	"sierradb/internal/recovery/inspect"
	"sierradb/sim/internal/checker"
	"sierradb/sim/internal/model"
	"sierradb/sim/plan"
	"sierradb/vfs"
)

// BackupOperator takes backups of one machine to another disk, while the node works and faults strike.
type BackupOperator struct {
	*checker.Run
	m *Machine

	state backups
}

// backups is what the operator has of a machine, and what is known of it.
type backups struct {
	disk    *vfs.Mem      // of the backups; nil: there is none yet
	least   []uint64      // by bucket: entries that the last complete backup must have
	running *backupRun    // nil: none is being taken
	had     []restoredLog // what the last complete backup on disk has; nil: there is none
	partial bool          // an interrupted backup has left segments, which may have later entries
	costly  []bool        // by bucket: corruption may have cost entries, so a backup may lack them
	warned  []bool        // by bucket: a backup has reported corruption, and no later one has copied the log without
	step    actor.Instant // longest time between two steps
}

// noteReplicaChange is called when the node's replica of a bucket goes, or a new one begins. A backup that is being
// taken may lack it.
func (k *backups) noteReplicaChange(bucket int) {
	if k.running != nil {
		k.running.least[bucket], k.running.lacks[bucket] = 0, true
	}
}

// backupRun is a backup that is being taken.
type backupRun struct {
	copy      *backup.Copy
	least     []uint64 // entries that were visible when it began
	compacted []uint64 // the node was done with the deletions up to these entries when it began
	lacks     []bool   // by bucket: the node of a cluster had not yet got back what the older backup has
	writes    writeTimes
}

// backUp begins a backup, whose steps are taken while the node goes on.
func (bo *BackupOperator) backUp(f *plan.Fault) {
	if bo.state.running == nil {
		bo.stepBackup(bo.beginBackup(actor.NewRand(uint64(f.Arg))))
	}
}

// BackUpNow takes a whole backup at once.
func (bo *BackupOperator) BackUpNow() {
	for run := bo.beginBackup(bo.m.Rand); run != nil && bo.copySegment(run); {
	}
}

// BackUpBetween takes a whole backup, and calls between twice after each of its steps.
func (bo *BackupOperator) BackUpBetween(between func()) {
	for run := bo.beginBackup(bo.m.Rand); run != nil && bo.state.running == run && bo.copySegment(run); {
		between()
		bo.m.Checkers.Backups.noteWrites(run)
		between()
	}
}

// beginBackup begins a backup, in the place of the older one or in a new one. It returns nil if
// there is nothing to back up.
func (bo *BackupOperator) beginBackup(r *actor.Rand) *backupRun {
	m := bo.m
	k := &bo.state
	if m.Disk.Salt == 0 {
		return nil // the store was never complete
	}
	if k.disk == nil || r.Chance(1, 3) {
		buckets := bo.Knobs.Buckets
		*k = backups{
			disk: vfs.NewMem(vfs.MemOptions{}), least: make([]uint64, buckets), warned: make([]bool, buckets),
			costly: k.costly,
		}
	}
	k.step = Choose(r, 0, actor.Millisecond, 100*actor.Millisecond)
	var c *backup.Copy
	left, err := core.ReadJournal(m.Disk, nil)
	if err == nil && left.Corruption != nil {
		err = left.Corruption // the tool goes on, and says so
	} else if err == nil {
		c, err = backup.New(left.Files, k.disk, backup.Options{})
	}
	if err != nil {
		if !(m.Disk.IsCorrupt(-1) && bo.Excuse("backup of a damaged log")) {
			m.World.Violate(model.Violated("D6 backup", "no backup can be taken: %v", err))
		}
		return nil
	}
	k.running = &backupRun{copy: c, compacted: slices.Clone(m.Checkers.Compaction.compacted)}
	for i := range bo.Model.Buckets {
		least, lacks := m.Log(i).Shown(), false
		if len(m.World.Machines) > 1 { // what it has lost before or after a sync, it gets back from the others
			stored := uint64(0)
			if log := m.Disk.Log(i); len(log) > 0 {
				stored = log[len(log)-1].Entry.Index
			}
			least = min(least, stored)
			lacks = k.had != nil && stored < k.had[i].commit ||
				k.partial && stored < uint64(len(bo.Model.Buckets[i].Entries))
		}
		k.running.least, k.running.lacks = append(k.running.least, least), append(k.running.lacks, lacks)
	}
	m.Logf("a backup begins")
	return k.running
}

// stepBackup copies the next segment, and the others later.
func (bo *BackupOperator) stepBackup(run *backupRun) {
	if run != nil && bo.state.running == run && bo.copySegment(run) {
		bo.Sched.After(actor.Instant(bo.m.Rand.Uint64n(uint64(bo.state.step)+1)), func() { bo.stepBackup(run) })
	}
}

// copySegment copies the next segment. It returns false after the last one, when the backup was
// checked.
func (bo *BackupOperator) copySegment(run *backupRun) (more bool) {
	m := bo.m
	k := &bo.state
	bo.noteCostly()
	m.Checkers.Backups.noteWrites(run)
	more, err := run.copy.Step()
	for i := range run.copy.Buckets {
		k.warned[i] = k.warned[i] || len(run.copy.Buckets[i].Corruption) > 0
	}
	if err != nil {
		m.World.Violate(model.Violated("D6 backup", "a backup fails: %v", err))
	}
	if more || err != nil {
		return err == nil
	}
	k.running, k.least = nil, run.least
	k.disk.PowerCut(m.Rand, vfs.CutLosesAll) // a complete backup must not depend on the page cache
	bo.Counters.Add("backups", 1)
	m.Logf("the backup is complete: %d bytes were copied", run.copy.Bytes)
	for i := range run.copy.Buckets {
		b := &run.copy.Buckets[i]
		if b.Holding != inspect.ReplicaWhole {
			k.least[i] = 0
		}
		if b.Err != nil || len(b.Corruption) > 0 || b.Outdated {
			run.compacted[i] = 0 // it says that it has kept what was there
		} else {
			k.warned[i] = false
		}
		bo.Counters.Add("segments that a backup had", uint64(b.Kept))
		if (b.Err != nil || len(b.Corruption) > 0) && !k.costly[i] && !run.lacks[i] {
			m.World.Violate(model.Violated("D6 backup", "a backup finds damage in bucket %d, but nobody damaged it: %v %v",
				i, b.Err, b.Corruption))
		}
	}
	m.World.Violate(m.Checkers.Backups.checkBackup())
	m.World.Violate(m.Checkers.Backups.checkBackupCut(run, k.had))
	m.World.Violate(m.Checkers.Compaction.checkBackupCompacted(run.compacted))
	return false
}

// interruptBackup ends a backup together with the machine. The older one must still be there.
func (bo *BackupOperator) interruptBackup() {
	if bo.state.running == nil {
		return
	}
	bo.state.running, bo.state.partial = nil, true
	bo.m.Logf("the backup is interrupted")
	bo.Counters.Add("backups interrupted", 1)
	bo.m.World.Violate(bo.m.Checkers.Backups.checkBackup())
}

// noteCostly notes which buckets are corrupt, or were.
func (bo *BackupOperator) noteCostly() {
	m := bo.m
	k := &bo.state
	if k.costly == nil {
		k.costly = make([]bool, bo.Knobs.Buckets)
	}
	// Corruption of the last batch of the journal can't be told from a crash. Only a node of a cluster gets such
	// corruption.
	mayLackBatch := len(m.World.Machines) > 1 && !m.Up() && m.Disk.IsJournalCorrupt()
	for b := range k.costly {
		k.costly[b] = k.costly[b] || mayLackBatch || m.Disk.WasCorrupt(b)
	}
}

// restoredLog is the log of a bucket in a restored backup.
type restoredLog struct {
	entries []segment.Entry // from the first one on, as far as they can be read
	commit  uint64          // what was committed when the backup was taken
	err     error           // why the bucket can't be opened
	// accepted says that an operator has given up entries of the log.
	accepted bool
}

// restore makes a store from backups, opens it and reads all logs.
func restore(r *actor.Rand, o backup.PlanOptions, from ...*vfs.Mem) (logs []restoredLog, err error) {
	disk := vfs.NewMem(vfs.MemOptions{})
	var sources []backup.Source
	for i, fs := range from {
		sources = append(sources, backup.Source{Name: strconv.Itoa(i), FS: fs})
	}
	p, err := backup.NewPlan(sources, o)
	if err == nil {
		_, _, err = p.Restore(disk, r, nil)
	}
	if err != nil {
		return nil, err
	}
	s, err := core.Open(disk, core.Options{ReadOnly: true, Owner: "the simulator"})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	for i := range s.Buckets() {
		b, err := s.Bucket(event.BucketID(i))
		log := restoredLog{err: err}
		if err == nil {
			log.commit = b.HardState().Commit
		}
		for index := uint64(1); log.err == nil && index <= b.LastIndex(); index++ {
			var e segment.Entry
			e, log.err = b.Entry(index)
			if log.err == nil {
				log.entries = append(log.entries, e)
			}
		}
		if err == nil && len(b.CorruptRanges()) > 0 {
			log.err = b.CorruptRanges()[0].Corruption()
			log.accepted = b.CorruptRanges()[0].Accepted
		}
		logs = append(logs, log)
	}
	return logs, nil
}
