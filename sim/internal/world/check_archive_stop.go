package world

import (
	"sierradb/core/actor"
	"sierradb/core/placement"
	"sierradb/internal/recovery/archive"
	"sierradb/sim/internal/checker"
	"sierradb/sim/internal/model"
)

// archiveStopChecker checks that a node which stops in order leaves its entries in the archive, or warns ("D15 stop").
type archiveStopChecker struct {
	*checker.Run
	m *Machine

	warnings int           // how often the node has warned at a stop that the archive may lack events
	failedAt actor.Instant // when the node was last told of an error
}

// finishArchive lets the archive take what is left, as a server does when it stops. If the node goes on early and knows
// of no error, a point must have all that the node had applied.
func (ck *archiveStopChecker) finishArchive(done func()) {
	m := ck.m
	w, n := m.World, m.Node
	began := ck.Sched.Now()
	var applied []uint64
	for b := range ck.Model.Buckets {
		applied = append(applied, m.Log(b).Next-1)
	}
	isRemoved := w.Placed.Known() && w.Placed.State(m.Index) == placement.Removed // other nodes ship what it had
	// What the archiver knows when it answers reaches the reporter a moment later.
	check := func(answeredAt actor.Instant) {
		if m.Node != n || isRemoved || answeredAt-began >= finishMax || ck.archiveMayFail(began) ||
			ck.Model.SkipsAfterLoss() {
			return
		}
		ck.Checked("D15 stop")
		for b, entry := range applied {
			if !w.Archive.Checker.hasSaved(b, entry) {
				w.Violate(model.Violated("D15 stop", "node %d stops, and no point has entry %d of bucket %d",
					m.Index, entry, b))
			}
		}
	}
	warnings := ck.warnings
	n.FinishArchive(func() {
		if m.Node == n && !isRemoved && ck.warnings == warnings && !ck.Model.SkipsAfterLoss() {
			ck.checkSilentStop(applied)
		}
		answeredAt := ck.Sched.Now()
		ck.Sched.After(90*actor.Millisecond, func() { check(answeredAt) })
		done()
	})
}

// checkSilentStop checks that a node which stops without a warning has applied no transaction that all points lack.
func (ck *archiveStopChecker) checkSilentStop(applied []uint64) {
	w := ck.m.World
	ck.Checked("D15 stop")
	for b, entry := range applied {
		entries := ck.Model.Buckets[b].Entries
		for ; entry > 0 && entry <= uint64(len(entries)) && !w.Archive.Checker.hasSaved(b, entry); entry-- {
			if len(entries[entry-1].Records) > 0 {
				w.Violate(model.Violated("D15 stop", "node %d stops without a warning, and no point has the transaction "+
					"in entry %d of bucket %d", ck.m.Index, entry, b))
				return
			}
		}
	}
}

// finishMax is how long a stop waits for the archive.
const finishMax = 3 * actor.Second

// archiveMayFail says whether the archiver may have known of an error since an instant. It tells the reporter only once
// a second that the point writer has fallen silent.
func (ck *archiveStopChecker) archiveMayFail(since actor.Instant) bool {
	state := ck.m.archiveState
	return state == nil || max(ck.failedAt, ck.m.StalledUntil) >= since-2*actor.Second ||
		state.Age >= ck.Knobs.ArchiveInterval+archive.SilenceMax-2*actor.Second
}
