package index

import (
	"errors"
	"slices"
)

// shape has the sizes that give an index its form.
type shape struct {
	fanIn       int    // how many neighbouring files of a low level become one of the next
	window      uint64 // how many events a pass of a purge covers
	goneRun     int    // how many neighbouring streams without events a list skips at once, at least
	goneWalk    uint64 // how many such streams lists walk over in a file before it is purged for their sake, at least
	largeBytes  int64  // the least size of a file that a job closes
	turnReads   int
	smallProbes int
	gapEach     int
	dueKeys     int // how many keys a search by due time looks at
}

const (
	fanIn = 8
	// pairedLevel is the first level whose files merge in pairs. Their filters may not fit in memory, and then each of
	// them costs a lookup one read. That outweighs writing them once for each doubling of the store.
	pairedLevel = 2
)

var (
	usualShape = shape{
		fanIn: fanIn, window: 1 << 27, goneRun: 16, goneWalk: 1024, largeBytes: 64 << 20,
		turnReads: turnReads, smallProbes: smallProbes, gapEach: gapEach, dueKeys: 4096,
	}
	smallShape = shape{fanIn: 2, window: 16, goneRun: 2, goneWalk: 1, turnReads: 2, smallProbes: 1, gapEach: 1, dueKeys: 8}
)

// postingsEach is how many postings count as one event towards Options.TableEvents, if that is more.
const postingsEach = 4

// NextFlush returns the work of writing the next sealed table, nil if there is none or one is being written.
func (x *Index) NextFlush() *Job {
	if len(x.sealed) == 0 || slices.ContainsFunc(x.jobs, func(j *Job) bool { return j.table != nil }) {
		return nil
	}
	return x.start(x.newJob(x.sealed[0], nil))
}

// NextMerge returns the work of merging files, or of closing merged ones; nil if there is none. Each level has its own
// merge, because that of large files may take hours, and the small files must not pile up meanwhile.
func (x *Index) NextMerge() *Job {
	if len(x.retired) > 0 {
		j := &Job{closing: x.retired}
		x.retired = nil
		return x.start(j)
	}
	if files := x.mergeable(); files != nil {
		return x.start(x.newJob(nil, files))
	}
	return nil
}

// start notes that a job is under way.
func (x *Index) start(j *Job) *Job {
	x.jobs = append(x.jobs, j)
	for _, f := range j.files {
		f.job = j
	}
	return j
}

// mergeable returns neighbouring files that are to become one, nil for none. The lowest level comes first, so that a
// large merge which lacks disk space holds up no other. A file that was busy while its neighbours were merged counts as
// one of their new level, or it would separate the files of that level for ever.
func (x *Index) mergeable() []*file {
	for end := len(x.files); end >= 2; {
		level, begin := x.files[end-1].level, end-1
		for begin > 0 && x.files[begin-1].level <= level {
			begin--
		}
		if files := x.mergeableOf(x.files[begin:end]); files != nil {
			return files
		}
		end = begin
	}
	return nil
}

// mergeableOf returns the oldest files of a level that can be merged, nil for none.
func (x *Index) mergeableOf(level []*file) []*file {
	if slices.ContainsFunc(level, func(f *file) bool { return f.job != nil && len(f.job.files) > 1 }) {
		return nil
	}
	want := x.shape.fanIn
	if level[len(level)-1].level >= pairedLevel {
		want = 2
	}
	first := 0
	for i, f := range level {
		// A merged file would lack the terms that one of its inputs lacks.
		if f.isCorrupt() || f.isOutdated() || f.doubted || f.job != nil {
			first = i + 1
		} else if i-first+1 == want {
			return slices.Clone(level[first : i+1])
		}
	}
	return nil
}

// Done takes a job back. If it is done, its file takes the place of what it was made from.
func (x *Index) Done(j *Job) error {
	x.jobs = slices.DeleteFunc(x.jobs, func(other *Job) bool { return other == j })
	for _, f := range j.files {
		f.job = nil
	}
	x.hasFailed = x.hasFailed || j.name != "" && j.done == nil && (j.remake == nil || !j.remake.done)
	switch {
	case j.remake != nil:
		return x.remade(j)
	case j.done == nil:
		return j.giveUp()
	case j.IsPurge():
		return x.purged(j)
	}
	x.o.Names.addFile(j.done)
	j.done.debt = j.debt()
	if j.table != nil {
		x.o.Names.removeTable(j.table)
		x.sealed = slices.Delete(x.sealed, 0, 1)
		x.files = append(x.files, j.done)
		return nil
	}
	at := slices.Index(x.files, j.files[0])
	x.files = slices.Replace(x.files, at, at+len(j.files), j.done)
	var errs []error
	for _, f := range j.files {
		errs = append(errs, x.remove(f)) // the new file is durable. If an old one stays, the next start removes it
	}
	err := errors.Join(errs...)
	x.hasFailed = x.hasFailed || err != nil
	return err
}
