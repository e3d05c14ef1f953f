package bucket

import (
	"cmp"
	"fmt"
	"slices"

	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/vfs"
)

// This file decides when segments are compacted, and tracks how far compaction has got. A compaction alternates between
// the bucket's goroutine and another goroutine, which does the slow steps (indented):
//
//	NextWork     chooses the segment
//	  rewrite    copies it with tombstones, packs and syncs the copy, and reads it back; or finds nothing to remove
//	WorkDone     gives the copy the segment's name, and switches all readers to the copy
//	  retire     syncs the directory, and closes the old file
//	WorkDone     settles the segment's debt: the deletions that its file did not reflect yet

// isDue says whether a segment with debt o has to be compacted now. wall is the present time, and patience how long
// deleted content may stay in the files, both in milliseconds.
func (b *Bucket) isDue(o *debt, wall, patience int64) bool {
	// The compaction itself needs some of that time, the slack. If the deletion's commit time is further ahead of the
	// clock than the slack, its age is unknown, and it counts as due.
	age, slack := wall-o.since, patience/8
	return o.first > 0 && (o.first <= b.deletions.hurry || age >= patience-slack || age < -slack)
}

// isAsked says whether EDELETED with ERASED covers a record. Its compaction begins at once, but is not due: it also
// removes trimmed events, so it waits until the archive has those.
func (b *Bucket) isAsked(record deletion.Mark) bool {
	return record > 0 && record <= b.Archival().Erased
}

// isPressing says whether the compaction of what was deleted at a time has to begin before it is due, since the store
// has more to compact than fits into the slack. The backlog counts twice, for reading each copy back and for new debts.
func (b *Bucket) isPressing(since, wall, patience int64) bool {
	millis := b.opts.Backlog.Millis()
	return millis > 0 && wall-since >= patience-2*millis
}

func (b *Bucket) countBacklog(bytes int64) {
	b.opts.Backlog.Add(bytes - b.deletions.backlog)
	b.deletions.backlog = bytes
}

// Overdue says whether deleted content has been in the files for longer than patience, or will stay there until an
// operator acts.
func (b *Bucket) Overdue(wall, patience int64) bool {
	d := &b.deletions
	hasLeftovers := d.left != "" && d.left != notLooked
	needsOperator := !b.IsWhole() || hasLeftovers
	return d.state.Any() && needsOperator || b.hasLateDebt(wall, patience, 0)
}

// IsCompactionAwaited says whether a compaction has failed, is late, or was asked for with NOW. In a log with a corrupt
// range it waits for the repair instead.
func (b *Bucket) IsCompactionAwaited(wall, patience int64) bool {
	return b.IsWhole() && b.hasLateDebt(wall, patience, b.deletions.hurry)
}

// hasLateDebt says whether a file has deleted content after a failure, for longer than patience, or of a record up to
// hurry.
func (b *Bucket) hasLateDebt(wall, patience int64, hurry deletion.Mark) bool {
	d := &b.deletions
	late := func(o debt) bool {
		tooOld := o.since > 0 && wall-o.since > patience
		return o.first > 0 && (d.failed != nil || tooOld || o.first <= hurry)
	}
	for o := range b.index.Debts() {
		if late(debt{first: o.First, since: o.Since}) {
			return true
		}
	}
	all := b.total()
	return d.state.Any() && all.indebted > 0 && late(debt{first: all.first, since: all.oldestKnown})
}

// NeedsSeal says whether the last segment has to be compacted. The last segment is never compacted, so a seal has to
// begin a new segment first. If the last segment holds a hurry record, the answer is true even without a debt: another
// replica, whose index could not locate a deletion, may have to compact the segment. Times are in milliseconds.
func (b *Bucket) NeedsSeal(wall, patience int64) bool {
	d, n := &b.deletions, len(b.segs)
	switch {
	case n == 0 || len(b.CorruptRanges()) > 0:
		return false
	case max(d.hurry, b.Archival().Erased).Segment() == uint64(n):
		return true
	case len(d.debts) != n:
		return false
	}
	last := &d.debts[n-1]
	return b.isDue(last, wall, patience) || last.first > 0 && b.sealFreesSpace()
}

// NextWork returns the next background work for deletions: a compaction, the rebuild of an index file, the search for
// leftover files, or work on the file DeletionsName and its tables. It returns nil if nothing is needed or other work
// is under way. The caller must give the work back with WorkDone, finished or not.
//
// All applied entries must be durable, since no file may name a record that a crash can still take away. Raft ensures
// that: it hands out for applying only what the replica has synced.
func (b *Bucket) NextWork(wall, patience int64) deletion.Work {
	b.deletions.heldBack = false
	w := b.nextWork(wall, patience)
	if w == nil && b.mayWork() && !b.deletions.heldBack {
		w = b.nextReopening()
		b.deletions.work = w
	}
	return w
}

