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
	"sierradb/sim/internal/model"
	"sierradb/sim/plan"
	"sierradb/vfs"
)

// backups is what an operator does: takes backups to another disk while the node works and
// faults strike, and repairs corruption from them.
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
func (m *Machine) backUp(f *plan.Fault) {
	if m.backups.running == nil {
		m.stepBackup(m.beginBackup(actor.NewRand(uint64(f.Arg))))
	}
}

// BackUpNow takes a whole backup at once.
func (m *Machine) BackUpNow() {
	for run := m.beginBackup(m.Rand); run != nil && m.copySegment(run); {
	}
}

// BackUpBetween takes a whole backup, and calls between twice after each of its steps.
func (m *Machine) BackUpBetween(between func()) {
	for run := m.beginBackup(m.Rand); run != nil && m.backups.running == run && m.copySegment(run); {
		between()
		m.noteWrites(run)
		between()
	}
}

// beginBackup begins a backup, in the place of the older one or in a new one. It returns nil if
// there is nothing to back up.
func (m *Machine) beginBackup(r *actor.Rand) *backupRun {
	k := &m.backups
	if m.Disk.Salt == 0 {
		return nil // the store was never complete
	}
	if k.disk == nil || r.Chance(1, 3) {
		buckets := m.World.Knobs.Buckets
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
		if !(m.Disk.IsCorrupt(-1) && m.World.Excuse("backup of a damaged log")) {
			m.World.Violate(model.Violated("D6 backup", "no backup can be taken: %v", err))
		}
		return nil
	}
	k.running = &backupRun{copy: c, compacted: slices.Clone(m.compacted)}
	for i := range m.World.Model.Buckets {
		least, lacks := m.Log(i).Shown(), false
		if len(m.World.Machines) > 1 { // what it has lost before or after a sync, it gets back from the others
			stored := uint64(0)
			if log := m.Disk.Log(i); len(log) > 0 {
				stored = log[len(log)-1].Entry.Index
			}
			least = min(least, stored)
			lacks = k.had != nil && stored < k.had[i].commit ||
				k.partial && stored < uint64(len(m.World.Model.Buckets[i].Entries))
		}
		k.running.least, k.running.lacks = append(k.running.least, least), append(k.running.lacks, lacks)
	}
	m.Logf("a backup begins")
	return k.running
}

// stepBackup copies the next segment, and the others later.
func (m *Machine) stepBackup(run *backupRun) {
	if run != nil && m.backups.running == run && m.copySegment(run) {
		m.World.Sched.After(actor.Instant(m.Rand.Uint64n(uint64(m.backups.step)+1)), func() { m.stepBackup(run) })
	}
}

// copySegment copies the next segment. It returns false after the last one, when the backup was
// checked.
func (m *Machine) copySegment(run *backupRun) (more bool) {
	k := &m.backups
	m.noteCostly()
	m.noteWrites(run)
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
	m.World.Counters.Add("backups", 1)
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
		m.World.Counters.Add("segments that a backup had", uint64(b.Kept))
		if (b.Err != nil || len(b.Corruption) > 0) && !k.costly[i] && !run.lacks[i] {
			m.World.Violate(model.Violated("D6 backup", "a backup finds damage in bucket %d, but nobody damaged it: %v %v",
				i, b.Err, b.Corruption))
		}
	}
	m.World.Violate(m.checkBackup())
	m.World.Violate(m.checkBackupCut(run, k.had))
	m.World.Violate(m.checkBackupCompacted(run.compacted))
	return false
}

// interruptBackup ends a backup together with the machine. The older one must still be there.
func (m *Machine) interruptBackup() {
	if m.backups.running == nil {
		return
	}
	m.backups.running, m.backups.partial = nil, true
	m.Logf("the backup is interrupted")
	m.World.Counters.Add("backups interrupted", 1)
	m.World.Violate(m.checkBackup())
}

// noteCostly notes which buckets are corrupt, or were.
func (m *Machine) noteCostly() {
	k := &m.backups
	if k.costly == nil {
		k.costly = make([]bool, m.World.Knobs.Buckets)
	}
	// Corruption of the last batch of the journal can't be told from a crash. Only a node of a cluster gets such
	// corruption.
	mayLackBatch := len(m.World.Machines) > 1 && !m.Up() && m.Disk.IsJournalCorrupt()
	for b := range k.costly {
		k.costly[b] = k.costly[b] || mayLackBatch || m.Disk.WasCorrupt(b)
	}
}

