package world

import (
	"bytes"
	"errors"
	"path"
	"slices"

	"sierradb/core"
	"sierradb/core/event"
	"sierradb/core/fact"
	"sierradb/core/segment"
	"sierradb/internal/recovery/inspect"
	"sierradb/node/replica"
	"sierradb/sim/internal/checker"
	"sierradb/sim/internal/model"
	"sierradb/vfs"
)

// recoveryChecker checks what a node makes of its disk when it recovers a bucket, and what it reports as corrupt. Its
// properties are "D6 no false damage", "D6 damage is named", "D6 damage is left alone", "D8 votes" and "D8 halts".
type recoveryChecker struct {
	*checker.Run
	m *Machine

	halfRepaired map[int]bool // by bucket: its repair was interrupted
	diedBooting  bool         // some life has ended inside such a call
}

// checkRecovered looks at what recovery made of a bucket, and counts what is wrong with it.
func (ck *recoveryChecker) checkRecovered(i int) (corrupt int) {
	m, w := ck.m, ck.m.World
	_, err := m.Node.Store().Bucket(event.BucketID(i))
	if errors.Is(err, core.ErrNoReplica) {
		m.dropReplica(i)
		return 0
	}
	m.CorruptBuckets[i] = err != nil
	if err != nil {
		corrupt++
		w.recorder.corrupt(m, i, err)
		m.Logf("bucket %d is not served: %v", i, err)
		w.Violate(ck.checkCorruptionReport(i, err))
	} else {
		delete(ck.halfRepaired, i)
	}
	w.Violate(ck.checkVote(i))
	w.Violate(m.Checkers.Ranges.checkCorruptRanges(i))
	if m.Checkers.Ranges.HasCorruptRanges(i) {
		corrupt++
	}
	if b := m.Served(i); b != nil && b.Frozen() == nil && len(w.Machines) == 1 {
		w.Violate(ck.Model.Recovered(i))
	}
	return corrupt
}

// checkCorruptionReport checks the node's report that a bucket is corrupt: the simulator
// must have corrupted it, the report must name file and offset, and recovery must not
// have changed the bucket.
func (ck *recoveryChecker) checkCorruptionReport(bucket int, err error) *model.Violation {
	m := ck.m
	ck.Counters.Add("damage reported", 1)
	ck.Checked("D6 no false damage")
	if m.failures.explainStart(bucket) || m.SpaceShort && errors.Is(err, vfs.ErrNoSpace) {
		return nil
	}
	// A node of a cluster that has removed the corrupt file and then found its disk full, or died, has not yet repaired
	// the bucket. Neither has one that has blanked a stale raft.state and waits for the others.
	state, _ := m.Disk.ReadFile(inspect.StatePath(event.BucketID(bucket)))
	isBlank := bytes.Equal(state, make([]byte, segment.StateSize))
	interrupted := m.SpaceShort || ck.halfRepaired[bucket] || isBlank || ck.diedBooting && m.Disk.NamesRemovedFile(err)
	if interrupted && len(m.World.Machines) > 1 && m.Disk.WasCorrupt(bucket) && !m.Disk.IsCorrupt(bucket) &&
		ck.Excuse("state on a corrupt disk") {
		ck.halfRepaired[bucket] = true
		return nil
	}
	if !m.Disk.IsCorrupt(bucket) {
		return model.Violated("D6 no false damage", "bucket %d is reported damaged, but nobody damaged it: %v", bucket, err)
	}
	if v := ck.checkCorruptionNamed(bucket, err); v != nil {
		return v
	}
	ck.Checked("D6 damage is left alone")
	return ck.checkLeftAlone(bucket)
}

// checkLeftAlone demands that recovery did not change the files of a corrupt bucket.
func (ck *recoveryChecker) checkLeftAlone(bucket int) *model.Violation {
	if ck.m.Disk.Changed(bucket) {
		return model.Violated("D6 damage is left alone", "bucket %d is damaged, and recovery changed its files", bucket)
	}
	return nil
}