func (b *Bucket) nextWork(wall, patience int64) deletion.Work {
	d := &b.deletions
	if d.work == nil && !b.opts.ReadOnly {
		d.work = b.nextLeftoverSearch()
		if d.work != nil {
			return d.work
		}
	}
	if !b.mayWork() {
		return nil
	}
	b.wantReserve()
	d.work = b.nextInventoryWork()
	if d.work != nil {
		return d.work
	}
	all := b.total()
	b.countBacklog(all.indebtedBytes + b.index.StaleBytes(all.bytes))
	if d.records == 0 {
		b.opts.Reserve.Refill()
		d.work = b.nextReindex(wall, patience)
		return d.work
	}
	// A repair must find the files as they were.
	if len(b.CorruptRanges()) > 0 {
		b.blockTableRebuilds(true)
		return nil
	}
	// Work on the snapshot comes first, since it frees memory. After a failure it misses a turn, or it could starve the
	// rest.
	if !d.tables.hasFailed {
		d.work = b.nextSnapshotWork()
		if d.work != nil {
			return d.work
		}
	}
	// The segments and the index take turns, so that a segment which keeps failing, or always has new debts, does not
	// starve the others.
	n := len(d.debts)
	turn := (d.turn + 1) % (n + 1)
	i := b.findCompaction(turn, n, wall, patience)
	if i < 0 {
		d.work = b.nextReindex(wall, patience)
		if d.work != nil {
			d.turn = n
			return d.work
		}
		if d.heldBack { // the index keeps its turn
			return nil
		}
		i = b.findCompaction(0, turn, wall, patience)
	}
	if i >= 0 {
		if !b.mayRewrite(true) {
			return nil
		}
		d.turn = i
		if b.mayCompact() {
			d.work = b.newRewrite(b.segs[i])
		}
		return d.work
	}
	b.opts.Reserve.Refill()
	if d.probed {
		d.probed = false
		d.unsaved += unsavedMin // else a start would read those segments again
	}
	d.tables.hasFailed = false
	return nil
}

// LimitRewrites makes NextWork call mayBegin when it has found a segment or an index file to rewrite. If the answer is
// false, that work stays due, and other work can be done meanwhile.
func (b *Bucket) LimitRewrites(mayBegin func() bool) { b.deletions.mayBegin = mayBegin }

// mayRewrite lets a rewrite that needs the reserve pass, because only one bucket at a time can claim that.
func (b *Bucket) mayRewrite(removesDeleted bool) bool {
	d := &b.deletions
	claimsReserve := removesDeleted && b.needsReserve()
	d.heldBack = d.mayBegin != nil && !claimsReserve && !d.mayBegin()
	return !d.heldBack
}

// nextSnapshotWork returns the next work on the file DeletionsName and its tables, or nil.
func (b *Bucket) nextSnapshotWork() deletion.Work {
	if w := b.nextTableRemoval(); w != nil { // it may free the space that a saving lacks
		return w
	}
	if b.deletions.tables.isUnwritable { // a rebuild can do without new tables
		if w := b.nextRereading(); w != nil {
			return w
		}
	}
	if w := b.nextSaving(); w != nil {
		return w
	}
	return b.nextRereading()
}

// mayWork says whether background work on the segments may begin.
func (b *Bucket) mayWork() bool {
	return b.deletions.work == nil && b.failed == nil && !b.opts.ReadOnly
}

// isReplaceable says whether a copy may take the place of segs[i]. Once the next segment has a durable entry, no
// barrier covers this segment, and Raft never truncates it.
func (b *Bucket) isReplaceable(i int) bool {
	isSealed := i+1 < len(b.segs) && b.segs[i+1].base <= b.applied
	return isSealed && !b.segs[i].dirty && !b.segs[i].isAssumed && !b.touchesCorruptRange(i)
}

// findCompaction returns the index of the first of segs[from:to] that is worth compacting now, or -1.
func (b *Bucket) findCompaction(from, to int, wall, patience int64) int {
	isDue := func(t tally, since int64) bool { return b.isDue(&debt{first: t.first, since: since}, wall, patience) }
	return b.findSegment(from, to, func(first int, t tally) bool {
		hasDebt := t.indebted > 0
		if hasDebt && (isDue(t, t.oldest) || isDue(t, t.newest) || b.opts.Reserve.IsShort()) {
			return true
		}
		isEarly := t.wasteful > 0 || hasDebt && (b.isAsked(t.first) || b.isPressing(t.oldest, wall, patience))
		return isEarly && !b.awaitsArchive(first)
	}, b.isReplaceable)
}

// touchesCorruptRange says whether corrupt bytes may stand in a full segment, before, between or behind its entries.
func (b *Bucket) touchesCorruptRange(i int) bool {
	return slices.ContainsFunc(b.corruptRanges, func(cr event.CorruptRange) bool {
		return cr.First <= b.segs[i+1].base && cr.Last+1 >= b.segs[i].base
	})
}

