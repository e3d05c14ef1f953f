package vfs

import (
	"cmp"
	"errors"
	"io"
	"time"
)

// The scrub and verify must read the disk, and not the page cache, to find corruption. That includes the segment that
// is being written, which is the only one of a small store. But a direct read can make the writes to its file wait
// until the disk has answered. Three measures limit that delay (rule S32):
//
//   - A check reads such a file with [ReadUnlocked], with which some file systems let the writes go on.
//   - A check pauses between its reads of such a file, which helps whichever locks the kernel takes: see [PauseAfter].
//     The rebuild of an index file can't pause, because requests wait for it, so it reads the last segment from the
//     cache.
//   - A change of the file's size always waits for a direct read. So once the size has changed, a check reads the rest
//     of the file from the cache. A segment that grows is soon full, and the next round of the scrub reads it from the
//     disk.
//
// A check could instead read only while its bucket is idle. But that would still delay the next append, and would never
// check a small store with steady appends.
//
// Where writes do wait, an append that arrives during a read waits until that read ends. The tools pause only after
// slow reads, so on a healthy disk most appends may wait for one quick read, and on a slow disk a tool takes ten times
// as long for the files that are being written. The tools read directly even if no server runs, which gives them no
// read-ahead for cached pages. To find out whether a server runs, they would have to try the store's lock, which could
// keep a server from starting. Without io_submit, or before Linux 6.1, the checks evict the files instead, and some
// appends wait.

// ReadDirect is [File.ReadAt] from the disk, past the page cache, which keeps all its pages. It sees all earlier
// writes, except those that a failed sync has lost. It returns [errors.ErrUnsupported] unless the system promises that,
// also for a read of no bytes. Each write to the file waits until the read has ended.
func ReadDirect(f File, p []byte, off int64) (int, error) {
	if d, ok := f.(interface {
		ReadDirect([]byte, int64) (int, error)
	}); ok {
		return d.ReadDirect(p, off)
	}
	return 0, errors.ErrUnsupported
}

// ReadUnlocked is [ReadDirect] for a file that is being written. [File.Preallocate] and [File.Truncate] wait for it,
// and on some systems each write does, so the caller has to pause between its reads: see [PauseAfter].
func ReadUnlocked(f File, p []byte, off int64) (int, error) {
	if d, ok := f.(interface {
		ReadUnlocked([]byte, int64) (int, error)
	}); ok {
		return d.ReadUnlocked(p, off)
	}
	return 0, errors.ErrUnsupported
}

// PauseAfter returns for how many nanoseconds a check pauses after direct reads of a file that is being written, which
// took so many. Its writer then waits at most a tenth of the time, whichever locks the system takes. A check that was
// suspended goes on after a minute.
func PauseAfter[T ~int64](took T) T { return min(9*took, T(time.Minute)) }

// A DiskReader reads one file from the disk, for a check of what is stored there. It uses [ReadDirect], so that the
// readers of that file keep their cached pages. From the first failure on, it reads through the cache, after an
// eviction. The zero value is ready.
type DiskReader struct {
	// IsWritten says that the file is being written. It is then read with [ReadUnlocked], and from the cache once its size
	// has changed, so that no further change has to wait.
	IsWritten bool

	size       int64 // at the first read, if IsWritten
	hasEvicted bool
}

// ReadAt reads as [File.ReadAt] does.
func (d *DiskReader) ReadAt(f File, p []byte, off int64) (int, error) {
	if !d.hasEvicted {
		if n, err := d.readPastCache(f, p, off); err == nil || err == io.EOF {
			return n, err
		}
		if err := d.Evict(f); err != nil {
			return 0, err
		}
	}
	return f.ReadAt(p, off)
}

func (d *DiskReader) readPastCache(f File, p []byte, off int64) (int, error) {
	if !d.IsWritten {
		return ReadDirect(f, p, off)
	}
	size, err := f.Size()
	d.size = cmp.Or(d.size, size)
	if err == nil && size != d.size {
		return f.ReadAt(p, off)
	}
	return ReadUnlocked(f, p, off)
}

// Evict evicts the file, and lets all later reads go through the cache.
func (d *DiskReader) Evict(f File) error {
	err := f.Evict()
	d.hasEvicted = err == nil
	return err
}

// fileRead is [ReadDirect] or [ReadUnlocked].
type fileRead func(f File, p []byte, off int64) (int, error)

// ReadDirect is for [ReadDirect].
func (f *poolFile) ReadDirect(p []byte, off int64) (int, error) { return f.readBy(ReadDirect, p, off) }

// ReadUnlocked is for [ReadUnlocked].
func (f *poolFile) ReadUnlocked(p []byte, off int64) (int, error) {
	return f.readBy(ReadUnlocked, p, off)
}

func (f *poolFile) readBy(read fileRead, p []byte, off int64) (int, error) {
	file, err := f.use("read")
	if err != nil {
		return 0, err
	}
	defer f.release()
	return read(file, p, off)
}

// ReadDirect is for [ReadDirect], if the disk has [MemOptions.Shortcuts].
func (f *memFile) ReadDirect(p []byte, off int64) (int, error) {
	if !f.m.opts.Shortcuts {
		return 0, errors.ErrUnsupported
	}
	n, err := f.ReadAt(p, off)
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	for _, dropped := range f.ino.dropped {
		if hit := dropped.intersect(span{off, off + int64(n)}); !hit.empty() {
			f.ino.readUncached(p[hit.from-off:hit.to-off], hit.from)
		}
	}
	return n, err
}

// ReadUnlocked is for [ReadUnlocked]. A read in memory takes no time, so only an [Injector] knows of the lock.
func (f *memFile) ReadUnlocked(p []byte, off int64) (int, error) { return f.ReadDirect(p, off) }

// ReadDirect is for [ReadDirect].
func (f *faultFile) ReadDirect(p []byte, off int64) (int, error) {
	return f.readBy(ReadDirect, true, p, off)
}

// ReadUnlocked is for [ReadUnlocked].
func (f *faultFile) ReadUnlocked(p []byte, off int64) (int, error) {
	return f.readBy(ReadUnlocked, false, p, off)
}

// readBy is a read for the injector, and no operation if the file does not support it.
func (f *faultFile) readBy(read fileRead, locks bool, p []byte, off int64) (int, error) {
	if _, err := read(f.file, nil, 0); err != nil || len(p) == 0 {
		return 0, err
	}
	op := Op{Kind: OpRead, Name: f.name, Offset: off, Size: len(p), Locks: locks}
	return f.transfer(op, p, func(p []byte, off int64) (int, error) { return read(f.file, p, off) })
}
