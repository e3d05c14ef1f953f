package sim

import (
	"bytes"
	"errors"
	"slices"

	"sierradb/core/event"
	"sierradb/core/inspect"
	"sierradb/core/segment"
	"sierradb/vfs"
)

// checkDamageReport checks the node's report that a bucket is damaged: the simulator
// must have damaged it, the report must name file and offset, and recovery must not
// have changed the bucket.
func (m *machine) checkDamageReport(bucket int, err error) *Violation {
	m.w.counters.Add("damage reported", 1)
	m.w.checked("D6 no false damage")
	if m.failuresExplainStart(bucket) || m.spaceShort && errors.Is(err, vfs.ErrNoSpace) {
		return nil
	}
	// A node of a cluster that has removed the damaged file and then found its disk full, or died, has not yet repaired
	// the bucket. Neither has one that has blanked a stale raft.state and waits for the others.
	state, _ := m.disk.ReadFile(inspect.StatePath(event.BucketID(bucket)))
	isBlank := bytes.Equal(state, make([]byte, segment.StateSize))
	interrupted := m.spaceShort || m.halfMended[bucket] || isBlank || m.diedBooting && m.disk.NamesRemovedFile(err)
	if interrupted && len(m.w.machines) > 1 && m.disk.WasCorrupt(bucket) && !m.disk.IsCorrupt(bucket) {
		m.halfMended[bucket] = true
		return nil
	}
	if !m.disk.IsCorrupt(bucket) {
		return violated("D6 no false damage", "bucket %d is reported damaged, but nobody damaged it: %v", bucket, err)
	}
	if v := m.checkDamageNamed(bucket, err); v != nil {
		return v
	}
	m.w.checked("D6 damage is left alone")
	return m.checkLeftAlone(bucket)
}

// checkLeftAlone demands that recovery did not change the files of a damaged bucket.
func (m *machine) checkLeftAlone(bucket int) *Violation {
	if m.disk.Changed(bucket) {
		return violated("D6 damage is left alone", "bucket %d is damaged, and recovery changed its files", bucket)
	}
	return nil
}

// checkDamageNamed demands that a report of damage is an [event.DamageError] whose
// place follows from a corruption of that bucket.
func (m *machine) checkDamageNamed(bucket int, err error) *Violation {
	m.w.checked("D6 damage is named")
	var d *event.DamageError
	if !errors.As(err, &d) {
		return violated("D6 damage is named", "the report of damage in bucket %d names no file: %v", bucket, err)
	}
	if m.disk.Explains(bucket, d) {
		return nil
	}
	return violated("D6 damage is named", "bucket %d is reported damaged at offset %d of %s, where no damage leads to: %v",
		bucket, d.Offset, d.File, err)
}

// checkVote demands that a replica which may have forgotten its vote is frozen after the start: its
// raft.state is damaged, or older than its log. It could vote a second time in a term.
func (m *machine) checkVote(bucket int) *Violation {
	b := m.served(bucket)
	if len(m.w.machines) == 1 || !m.disk.IsCorrupt(bucket) || b == nil || b.LastIndex() == 0 {
		return nil
	}
	m.w.checked("D8 votes")
	st, found := m.disk.StateAtStart(bucket)
	if term, known := b.Term(b.LastIndex()); b.Frozen() == nil && (!found || known && st.Term < term) {
		return violated("D8 votes", "bucket %d takes part, though its raft.state is lost, or older than its log: "+
			"found %v, term %d, log's term %d", bucket, found, st.Term, term)
	}
	return nil
}

// checkUnreadable checks that a node finds events damaged only after some disk was damaged, or has misread.
func (w *World) checkUnreadable(m *machine, err error) *Violation {
	w.checked("D6 no false damage")
	if !errors.Is(err, event.ErrDamaged) || slices.ContainsFunc(w.machines, func(o *machine) bool {
		return o.wasDamaged() || slices.ContainsFunc(o.failures, func(f ioFailures) bool { return f.ever })
	}) {
		return nil
	}
	return violated("D6 no false damage", "node %d finds damage, and no disk has any: %v", m.index, err)
}
