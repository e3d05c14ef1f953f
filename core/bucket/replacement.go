package bucket

import (
	"fmt"
	"path"

	"sierradb/internal/base/job"
	"sierradb/internal/base/reserve"
	"sierradb/vfs"
)

// replacement is a copy that takes the place of a segment's file. That needs two jobs, because the replica must not
// wait for a sync, and only the replica may switch files:
//
//	first Run    writes and syncs the copy
//	first End    gives the copy the segment's name, and switches all readers to the copy
//	second Run   syncs the directory, and closes the old file
//	second End   settles the segment's debt: the deletions that its file did not reflect yet
type replacement struct {
	purpose job.Purpose
	fs      vfs.FS
	temp    string   // the name of the copy
	segment *logFile // only for the replica
	file    vfs.File // that the segment had at the beginning
	copy    vfs.File
	reserve *reserve.Reserve
}

func (c *compactor) newReplacement(s *logFile, purpose job.Purpose, suffix string) replacement {
	return replacement{
		purpose: purpose, fs: c.b.fs, temp: s.name() + suffix, segment: s, file: s.file(), reserve: c.reserve,
	}
}

func (r *replacement) create() error {
	file, err := r.fs.Open(r.temp, vfs.Write|vfs.Create)
	if err != nil {
		return err
	}
	r.copy = file
	return file.Truncate(0)
}

// install puts the copy in the segment's place and returns the second job, unless the first has failed. If no copy was
// needed, the name may still lack a sync, because an earlier compaction may have failed after its rename.
func (r *replacement) install(failed error) (*job.Job, error) {
	if failed != nil {
		return nil, failed
	}
	var old vfs.File
	if r.copy != nil {
		if err := r.fs.Rename(r.temp, r.segment.name()); err != nil {
			return nil, err
		}
		old = r.segment.file()
		r.segment.bucket.use(r.segment, r.copy)
	}
	closeOld := func() { closeUnwanted(&old) }
	return &job.Job{Purpose: r.purpose, Abandon: closeOld, Run: func(*job.Pace) error {
		defer closeOld()
		return r.fs.SyncDir(path.Dir(r.temp))
	}}, nil
}

func (r *replacement) abandon() { closeUnwanted(&r.copy) }

// giveUp removes the copy.
func (r *replacement) giveUp() error {
	r.abandon()
	return r.fs.Remove(r.temp)
}

func closeUnwanted(f *vfs.File) {
	if *f != nil {
		_ = (*f).Close() // nobody wants its content any more
		*f = nil
	}
}

// annotate adds to an error, if there is one, what was being done to which file.
func annotate(err error, doing, name string) error {
	if err != nil {
		return fmt.Errorf("%s %s: %w", doing, name, err)
	}
	return nil
}
