package bucket

import (
	"fmt"
	"slices"

	"sierradb/core/deletion"
	"sierradb/core/event"
)

// This file decides when segments are compacted, and tells how far compaction has got.

// isDue says whether a segment with debt o has to be compacted now.
func (c *compactor) isDue(o *debt, wall, patience int64) bool {
	// The compaction itself needs some of that time, the slack. If the deletion's commit time is further ahead of the
	// clock than the slack, its age is unknown, and it counts as due.
	age, slack := wall-o.since, patience/8
	return o.first > 0 && (o.first <= c.b.deletions.hurry || age >= patience-slack || age < -slack)
}

// isAsked says whether EDELETED with ERASED covers a record. Its compaction begins at once, but is not due: it also
// removes trimmed events, so it waits until the archive has those.
func (c *compactor) isAsked(record deletion.Mark) bool {
	return record > 0 && record <= c.b.Archival().Erased
}

// isPressing says whether the compaction of what was deleted at a time has to begin before it is due, since the store
// has more to compact than fits into the slack. The backlog counts twice, for reading each copy back and for new debts.
func (c *compactor) isPressing(since, wall, patience int64) bool {
	millis := c.b.opts.Backlog.Millis()
	return millis > 0 && wall-since >= patience-2*millis
}

func (c *compactor) Overdue(wall, patience int64) bool {
	hasLeftovers := c.left != "" && c.left != notLooked
	needsOperator := !c.b.IsWhole() || hasLeftovers
	return c.b.deletions.state.Any() && needsOperator || c.hasLateDebt(wall, patience, 0)
}

func (c *compactor) IsAwaited(wall, patience int64) bool {
	return c.b.IsWhole() && c.hasLateDebt(wall, patience, c.b.deletions.hurry)
}

// hasLateDebt says whether a file has deleted content after a failure, for longer than patience, or of a record up to
// hurry.
func (c *compactor) hasLateDebt(wall, patience int64, hurry deletion.Mark) bool {
	late := func(o debt) bool {
		tooOld := o.since > 0 && wall-o.since > patience
		return o.first > 0 && (c.failed != nil || tooOld || o.first <= hurry)
	}
	for o := range c.b.index.Debts() {
		if late(debt{first: o.First, since: o.Since}) {
			return true
		}
	}
	all := c.b.total()
	return c.b.deletions.state.Any() && all.indebted > 0 && late(debt{first: all.first, since: all.oldestKnown})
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
	return b.compactor.isDue(last, wall, patience) || last.first > 0 && b.sealFreesSpace()
}

// isReplaceable says whether a copy may take the place of segs[i]. Once the next segment has a durable entry, no
// barrier covers this segment, and Raft never truncates it.
func (c *compactor) isReplaceable(i int) bool {
	b := c.b
	isSealed := i+1 < len(b.segs) && b.segs[i+1].base <= b.applied
	return isSealed && !b.segs[i].dirty && !b.segs[i].isAssumed && !c.touchesCorruptRange(i)
}

// findCompaction returns the index of the first of segs[from:to] that is worth compacting now, or -1.
func (c *compactor) findCompaction(from, to int, wall, patience int64) int {
	isDue := func(t tally, since int64) bool { return c.isDue(&debt{first: t.first, since: since}, wall, patience) }
	return c.b.findSegment(from, to, func(first int, t tally) bool {
		hasDebt := t.indebted > 0
		if hasDebt && (isDue(t, t.oldest) || isDue(t, t.newest) || c.reserve.IsShort()) {
			return true
		}
		isEarly := t.wasteful > 0 || hasDebt && (c.isAsked(t.first) || c.isPressing(t.oldest, wall, patience))
		return isEarly && !c.awaitsArchive(first)
	}, c.isReplaceable)
}

// awaitsArchive says whether the early compaction of segs[i] has to wait. That of all later segments then has to, too.
func (c *compactor) awaitsArchive(i int) bool {
	return c.unshipped > 0 && (i+1 == len(c.b.segs) || c.unshipped < c.b.segs[i+1].base) && !c.reserve.IsShort()
}

// touchesCorruptRange says whether corrupt bytes may stand in a full segment, before, between or behind its entries.
func (c *compactor) touchesCorruptRange(i int) bool {
	return slices.ContainsFunc(c.b.corruptRanges, func(cr event.CorruptRange) bool {
		return cr.First <= c.b.segs[i+1].base && cr.Last+1 >= c.b.segs[i].base
	})
}

// Compacted returns the place in the log up to which all deletions have been removed from the bucket's files. If that
// place is not the end of the log, why says what is left.
func (b *Bucket) Compacted() (through deletion.Mark, why string) {
	c, d := &b.compactor, &b.deletions
	through = deletion.MarkOf(b.End())
	switch {
	case !b.IsWhole():
		return 0, fmt.Sprintf("entries are lost in %s, which is not compacted: repair it", b.corruptRanges[0].File)
	case c.left != "" && d.state.Any() || NamesMisfiled(c.left):
		return 0, c.left
	case d.state.Any() && b.inventory.whyUnopened() != "":
		return 0, b.inventory.whyUnopened()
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
	if left+stale > 0 && c.failed != nil {
		why = "a compaction has failed: " + c.failed.Error()
	} else if left > 0 {
		why = fmt.Sprintf("segments to compact: %d", left)
	} else if stale > 0 {
		why = fmt.Sprintf("index files to rebuild: %d", stale)
	}
	return through, why
}
