package world

import (
	"slices"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/sim/internal/model"
)

// An erasure also applies to trimmed events, and no restore undoes an erasure. After erased events have been removed
// from the archive, trims can still be undone.

// isErasurePurged says whether EDELETED with ERASED has asked for the removal of an event whose erasure a point has.
func (ck *ArchiveChecker) isErasurePurged(l *archivedLog, r *model.Record) bool {
	by := r.Erasure()
	return by.Holds() && by.Entry <= min(l.saved, ck.Model.Buckets[l.bucket].ErasuresPurged())
}

// shipsAllContent says whether even the first piece with a frame must have its trimmed events: no log has lost them,
// and neither their age nor BACKUP can have asked for their removal.
func (ck *ArchiveChecker) shipsAllContent(l *archivedLog) bool {
	w := ck.a.w
	logIsIntact := len(w.Machines) == 1 && !ck.mayBeCompacted[l.bucket] && len(ck.directories) == 1
	undoLasts := ck.Knobs.ArchiveUndo > ck.Sched.Now()+600*actor.Second
	return logIsIntact && undoLasts && ck.Knobs.ErasuresOnly && w.deletionsAreYoung()
}

// erasingTrimsBehind returns the trims with ERASE behind the first entries of a log.
func erasingTrimsBehind(b *model.BucketLog, end int) (trims []deletion.Record) {
	for _, r := range recordsOf(b) {
		if d := deletion.Decode(&r.Event); r.Index > uint64(end) && d.Kind == deletion.TrimErase {
			trims = append(trims, d)
		}
	}
	return trims
}

// checkErasingTrims checks the records that a restore appends to the first entries of a log. They erase each event
// that a later trim with ERASE has, and none that will be appended.
func (c *revisionCheck) checkErasingTrims(b *model.BucketLog, end int, added []deletion.Record) *model.Violation {
	trims := slices.DeleteFunc(slices.Clone(added), func(d deletion.Record) bool { return d.Kind != deletion.TrimErase })
	for r := range b.Events {
		isErased := fateBy(trims, r, 0) == event.Trimmed
		isKept := r.Index <= uint64(end)
		mustBeErased := isKept && r.TrimErased.Entry > uint64(end)
		if mustBeErased && !isErased || !isKept && isErased {
			return model.Violated("D13 moment", "a restore up to entry %d adds %+v, and so erases %s: %t", end, trims, r,
				isErased)
		}
	}
	return nil
}