// checkCorruptionNamed demands that a report of corruption is an [event.CorruptionError] whose
// place follows from a corruption of that bucket.
func (ck *recoveryChecker) checkCorruptionNamed(bucket int, err error) *model.Violation {
	ck.Checked("D6 damage is named")
	var d *event.CorruptionError
	if !errors.As(err, &d) {
		return model.Violated("D6 damage is named", "the report of damage in bucket %d names no file: %v", bucket, err)
	}
	if ck.m.Disk.Explains(bucket, d) {
		return nil
	}
	return model.Violated("D6 damage is named",
		"bucket %d is reported corrupt at offset %d of %s, where no damage leads to: %v", bucket, d.Offset, d.File, err)
}

// checkVote demands that a replica which may have lost its vote is frozen after the start: its raft.state is corrupt,
// or older than its log. It could vote a second time in a term.
func (ck *recoveryChecker) checkVote(bucket int) *model.Violation {
	m := ck.m
	b := m.Served(bucket)
	if len(m.World.Machines) == 1 || !m.Disk.IsCorrupt(bucket) || b == nil || b.LastIndex() == 0 {
		return nil
	}
	ck.Checked("D8 votes")
	st, found := m.Disk.StateAtStart(bucket)
	if term, known := b.Term(b.LastIndex()); b.Frozen() == nil && (!found || known && st.Term < term) {
		return model.Violated("D8 votes", "bucket %d takes part, though its raft.state is lost, or older than its log: "+
			"found %v, term %d, log's term %d", bucket, found, st.Term, term)
	}
	return nil
}

// checkUnreadable checks that a node finds events corrupt only after some disk was corrupt, or has misread.
func (ck *recoveryChecker) checkUnreadable(err error) *model.Violation {
	ck.Checked("D6 no false damage")
	at, hasPlace := errors.AsType[*event.CorruptionError](err)
	isInSegment := hasPlace && path.Ext(at.File) == ".seg"
	if !errors.Is(err, event.ErrCorrupt) || slices.ContainsFunc(ck.m.World.Machines, func(o *Machine) bool {
		return o.wasCorrupt() || o.BadSectors.hadBadSectors() && !isInSegment ||
			slices.ContainsFunc(o.failures.byBucket, func(f ioFailures) bool { return f.ever })
	}) {
		return nil
	}
	return model.Violated("D6 no false damage", "node %d finds damage, and no disk has any: %v", ck.m.Index, err)
}

// checkLeading checks a replica that begins to lead. A sole voter syncs its term in one slot only, so it wins that term
// again if the disk loses that write.
func (ck *recoveryChecker) checkLeading(f *fact.Leading) *model.Violation {
	m := ck.m
	b, r := ck.Model.Buckets[f.Bucket], checker.ReplicaAt(m.Process, replica.ID(f.Bucket))
	isOwnWin := func(l model.Leader) bool { return l.Term == f.Term && l.Node == m.Index }
	if slices.ContainsFunc(b.Leaders, isOwnWin) && r != nil && r.Alone() &&
		m.Disk.WasCorrupt(int(f.Bucket)) && ck.Excuse("synced write lost by the disk") {
		b.Leaders = slices.DeleteFunc(b.Leaders, isOwnWin)
	}
	return ck.Model.Lead(m.Index, m.Process.Life, f, ck.Sched.Now())
}

// checkHalt checks that a bucket halts only after a change or a sync of its files or of store.state has failed, or if
// it has a corrupt range, with which no segment may begin.
func (ck *recoveryChecker) checkHalt(bucket int) *model.Violation {
	m := ck.m
	ck.Checked("D8 halts")
	if m.failures.of(bucket).changes || m.failures.of(-1).format ||
		len(m.World.Machines) > 1 && m.Checkers.Ranges.HasCorruptRanges(bucket) && ck.Excuse("events in a corrupt range") {
		return nil
	}
	return model.Violated("D8 halts", "bucket %d halts though no change and no sync of its files failed", bucket)
}