// checkBackup restores the last complete backup and opens it. Each bucket must have the
// beginning of the log, with everything that was acknowledged before the backup began.
func (m *Machine) checkBackup() *model.Violation {
	k := &m.backups
	if _, err := k.disk.ReadFile("store.state"); errors.Is(err, vfs.ErrNotExist) {
		return nil // the first one was interrupted
	}
	m.noteCostly()
	m.World.Checked("D6 backup")
	logs, err := restore(m.Rand, backup.PlanOptions{AcceptLoss: m.World.IsSpread()}, k.disk)
	if err != nil {
		return model.Violated("D6 backup", "a backup can't be restored: %v", err)
	}
	older := k.had
	k.had = logs
	for i, log := range logs {
		if older != nil {
			if index := m.firstLacking(i, log, older[i]); index > 0 {
				return model.Violated("D6 backup", "a backup lacks entry %d of bucket %d, which the older one in its place had",
					index, i)
			}
		}
		if v := m.checkRestored(i, log); v != nil && !(m.mayBeFlawed(i, log) && m.World.Excuse("backup of a damaged log")) {
			return v
		}
	}
	return nil
}

// firstLacking returns the first committed entry that one restored log lacks and another one has, or 0.
func (m *Machine) firstLacking(bucket int, log, other restoredLog) uint64 {
	for at := range min(other.commit, uint64(len(other.entries))) {
		if m.isRestored(bucket, other, int(at)) && !m.isRestored(bucket, log, int(at)) {
			return at + 1
		}
	}
	return 0
}

// isRestored says whether a restored log has the entry that the model has at a position, counted from 0.
func (m *Machine) isRestored(bucket int, log restoredLog, at int) bool {
	entries := m.World.Model.Buckets[bucket].Entries
	return at < min(len(log.entries), len(entries)) && log.entries[at].Term == entries[at].Term &&
		m.World.Model.IsEntry(&entries[at], uint64(at)+1, log.entries[at].Data)
}

// mayBeFlawed says whether corruption of the store explains a flaw of a restored log. The store may lose its last
// entries unnoticed. But the backup may be corrupt only if it has said so, or if an operator has accepted the loss.
func (m *Machine) mayBeFlawed(bucket int, log restoredLog) bool {
	k := &m.backups
	return k.costly[bucket] && (log.err == nil || k.warned[bucket] || log.accepted || m.World.Model.SkipsAfterLoss())
}

// checkRestored checks one bucket of a restored backup.
func (m *Machine) checkRestored(i int, log restoredLog) *model.Violation {
	entries, least := m.World.Model.Buckets[i].Entries, m.backups.least[i]
	if log.err != nil {
		return model.Violated("D6 backup", "bucket %d of a backup can't be opened: %v", i, log.err)
	}
	if n := uint64(len(log.entries)); n < least {
		return model.Violated("D6 backup", "a backup has %d entries of bucket %d, but %d were visible before it began", n, i,
			least)
	}
	for at, e := range log.entries[:min(max(log.commit, least), uint64(len(log.entries)), uint64(len(entries)))] {
		if !m.isRestored(i, log, at) {
			return model.Violated("D6 backup", "entry %d of bucket %d is %s in a backup, and %s in the log", at+1, i,
				m.World.Model.Describe(e.Index, e.Data), m.World.Model.Describe(e.Index, entries[at].Data))
		}
	}
	return nil
}

// RestoreAll backs up each node of a cluster, some of which have missed the last appends. Together these backups must
// have all that was acknowledged.
func (w *World) RestoreAll() bool {
	bucket := w.Rand.Intn(w.Knobs.Buckets)
	cut := w.LeaderOf(bucket)
	w.CutOff(cut)
	w.AppendInVain(cut, bucket) // its log may be the longest
	w.AppendInVain(w.NextMember(cut, 1), bucket)
	var disks []*vfs.Mem
	for _, m := range w.Members {
		m.backups = backups{}
		m.BackUpNow()
		disks = append(disks, m.backups.disk)
	}
	w.Checked("D6 backup")
	w.Counters.Add("clusters restored from all nodes", 1)
	logs, err := restore(w.Rand, backup.PlanOptions{}, disks...)
	if err != nil {
		w.Violate(model.Violated("D6 backup", "the backups of all nodes can't be restored: %v", err))
	}
	for i, log := range logs {
		for at, e := range w.Model.Buckets[i].Entries {
			if at >= len(log.entries) || log.entries[at].Term != e.Term ||
				!w.Model.IsEntry(&e, uint64(at)+1, log.entries[at].Data) {
				w.Violate(model.Violated("D6 backup", "restored from the backups of all nodes, bucket %d lacks entry %d: %v",
					i, at+1, log.err))
			}
		}
	}
	if !w.Rejoin(w.AddClient(cut.Index)) {
		return false
	}
	w.Pass(2 * actor.Second) // what its clients left in queues is done
	return !w.Over()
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
