package index

import (
	"iter"
	"slices"

	"sierradb/core/deletion"
	"sierradb/core/event"
)

// The hash of a name or a tag confirms a guess, so it has to go with its event (contract D11). A table or file that may
// have terms of deleted events is stale. A stale file is rebuilt from the log, without those terms. A stale table loses
// them when it is written.

// Debt says since when a part of the index is stale. The zero value says that it is not.
type Debt struct {
	First deletion.Mark // it has no term of an event that an earlier record has deleted
	Since int64         // commit time of that record; 0 if it is unknown
}

// and returns the debt of a part that has two.
func (d Debt) and(other Debt) Debt {
	switch {
	case d.First == 0:
		return other
	case other.First == 0:
		return d
	}
	return Debt{min(d.First, other.First), min(d.Since, other.Since)}
}

// Learn notes that all deletions up to the record at a place have been passed to Owe, or are about to be.
func (x *Index) Learn(record event.Place) {
	if deletion.MarkOf(record) > deletion.MarkOf(x.learned) {
		x.learned = record
	}
}

// cleanThrough returns up to which record a part with a debt has no terms of deleted events.
func (x *Index) cleanThrough(d Debt) deletion.Mark {
	if d.First > 0 {
		return d.First - 1
	}
	return deletion.MarkOf(x.learned)
}

// Verify compares the files with the log, after Open. A file that was made after a deletion which the log lacks, as in
// a backup of a busy store, may lack the terms of events that are not deleted here. Searches don't rely on such a file,
// and it is rebuilt. Verify returns whether there is one.
func (x *Index) Verify(hasRecord func(event.Place) bool) (doubted bool) {
	for _, f := range x.files {
		if f.learned.Segment == 0 || hasRecord(f.learned) {
			x.Learn(f.learned)
		} else {
			f.doubted, f.clean, doubted = true, 0, true
		}
	}
	return doubted
}

// Owe notes that records from d.First up to last have deleted events in the segment with a number, counted from 1.
func (x *Index) Owe(segment uint64, d Debt, last deletion.Mark) {
	var before deletion.Mark // the end of the previous part. No record deletes events that come after it
	// owed returns the debt of the next part, which covers the entries from first to the end of c.
	owed := func(first uint64, c *Checkpoint, clean deletion.Mark, hasTerms bool) Debt {
		clean = max(clean, before)
		from, to := before.Segment(), before.Segment()+uint64(len(c.Segments))
		if len(c.Segments) > 0 && c.Segments[0].Base == first {
			from++
		}
		before = deletion.MarkOf(event.Place{Segment: to, Offset: c.Offset})
		if c.Entry == 0 { // the active table
			to = segment
		}
		if !hasTerms || segment < from || segment > to || last <= clean {
			return Debt{}
		}
		return Debt{max(d.First, clean+1), d.Since}
	}
	for _, f := range x.files {
		more := owed(f.first, &f.Checkpoint, f.clean, f.postings > 0 || f.remade)
		if r := x.remakeOf(f); r != nil {
			r.debt = r.debt.and(more)
		}
		f.debt = f.debt.and(more)
	}
	for _, t := range append(slices.Clip(x.sealed), x.active) {
		more := owed(t.first, &t.end, 0, t.postings > 0)
		t.stale = t.stale || more.First > 0
		if t.onDisk {
			t.debt = t.debt.and(more)
		}
	}
}

// Debts yields those of the stale files, including those that are being written.
func (x *Index) Debts() iter.Seq[Debt] {
	return func(yield func(Debt) bool) {
		more := true
		add := func(d Debt) { more = more && (d.First == 0 || yield(d)) }
		for _, f := range x.files {
			add(f.debt)
		}
		for _, t := range x.sealed {
			add(t.debt)
		}
	}
}

// NextRebuild returns the work of rebuilding a file whose debt is due or, if upgrades is set, one that searches can't
// use. It returns nil if there is none, or one is being rebuilt. Files take turns, so that one which fails does not
// hold up the others. reread gets what comes before the file.
func (x *Index) NextRebuild(isDue func(Debt) bool, upgrades bool, reread func(before Checkpoint) Reread) *Job {
	if x.rebuild != nil {
		return nil
	}
	for range x.files {
		x.turn = (x.turn + 1) % len(x.files)
		f := x.files[x.turn]
		// A debt counts in a corrupt file, too: a single server tries only once to make that anew for its corruption.
		wanted := f.debt.First > 0 && isDue(f.debt) || upgrades && (f.outdated || f.doubted) && !f.hopeless && !f.corrupt
		if wanted && (x.merge == nil || !slices.Contains(x.merge.files, f)) {
			x.rebuild = x.newRemake(x.turn, reread(x.before(x.turn)))
			return x.rebuild
		}
	}
	return nil
}

// RebuildBytes returns the free space that is enough to rebuild any file. On a full disk the new parts stay unmerged,
// and each of them has its own records for streams and terms.
func (x *Index) RebuildBytes() (n int64) {
	for _, f := range x.files {
		n = max(n, 2*f.size)
	}
	return n
}

// StaleBytes estimates for how many bytes the rebuilds of all stale files count, if the log has logBytes.
func (x *Index) StaleBytes(logBytes int64) (n int64) {
	perEntry := logBytes / int64(max(x.Written(), 1))
	for _, f := range x.files {
		if f.debt.First > 0 {
			n += int64(f.Entry-f.first+1)*perEntry + 2*f.size
		}
	}
	return n
}

// Outdated returns how many files an older release has written. They have no terms.
func (x *Index) Outdated() (n int) {
	for _, f := range x.files {
		if f.outdated {
			n++
		}
	}
	return n
}

// remakeOf returns the work on a file that is being made anew, or nil.
func (x *Index) remakeOf(f *file) *remake {
	for _, j := range [...]*Job{x.merge, x.rebuild} {
		if j != nil && j.remake != nil && j.remake.old == f {
			return j.remake
		}
	}
	return nil
}
