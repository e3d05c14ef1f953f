package tools

import (
	"errors"
	"fmt"
	"path"
	"strconv"
	"sync/atomic"

	"sierradb/cmd/sierradb/internal/objectstore"
	"sierradb/internal/recovery/archive/archivefs"
	"sierradb/internal/recovery/backup"
	"sierradb/vfs"
)

// What a restore keeps in its target while it reads an archive.

// roomEvery is after how many bytes of the new logs the spools look at the free space.
const roomEvery = 256 << 10

// spools has a spool for each archive that a restore reads.
type spools struct {
	target  vfs.FS
	list    []*objectstore.Spool
	written atomic.Int64 // since they last made room
}

// openSpooled is openArchive with a spool in the target.
func (c *restoreCall) openSpooled(name string, o archivefs.Options) (vfs.FS, error) {
	a, err := c.findArchive(name)
	if err != nil {
		return nil, err
	}
	dir := path.Join(backup.SpoolDir, strconv.Itoa(len(c.spools.list)))
	spool, err := objectstore.NewSpool(a.store, c.spools.target, dir)
	if err != nil {
		return nil, err
	}
	c.spools.list = append(c.spools.list, spool)
	o.Spool = spool
	if c.mode != "" || c.buckets > 0 {
		o.Spool = &rereadSpool{Spool: spool, call: c}
	}
	if err := a.open(o); err != nil {
		return nil, err
	}
	return a.FS, nil
}

// A rereadSpool is that of a restore which reads the archive several times. It warns when the disk has no more room.
type rereadSpool struct {
	*objectstore.Spool
	call      *restoreCall
	hasWarned bool
}

func (s *rereadSpool) Get(name string) ([]byte, error) {
	if !s.hasWarned && s.Overflowed() {
		s.hasWarned = true
		s.call.warnf("the disk has no room for a copy of the archive, so the rest is downloaded several times: " +
			"a larger disk makes this restore faster")
	}
	return s.Spool.Get(name)
}

// yield lets the new logs, which have grown by some bytes, take the space of the spools.
func (s *spools) yield(bytes int64) {
	written := s.written.Add(bytes)
	if written < roomEvery {
		return
	}
	s.written.Store(0)
	for _, spool := range s.list {
		spool.MakeRoom()
	}
}

func (s *spools) stop() {
	for _, spool := range s.list {
		spool.Stop()
	}
}

// resumably calls restore, and decides what a failure leaves. The work stays if the object store has failed. It also
// stays if an earlier run has begun it, so that a wrong key or flag does not cost that run's downloads.
func (c *restoreCall) resumably(target vfs.FS, to string, restore func() error) error {
	resumes := backup.IsUnfinished(target)
	if err := backup.CheckEmpty(target); err != nil && !resumes { // another restore has ended just before the lock
		return storeError(to, err)
	}
	c.spools.target = target
	err := restore()
	c.spools.stop()
	if err == nil || !backup.IsUnfinished(target) {
		return err
	}
	if _, isOfStore := errors.AsType[archivefs.StoreError](err); isOfStore || resumes {
		return fmt.Errorf("%w\n%s keeps the events that were downloaded: run the restore again to resume, or delete the "+
			"directory", err, to)
	}
	if removeErr := backup.Discard(target); removeErr != nil {
		return fmt.Errorf("%w; delete %s, which has failed, too: %v", err, to, removeErr)
	}
	return err
}
