package journal

import (
	"bytes"
	"cmp"
	"math"
	"strings"

	"sierradb/vfs"
)

// What the journal sees of the buckets' files.

// Open implements [vfs.FS].
func (j *Journal) Open(name string, flag vfs.Flag) (vfs.File, error) {
	f, err := j.FS.Open(name, flag)
	if err != nil || flag&vfs.Write == 0 || !strings.HasSuffix(name, ".seg") || len(name) > math.MaxUint8 {
		return f, err
	}
	var length int64
	if flag&vfs.Excl == 0 { // a new file is empty, and an error would leave it in the way of the next try
		if length, err = f.Size(); err != nil {
			f.Close()
			return nil, err
		}
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	return &segmentFile{File: f, j: j, name: name, length: length, ownSync: true, told: j.failedSyncs[name]}, nil
}

// Rename implements [vfs.FS].
func (j *Journal) Rename(from, to string) error {
	if err := j.release(from, to); err != nil {
		return err
	}
	return j.FS.Rename(from, to)
}

// Remove implements [vfs.FS].
func (j *Journal) Remove(name string) error {
	if err := j.release(name); err != nil {
		return err
	}
	return j.FS.Remove(name)
}

// release drains the journal if it has any bytes of these files, even void ones: they may be of erased events.
func (j *Journal) release(names ...string) error {
	j.mu.Lock()
	has := false
	for _, name := range names {
		_, known := j.ends[name]
		has = has || known
	}
	j.mu.Unlock()
	if !has {
		return nil
	}
	j.hooks.Sometimes("journal: a file of it is replaced or removed")
	return j.Drain()
}

// segmentFile is a segment that is open for writing. One goroutine at a time changes it.
type segmentFile struct {
	vfs.File
	j      *Journal
	name   string
	length int64

	// What has happened since its last barrier.
	writes  []byte // encoded
	end     int64  // of the furthest of them
	ownSync bool   // something that the journal can't stand in for, such as a new length

	// Journal.mu guards these.
	open bool        // a barrier waits for it
	told *failedSync // the last one of a drain that its owner knows of, or that came before it was opened
}

// Unwrap returns the file below, for a simulated disk that syncs it.
func (f *segmentFile) Unwrap() vfs.File { return f.File }

// Name returns the file's name.
func (f *segmentFile) Name() string { return f.name }

// ReadCached is for [vfs.ReadCached].
func (f *segmentFile) ReadCached(p []byte, off int64) bool { return vfs.ReadCached(f.File, p, off) }

// setOpen counts the file among those that a barrier waits for, or not. The caller holds Journal.mu.
func (f *segmentFile) setOpen(open bool) {
	switch {
	case open && !f.open:
		f.j.open++
	case !open && f.open:
		f.j.open--
	}
	f.open = open
}

// noteSync notes how a sync of the file has ended. It returns that error, or that of a drain's sync since the last
// one. The caller holds Journal.mu.
func (f *segmentFile) noteSync(err error) error {
	if failed := f.j.failedSyncs[f.name]; failed != f.told {
		f.told, err = failed, cmp.Or(err, failed.error)
	}
	if err != nil && f.j.ends[f.name] > 0 {
		f.j.dropped, f.j.redoDue = true, true
	}
	return err
}

// reset begins the time after a barrier.
func (f *segmentFile) reset() { f.writes, f.end, f.ownSync = f.writes[:0], 0, false }

// willChange drains the journal if it has bytes of the file from an offset on.
func (f *segmentFile) willChange(from int64) error {
	f.j.mu.Lock()
	has := from < f.j.ends[f.name]
	f.j.mu.Unlock()
	if !has {
		return nil
	}
	f.j.hooks.Sometimes("journal: bytes of it are replaced")
	return f.j.drain(false)
}

// WriteAt implements [vfs.File]. Nothing but zeros is written only ahead of a log, where there are zeros already: that
// need not be durable.
func (f *segmentFile) WriteAt(p []byte, off int64) (int, error) {
	if err := f.willChange(off); err != nil {
		return 0, err
	}
	w := write{f.name, off, p}
	n, err := f.File.WriteAt(p, off)
	switch {
	case err != nil || w.end() > f.length:
		f.ownSync, f.length = true, max(f.length, off+int64(n))
	case f.ownSync || isZero(p):
	case len(f.writes)+writeHead+len(w.name)+len(p) > f.j.shareMax():
		f.ownSync = true
	default:
		f.writes, f.end = appendWrite(f.writes, w), max(f.end, w.end())
	}
	return n, err
}

// isZero compares each byte with the next, which is done many at a time.
func isZero(p []byte) bool { return len(p) == 0 || p[0] == 0 && bytes.Equal(p[1:], p[:len(p)-1]) }

// Truncate implements [vfs.File].
func (f *segmentFile) Truncate(size int64) error {
	if err := f.willChange(size); err != nil {
		return err
	}
	err := f.File.Truncate(size)
	f.ownSync, f.length = true, min(f.length, size)
	if err == nil {
		f.length = size
	}
	return err
}

// Preallocate implements [vfs.File].
func (f *segmentFile) Preallocate(size int64) error {
	err := f.File.Preallocate(size)
	f.ownSync = true
	if err == nil {
		f.length = max(f.length, size)
	}
	return err
}

// Sync implements [vfs.File]. It never overlaps the drain of the same file: a sync that fails may drop what the other
// one is to write, and not every system reports that to both handles.
func (f *segmentFile) Sync() (err error) {
	j := f.j
	j.mu.Lock()
	for j.redoing == f.name {
		j.synced.Wait()
	}
	j.syncing[f.name]++
	j.mu.Unlock()
	defer func() {
		j.mu.Lock()
		defer j.mu.Unlock()
		j.syncing[f.name]--
		if j.syncing[f.name] == 0 {
			delete(j.syncing, f.name)
			j.synced.Broadcast()
		}
		err = f.noteSync(err)
	}()
	return f.File.Sync()
}

// Evict implements [vfs.File]. It leaves the page cache alone while that may have the only copy of a write, apart from
// the journal's.
func (f *segmentFile) Evict() error {
	f.j.mu.Lock()
	keep := f.j.dropped && f.j.ends[f.name] > 0
	f.j.mu.Unlock()
	if keep {
		return nil
	}
	return f.File.Evict()
}

// Close implements [vfs.File].
func (f *segmentFile) Close() error {
	f.j.mu.Lock()
	f.setOpen(false)
	f.j.mu.Unlock()
	return f.File.Close()
}
