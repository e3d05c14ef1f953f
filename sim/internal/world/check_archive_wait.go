package world

import (
	"slices"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/fact"
	"sierradb/internal/base/job"
	"sierradb/internal/recovery/inspect"
	"sierradb/node/gateway"
	"sierradb/node/replica"
	"sierradb/sim/internal/model"
	"sierradb/sim/plan"
)

// A leader removes deleted content from a segment only after the archive has got the segment, unless NOW, sweep.days or
// a full disk ask for the compaction. That holds for packing too.

// nodeBucket names a replica.
type nodeBucket struct{ node, bucket int }

// noteWork notes how much of a log the archive has when an indexer takes work that has to wait for it.
func (ck *ArchiveChecker) noteWork(m *Machine, id actor.ID, ev *actor.Event) {
	j, isJob := ev.Body.(*job.Job)
	if !isJob || id.Role != actor.Indexer || j.Purpose != job.Compaction && j.Purpose != job.Packing {
		return
	}
	ck.mayBeCompacted[int(id.N)] = true
	at := nodeBucket{m.Index, int(id.N)}
	delete(ck.landedAtWork, at)
	if !m.leadsSince(at.bucket, ck.Sched.Sent()) || m.Checkers.causes.spaceWasShort(0) {
		return
	}
	ck.landedAtWork[at] = 0
	for _, d := range ck.directories {
		ck.landedAtWork[at] = max(ck.landedAtWork[at], d.logs[at.bucket].landed)
	}
}

// leadsSince says whether the node leads a bucket, in a term that began before an instant.
func (m *Machine) leadsSince(bucket int, since actor.Instant) bool {
	var r *replica.Replica
	switch a := m.Process.Actor(replica.ID(event.BucketID(bucket))).(type) {
	case *replica.Replica:
		r = a
	case *gateway.Gateway:
		r = a.Replica()
	}
	if r == nil || !r.ShipsLog() {
		return false
	}
	term := r.Term()
	return slices.ContainsFunc(m.World.Model.Buckets[bucket].Leaders, func(l model.Leader) bool {
		return l.Term == term && l.Node == m.Index && l.Life == m.Process.Life && l.Since < since
	})
}

// checkWaited checks a compaction that has removed content.
func (ck *ArchiveChecker) checkWaited(m *Machine, f *fact.Compacted) *model.Violation {
	w, bucket := ck.a.w, int(f.Bucket)
	landed, hadToWait := ck.landedAtWork[nodeBucket{m.Index, bucket}]
	if !hadToWait || !w.deletionsAreYoung() {
		return nil
	}
	var first, last uint64
	file := inspect.SegmentPath(f.Bucket, f.Segment)
	for _, frame := range m.Disk.Log(bucket) {
		if frame.File != file {
			continue
		}
		if first == 0 {
			first = frame.Entry.Index
		}
		last = frame.Entry.Index
	}
	if isHurried(ck.Model.Buckets[bucket], first) {
		return nil
	}
	ck.Checked("D15 waits")
	if last <= landed || m.skipsLog(bucket) || ck.Model.SkipsAfterLoss() {
		return nil
	}
	return model.Violated("D15 waits", "node %d leads bucket %d and removes %d events from %s, which ends with entry %d; "+
		"the archive had the log up to entry %d", m.Index, bucket, f.Events, file, last, landed)
}

// deletionsAreYoung says whether no deletion is old enough for a compaction, by any clock of the run.
func (w *World) deletionsAreYoung() bool {
	return w.Sched.Now() < w.Knobs.SweepAfter/2 && w.Knobs.SweepAfter > 10*60*actor.Second && !w.Time.clocksAreWild() &&
		!w.Plan.Has(plan.WrongClock, plan.Suspend)
}

// isHurried says whether a record from an entry on asks for a compaction at once. NOW also covers all that the running
// round of a policy deletes, up to the record that ends the round.
func isHurried(b *model.BucketLog, from uint64) bool {
	isRoundHurried := false
	for _, r := range recordsOf(b) {
		kind := deletion.Decode(&r.Event).Kind
		isRoundHurried = isRoundHurried || kind == deletion.Hurry
		if r.Index >= from && (kind == deletion.Hurry || kind == deletion.Applied && isRoundHurried) {
			return true
		}
	}
	return false
}
