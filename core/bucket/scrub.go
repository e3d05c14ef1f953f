package bucket

import (
	"errors"
	"io"
	"path"

	"sierradb/core/event"
	"sierradb/core/index"
	"sierradb/vfs"
)

// scrub reads what recovery has skipped, to find corruption before somebody needs what stands there.
type scrub struct {
	checks []*index.Check
	log    walk
}

// Scrub returns the work of reading what recovery has skipped, nil if it has read everything. step does a part of it,
// of about n bytes, and returns true once all was read. After an error of corruption it goes on behind that. Any
// goroutine can do it, while the bucket is open.
func (b *Bucket) Scrub() (step func(n int64) (done bool, err error)) {
	if b.scrub == nil {
		return nil
	}
	return b.scrub.step
}

func (b *Bucket) newScrub() *scrub { return &scrub{checks: b.index.Checks(), log: b.walk(b.segs)} }

func (s *scrub) step(n int64) (done bool, err error) {
	if len(s.checks) > 0 { // all lookups need them
		if done, err = s.checks[0].Step(); done || err != nil {
			s.checks = s.checks[1:]
		}
		return false, err
	}
	for n > 0 {
		f, _, err := s.log.next()
		if err == io.EOF {
			return true, nil
		} else if err != nil {
			return false, err
		}
		n -= f.Size
	}
	return false, nil
}

// Distrust marks an index file as corrupt if the error found names one; NextIndexJob then rebuilds the file. Corruption
// of the log changes nothing here: the index knows the numbers and ids of the lost events, so appends can continue.
func (b *Bucket) Distrust(found error) {
	var corruption *event.CorruptionError
	if errors.As(found, &corruption) {
		b.index.Distrust(corruption.File)
	}
}

// SuspectName is the name of an empty file which says that an index file is corrupt, and can't be rebuilt because the
// log is corrupt, too. The next start then reads the whole log, as if there were no index files.
const SuspectName = "suspect"

func (b *Bucket) markSuspect() error {
	err := markSuspect(b.fs, b.dir)
	b.suspected = err == nil
	return err
}

func markSuspect(fs vfs.FS, dir string) error {
	f, err := fs.Open(path.Join(dir, SuspectName), vfs.Write|vfs.Create)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close(), fs.SyncDir(dir))
}
