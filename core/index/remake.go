package index

import (
	"errors"
	"fmt"
	"slices"
	"sort"

	"sierradb/core/event"
	"sierradb/vfs"
)

// Reread adds the next entry of the log to an index, with Note and Add, and returns where it is: Entry, Offset and CRC
// are set.
type Reread func(*Index) (Checkpoint, error)

// remake reads a part of the log again, to make files that take the place of a damaged one. There may be several of
// them.
type remake struct {
	old  *file
	read Reread
	made *Index     // of what was read so far
	left Checkpoint // what old says of the log that made does not have yet
	job  *Job       // writes or merges files of made

	done      bool
	hopeless  bool
	scattered bool // the disk has no room to merge the new files
}

// Hopeless says whether the job was to make a damaged file anew, but the log is damaged, too.
func (j *Job) Hopeless() bool { return j.remake != nil && j.remake.hopeless }

// Distrust notes that a file is damaged, if it is in use.
func (x *Index) Distrust(name string) {
	for _, f := range x.files {
		f.damaged = f.damaged || f.name == name
	}
}

// Remakes says whether a damaged file is being made anew.
func (x *Index) Remakes() bool { return x.merge != nil && x.merge.remake != nil }

// IsDamaged says whether some file can't be used, so that events are not found.
func (x *Index) IsDamaged() bool {
	return slices.ContainsFunc(x.files, func(f *file) bool { return f.damaged })
}

// Damaged returns what comes before the oldest damaged file, or false if there is none, or another job has to end
// first.
func (x *Index) Damaged() (before Checkpoint, found bool) {
	for i, f := range x.files {
		if f.damaged = f.damaged || f.namesDamaged.Load(); f.damaged && x.merge == nil {
			if i > 0 {
				before = x.files[i-1].Checkpoint
			}
			return before, true
		}
	}
	return before, false
}

// Remake returns the work of making that file anew. read begins with the entry behind what Damaged returned.
func (x *Index) Remake(read Reread) *Job {
	i := slices.IndexFunc(x.files, func(f *file) bool { return f.damaged })
	f := x.files[i]
	made := New(x.o)
	made.active.first, made.later = f.first, f.first > 1
	if i > 0 {
		for p, next := range x.files[i-1].next {
			made.active.byPartition[p].start = next
		}
	}
	x.merge = &Job{
		o: x.o, name: f.name, files: []*file{f}, remake: &remake{old: f, read: read, made: made, left: f.Checkpoint},
	}
	return x.merge
}

// step does a part of the work, as [Job.Step] does.
func (r *remake) step(n int) (done bool, err error) {
	if r.done, err = r.advance(n); err != nil {
		r.hopeless = errors.Is(err, event.ErrDamaged)
		err = fmt.Errorf("make %s anew: %w", r.old.name, err)
	}
	return r.done, err
}

// advance reads up to n entries, or takes up to n records to a file.
func (r *remake) advance(n int) (done bool, err error) {
	if r.job != nil {
		done, err := r.job.Step(n)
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
	for range n {
		at, err := r.read(r.made)
		if err != nil {
			return false, err
		}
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

// next takes up the next job. It returns true if nothing is left to do.
func (r *remake) next() (done bool) {
	if r.job = r.made.nextJob(); r.job != nil && r.job.IsMerge() && r.scattered {
		r.made.merge, r.job = nil, nil
	}
	return r.job == nil && r.made.Written() == r.old.Entry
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

// remade puts the new files in the place of the old one. If they are not whole, it removes them.
func (x *Index) remade(r *remake) error {
	isNew := func(f *file) bool { return f.name == r.old.name } // a single new file has the name of the old one
	if !r.done {
		var errs []error
		if r.job != nil {
			errs = append(errs, r.made.Done(r.job))
		}
		r.made.removeNames()
		for _, f := range r.made.files {
			if errs = append(errs, x.o.Names.closeFile(f)); !isNew(f) {
				errs = append(errs, x.o.FS.Remove(f.name))
			}
		}
		return errors.Join(errs...)
	}
	at := slices.Index(x.files, r.old)
	x.files = slices.Replace(x.files, at, at+1, r.made.files...)
	err := x.o.Names.closeFile(r.old)
	if !slices.ContainsFunc(r.made.files, isNew) {
		err = errors.Join(err, x.o.FS.Remove(r.old.name))
	}
	return err
}
