package index

import (
	"errors"
	"iter"
	"slices"

	"sierradb/core/deletion"
	"sierradb/core/event"
)

// The hash of a name or a tag confirms a guess, so it has to go with its event (contract D11). A table or file that may
// have terms of deleted events is stale. The terms file of a stale file is purged, and a stale table is purged when it
// is written. A stale file of an older format is rebuilt from the log.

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
		if !f.doubted && (f.learned.Segment == 0 || hasRecord(f.learned)) {
			x.Learn(f.learned)
		} else {
			f.doubted = true
			f.clean = 0
			doubted = true
		}
	}
	return doubted
}

// NeedTerms is for a search that has used up its lookups on the sequences of a partition from from up to before. It
// reports whether a doubted file explains that. Such a file counts as corrupt from then on, since a request waits for
// its rebuild.
func (x *Index) NeedTerms(p event.PartitionID, from, before uint64) (areMissing bool) {
	if int(p) >= x.o.Partitions {
		return false
	}
	for _, f := range x.files {
		if f.doubted && !f.hopeless && from < min(before, f.next[p]) {
			f.distrusted = true
			areMissing = true
		}
		from = max(from, f.next[p])
	}
	return areMissing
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
		if f.job != nil {
			f.job.later = f.job.later.and(more)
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

// NeedsRebuild says whether any file is due for [Index.NextRebuild].
func (x *Index) NeedsRebuild(isDue func(Debt) bool, upgrades bool) bool {
	return slices.ContainsFunc(x.files, func(f *file) bool { return x.needsRebuild(f, isDue, upgrades) })
}

func (x *Index) needsRebuild(f *file, isDue func(Debt) bool, upgrades bool) bool {
	switch {
	case f.job != nil:
		return false
	case f.isAwaited(isDue):
		return true
	case f.canBePurged():
		return upgrades && f.passedGone >= max(x.shape.goneWalk, f.streams/goneWalkShare)
	}
	// An outdated file answers correctly, so it waits until its rebuild leaves as much free as the file has: the log
	// needs the space more.
	return upgrades && !f.hopeless && !f.isCorrupt() &&
		(f.doubted || f.isOutdated() && x.o.fits(f.rebuildBytes()+f.size()))
}

// isAwaited says whether a deletion or a lookup waits for the file's rebuild. A debt counts in a corrupt file, too: a
// single server tries only once to make that anew for its corruption.
func (f *file) isAwaited(isDue func(Debt) bool) bool {
	return f.debt.First > 0 && isDue(f.debt) || f.lacksSpace
}

func (o *Options) fits(bytes int64) bool { return o.Fits == nil || o.Fits(bytes) }

// NextRebuild returns the work of purging or rebuilding a file whose debt is due. If upgrades is set, the disk also
// has room for what only makes lookups faster. It returns nil if there is none, or one is under way. Files take turns,
// so that one which fails does not hold up the others. reread gets what comes before the file.
func (x *Index) NextRebuild(isDue func(Debt) bool, upgrades bool, reread func(before Checkpoint) Reread) *Job {
	if slices.ContainsFunc(x.jobs, func(j *Job) bool { return j.isRebuild }) {
		return nil
	}
	for range x.files {
		x.turn = (x.turn + 1) % len(x.files)
		f := x.files[x.turn]
		if !x.needsRebuild(f, isDue, upgrades) {
			continue
		}
		var j *Job
		if f.canBePurged() {
			j = x.newPurgeJob(x.turn, upgrades)
		} else {
			j = x.newRemake(x.turn, reread(x.before(x.turn)))
			if !f.isAwaited(isDue) && !f.doubted {
				j.remake.leaves = f.size()
			}
		}
		j.isRebuild = true
		return x.start(j)
	}
	return nil
}

// goneWalkShare says how many streams without events lists walk over before a file is purged for their sake, as a
// divisor of its streams. So the purge costs no more than a few times what the lists have spent.
const goneWalkShare = 4

// canBePurged says whether the file can lose terms without a look at the log.
func (f *file) canBePurged() bool { return f.hasTermsFile() && !f.doubted && !f.isCorrupt() }

// purged puts the new terms file in the place of the old one, whose name it has.
func (x *Index) purged(j *Job) error {
	f := j.files[0]
	err := f.terms.Close()
	f.terms = j.done.terms
	f.clean = j.facts.clean
	f.learned = j.facts.learned
	f.passedGone = 0
	f.debt, err = x.debtAfter(j, err)
	return err
}

// debtAfter removes what is left of the file that a job has purged or rebuilt, and returns the debt of the new files.
// err is that of closing the old file.
func (x *Index) debtAfter(j *Job, err error) (Debt, error) {
	old := j.files[0]
	var removed bool
	var removeErr error
	if !j.IsPurge() || x.hasFailed { // else nothing is left, and the directory may be long
		removed, removeErr = x.removeUnused(old)
		x.hasFailed = x.hasFailed || removeErr != nil
	}
	// Some file may still have the old terms, or come back with them after a power cut. The next purge syncs the
	// directory, which Done must not wait for.
	if err = errors.Join(err, removeErr); err != nil || removed {
		return j.later.and(old.debt), err
	}
	return j.later, nil
}

// RebuildBytes returns the free space that is enough to purge or rebuild any file. A purge may keep the output of two
// passes. On a full disk the parts of a rebuilt file stay unmerged, and each of them has its own records for streams
// and terms.
func (x *Index) RebuildBytes() (n int64) {
	for _, f := range x.files {
		n = max(n, f.rebuildBytes())
	}
	return n
}

func (f *file) rebuildBytes() int64 { return 2 * f.size() }

// StaleBytes estimates for how many bytes the work on all stale files counts, if the log has logBytes.
func (x *Index) StaleBytes(logBytes int64) (n int64) {
	perEntry := logBytes / int64(max(x.Written(), 1))
	for _, f := range x.files {
		switch {
		case f.debt.First == 0:
		case f.canBePurged():
			records := f.streams + f.facts.terms + (f.events+f.postings)/runLength
			n += int64((1 + f.events/x.shape.window) * records * RecordBytes)
		default:
			n += int64(f.Entry-f.first+1)*perEntry + 2*f.size()
		}
	}
	return n
}

// Outdated returns how many files have an older format.
func (x *Index) Outdated() (n int) {
	for _, f := range x.files {
		if f.isOutdated() {
			n++
		}
	}
	return n
}

// Jobs returns the jobs that are under way.
func (x *Index) Jobs() []*Job { return slices.Clone(x.jobs) }
