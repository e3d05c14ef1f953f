package index

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"sort"
	"strings"

	"sierradb/core/event"
	"sierradb/internal/base/sorted"
	"sierradb/vfs"
)

// Reread adds the next entry of the log to an index, with Note and Add, and returns where it is: Entry, Offset and CRC
// are set. Events that are deleted, as far as the index has learned, must be added without their names and tags.
type Reread func(*Index) (Checkpoint, error)

// remake reads a part of the log again, to make a file that takes the place of a corrupt, stale or outdated one. If
// the disk has no room for merging, it makes several.
type remake struct {
	old  *file
	read Reread
	made *Index     // of what was read so far
	left Checkpoint // what old says of the log that made does not have yet
	job  *Job       // writes or merges files of made
	at   int64      // offset of the entry that was read last
	// leaves is how many bytes beside the reserve have to stay free, if nothing waits for the new file.
	leaves int64

	done       bool
	hopeless   bool
	lacksSpace bool
	scattered  bool // the disk has no room to merge the new files
}

// Hopeless says whether the job was to make a corrupt file anew, but the log is corrupt, too.
func (j *Job) Hopeless() bool { return j.remake != nil && j.remake.hopeless }

// Flaw returns the corruption of a file that the job replaces, or nil.
func (j *Job) Flaw() error {
	for _, f := range j.files {
		if flaw := f.flaw(); flaw != nil {
			return flaw
		}
	}
	return nil
}

// HasCorruptInput says whether the job merges a file that has to be rebuilt first.
func (j *Job) HasCorruptInput() bool { return j.remake == nil && j.Flaw() != nil }

// Distrust notes that a file is corrupt, if it is in use.
func (x *Index) Distrust(name string) {
	for _, f := range x.files {
		f.distrusted = f.distrusted || f.uses(name)
	}
}

// Remakes says whether a corrupt file is being made anew.
func (x *Index) Remakes() bool {
	return slices.ContainsFunc(x.jobs, func(j *Job) bool { return j.remake != nil && !j.isRebuild })
}

// IsCorrupt says whether some file can't be used, so that events are not found.
func (x *Index) IsCorrupt() bool {
	return slices.ContainsFunc(x.files, (*file).isCorrupt)
}

// LacksSpace says whether the disk was too full for the rebuild of a corrupt file. [Index.NextRebuild] then returns one
// more try, for which the caller can make room.
func (x *Index) LacksSpace() bool {
	return slices.ContainsFunc(x.files, func(f *file) bool { return f.lacksSpace })
}

// Corrupt returns what comes before the oldest corrupt file, or false if there is none, or another job has to end
// first.
func (x *Index) Corrupt() (before Checkpoint, found bool) {
	for i, f := range x.files {
		f.distrusted = f.isCorrupt() // other goroutines find corruption, too, and Remake must choose the same file
		if f.distrusted && f.job == nil && !x.Remakes() {
			return x.before(i), true
		}
	}
	return before, false
}

// before returns what comes before a file.
func (x *Index) before(i int) Checkpoint {
	if i == 0 {
		return Checkpoint{}
	}
	return x.files[i-1].Checkpoint
}

// Remake returns the work of rebuilding the oldest corrupt file. read must begin with the entry after the checkpoint
// that Corrupt returned.
func (x *Index) Remake(read Reread) *Job {
	i := slices.IndexFunc(x.files, func(f *file) bool { return f.distrusted && f.job == nil })
	return x.start(x.newRemake(i, read))
}

func (x *Index) newRemake(i int, read Reread) *Job {
	f := x.files[i]
	f.remade = true
	made := New(x.o)
	made.o.Deletions = nil // read leaves out their terms
	made.o.MayKeep = nil
	made.shape.largeBytes = math.MaxInt64 // the job itself closes them
	made.active.first = f.first
	made.later = f.first > 1
	made.learned = x.learned
	for p, start := range x.startsOf(i) {
		made.active.byPartition[p].start = start
	}
	return &Job{
		o: x.o, name: f.name, files: []*file{f}, remake: &remake{old: f, read: read, made: made, left: f.Checkpoint},
	}
}

// step does a part of the work, as [Job.Step] does.
func (r *remake) step(n int) (done bool, err error) {
	if r.done, err = r.advance(n); err != nil {
		r.hopeless = errors.Is(err, event.ErrCorrupt) && !errors.Is(err, sorted.ErrRebuildable)
		r.lacksSpace = errors.Is(err, vfs.ErrNoSpace)
		err = fmt.Errorf("make %s anew: %w", r.old.name, err)
	}
	return r.done, err
}