// WorkDone takes work back, with the error that ended it, if any. It returns the next step of the same compaction, or
// nil. That step counts as under way.
func (b *Bucket) WorkDone(w deletion.Work, failed error) (next deletion.Work, err error) {
	d := &b.deletions
	if w != d.work {
		return nil, nil // the work belongs to an earlier replica of the bucket
	}
	d.tables.hasFailed = false
	switch w := w.(type) {
	case *saving:
		b.endSaving(w, failed)
		d.tables.hasFailed = failed != nil
	case *rereading:
		b.endRereading(w, failed)
		d.tables.hasFailed = failed != nil
	case *recordSearch:
		d.tables.searched = w.searched
		b.endRereading(&w.rereading, failed)
		d.tables.hasFailed = failed != nil
	case *leftoverSearch:
		d.left = w.found
		d.work = nil
		return nil, nil
	case *opening:
		next, failed = b.endOpening(w)
	case *rewrite:
		if failed == nil {
			next, failed = b.replace(w)
		}
		if failed != nil {
			w.giveUp()
		}
	case *unpacking:
		next, failed = b.replaceUnpacked(w, failed)
	case *reindex:
		outdated := b.index.Outdated()
		failed = cmp.Or(failed, b.endIndexJob(w.job))
		if b.index.Outdated() < outdated {
			b.opts.Hooks.Observe(&event.IndexUpgraded{Bucket: b.opts.Bucket, Left: b.index.Outdated()})
		}
	case *retire:
		if failed == nil && w.purpose != deletion.ForRepair {
			b.settle(w.segment, w.through, w.replaced)
		}
	}
	d.work = next
	if deletion.PurposeOf(w) == deletion.ForDeletions {
		d.failed = failed
	}
	if next == nil {
		b.returnReserve()
		b.endPacking(w)
	}
	return next, failed
}

// replace puts the compacted copy of a segment in the segment's place.
func (b *Bucket) replace(w *rewrite) (deletion.Work, error) {
	if err := b.writable("sweep"); err != nil {
		return nil, err
	}
	s := w.segment
	next := &retire{fs: b.fs, dir: b.dir, segment: s, through: deletion.MarkOf(w.through), purpose: w.purpose}
	if !w.needed { // the name of the file may still lack a sync, if an earlier compaction has failed after the rename
		b.opts.Hooks.Sometimes("compaction: nothing to remove")
		return next, nil
	}
	if err := b.fs.Rename(w.temp, s.name()); err != nil {
		return nil, err
	}
	next.old = s.file()
	next.replaced = true
	b.use(s, w.copy)
	if w.purpose == deletion.ForPacking {
		b.opts.Hooks.Sometimes("compaction: segment packed")
	}
	if w.judge.removed > 0 {
		b.opts.Hooks.Observe(&event.Compacted{Bucket: b.opts.Bucket, Segment: s.number, Events: w.judge.removed})
	}
	return next, nil
}

// settle notes that a segment's file durably reflects all records up to through. Only a file that was replaced says so
// in its label. For a segment that had nothing to remove, the file DeletionsName has to remember it.
func (b *Bucket) settle(s *logFile, through deletion.Mark, replaced bool) {
	b.opts.Hooks.Sometimes("compaction: done")
	o := b.debtOf(s.number)
	if replaced {
		s.compacted = through
	} else {
		b.deletions.probed = true
	}
	o.restart(through)
	if o.first > 0 {
		o.since = b.stored // events were deleted while the segment was copied
	}
}

// retire is the last step of replacing a segment: it makes the rename durable, and closes the old file.
type retire struct {
	fs       vfs.FS
	dir      string
	old      vfs.File
	segment  *logFile // only for the bucket's goroutine
	through  deletion.Mark
	replaced bool
	purpose  deletion.Purpose
}

// Purpose implements [deletion.Purposeful].
func (w *retire) Purpose() deletion.Purpose { return w.purpose }

// Step implements [deletion.Work].
func (w *retire) Step(int64) (bool, error) {
	defer w.Abandon()
	return true, w.fs.SyncDir(w.dir)
}

// Abandon implements [deletion.Work].
func (w *retire) Abandon() {
	if w.old != nil {
		_ = w.old.Close() // nobody wants it any more
		w.old = nil
	}
}

// Compacted returns the place in the log up to which all deletions have been removed from the bucket's files. If that
// place is not the end of the log, why says what is left.
func (b *Bucket) Compacted() (through deletion.Mark, why string) {
	d := &b.deletions
	through = deletion.MarkOf(b.End())
	switch {
	case !b.IsWhole() && (b.hasCommitTimes() || d.state.Any()):
		return 0, fmt.Sprintf("entries are lost in %s, which is not compacted: repair it", b.corruptRanges[0].File)
	case d.left != "" && d.state.Any() || NamesMisfiled(d.left):
		return 0, d.left
	case d.state.Any() && b.whyUnopened() != "":
		return 0, b.whyUnopened()
	}
	all := b.total()
	left := all.indebted
	if left > 0 {
		through = min(through, all.first-1)
	}
	stale := 0
	for o := range b.index.Debts() {
		through, stale = min(through, o.First-1), stale+1
	}
	if left+stale > 0 && d.failed != nil {
		why = "a sweep has failed: " + d.failed.Error()
	} else if left > 0 {
		why = fmt.Sprintf("segments to sweep: %d", left)
	} else if stale > 0 {
		why = fmt.Sprintf("index files to rebuild: %d", stale)
	}
	return through, why
}