// advance takes up to n records to a file, or reads as much of the log as counts for them.
func (r *remake) advance(n int) (done bool, err error) {
	if r.job != nil {
		done, err := r.write(n)
		if err != nil && r.job.IsMerge() && vfs.IsShortage(err) {
			r.scattered, done, err = true, true, nil // they are as good one by one
		}
		if !done || err != nil {
			return false, err
		}
		job := r.job
		r.job = nil
		if err := r.made.Done(job); err != nil {
			return false, err
		}
		return r.next(), nil
	}
	for n > 0 {
		at, err := r.read(r.made)
		if err != nil {
			return false, err
		}
		n, r.at = n-1-int(max(0, at.Offset-r.at)/RecordBytes), at.Offset
		if at.Entry == r.old.Entry && at.CRC != r.old.CRC {
			return false, errors.New("the log has another entry at its end")
		}
		if at.Entry == r.old.Entry || r.made.IsFull(false) {
			r.made.Seal(r.left.take(at))
			return r.next(), nil
		}
	}
	return false, nil
}

// ErrPostponed ends the rebuild of an outdated file that nothing waits for, if the disk has no room to spare.
var ErrPostponed = fmt.Errorf("%w, so the rebuild waits", vfs.ErrNoSpace)

// write does a step of the job. Appends may have taken the room with which the rebuild has begun.
func (r *remake) write(n int) (done bool, err error) {
	if r.leaves > 0 && !r.made.o.fits(r.leaves) {
		return false, fmt.Errorf("%w: %d KiB have to stay free", ErrPostponed, r.leaves>>10)
	}
	done, err = r.job.Step(n)
	if r.leaves > 0 && errors.Is(err, vfs.ErrNoSpace) {
		return false, fmt.Errorf("%w: %w", ErrPostponed, err)
	}
	return done, err
}

// next takes up the next job. It returns true if nothing is left to do.
func (r *remake) next() (done bool) {
	x := r.made
	r.job = x.NextFlush()
	written := x.Written() == r.old.Entry
	switch {
	case r.job != nil || r.scattered:
	case !written:
		r.job = x.NextMerge()
	case len(x.files) > 1: // else each rebuild would leave more files
		r.job = x.start(x.newJob(nil, slices.Clone(x.files)))
	}
	if j := r.job; j != nil && j.facts.first == r.old.first && j.facts.Entry == r.old.Entry {
		j.facts.level = r.old.level // so it is merged with the same neighbours
	}
	return r.job == nil && written
}

// take removes from c what begins up to an entry, and returns it with the place of that.
func (c *Checkpoint) take(at Checkpoint) Checkpoint {
	at.Segments = takeUpTo(&c.Segments, at.Entry, func(s Segment) uint64 { return s.Base })
	at.Terms = takeUpTo(&c.Terms, at.Entry, func(t Term) uint64 { return t.First })
	at.Changes = takeUpTo(&c.Changes, at.Entry, func(e Change) uint64 { return e.Index })
	return at
}

func takeUpTo[T any](list *[]T, entry uint64, begins func(T) uint64) []T {
	n := sort.Search(len(*list), func(i int) bool { return begins((*list)[i]) > entry })
	taken := (*list)[:n:n]
	*list = (*list)[n:]
	return taken
}

// BlockRebuilds notes that no corrupt file will be rebuilt, because the log is corrupt too. Their readers are then not
// told to try again.
func (x *Index) BlockRebuilds() {
	for _, f := range x.files {
		if f.isCorrupt() {
			f.setHopeless(true)
		}
	}
}

func (f *file) setHopeless(is bool) {
	f.hopeless = is
	for _, part := range f.parts() {
		part.SetRebuildBlocked(is)
	}
}

// remade puts the new files in the place of the old one. If they are not whole, it removes them.
func (x *Index) remade(j *Job) error {
	r := j.remake
	isNew := func(f *file) bool { return f.name == r.old.name } // a single new file has the name of the old one
	if !r.done {
		r.old.setHopeless(r.hopeless)
		r.old.lacksSpace = r.lacksSpace && !j.isRebuild
		var errs []error
		if r.job != nil {
			errs = append(errs, r.made.Done(r.job))
		}
		r.made.removeNames()
		for _, f := range r.made.files {
			if isNew(f) {
				errs = append(errs, x.o.Names.closeFile(f))
			} else {
				errs = append(errs, x.remove(f))
			}
		}
		return errors.Join(errs...)
	}
	at := slices.Index(x.files, r.old)
	x.files = slices.Replace(x.files, at, at+1, r.made.files...)
	debt, err := x.debtAfter(j, x.retire(r.old))
	for _, f := range r.made.files {
		f.debt = debt
	}
	return err
}

// removeUnused removes the files that have entries of a former one and are not in use: that file itself, and
// what failed jobs have left.
func (x *Index) removeUnused(former *file) (removed bool, err error) {
	names, err := x.o.FS.List(x.o.Dir)
	for _, name := range names {
		first, last, ok := ParseName(strings.TrimSuffix(name, vfs.TempSuffix))
		name = x.o.Dir + "/" + name
		if ok && first <= former.Entry && last >= former.first && !x.uses(name) {
			err, removed = errors.Join(err, x.o.FS.Remove(name)), true
		}
	}
	return removed, err
}
