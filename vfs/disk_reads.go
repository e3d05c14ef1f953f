package vfs

import (
	"errors"
	"io"
)

// ReadDirect is [File.ReadAt] from the disk, past the page cache, which keeps all its pages. It sees all earlier
// writes, except those that a failed sync has lost. It returns [errors.ErrUnsupported] unless the system promises that,
// also for a read of no bytes.
func ReadDirect(f File, p []byte, off int64) (int, error) {
	if d, ok := f.(interface {
		ReadDirect([]byte, int64) (int, error)
	}); ok {
		return d.ReadDirect(p, off)
	}
	return 0, errors.ErrUnsupported
}

// A DiskReader reads one file from the disk, for a check of what is stored there. It uses [ReadDirect], so that the
// readers of that file keep their cached pages. From the first failure on, it reads through the cache, after an
// eviction. The zero value is ready.
type DiskReader struct{ hasEvicted bool }

// ReadAt reads as [File.ReadAt] does.
func (d *DiskReader) ReadAt(f File, p []byte, off int64) (int, error) {
	if !d.hasEvicted {
		if n, err := ReadDirect(f, p, off); err == nil || err == io.EOF {
			return n, err
		}
		if err := d.Evict(f); err != nil {
			return 0, err
		}
	}
	return f.ReadAt(p, off)
}

// Evict evicts the file, and lets all later reads go through the cache.
func (d *DiskReader) Evict(f File) error {
	err := f.Evict()
	d.hasEvicted = err == nil
	return err
}

// ReadDirect is for [ReadDirect].
func (f *poolFile) ReadDirect(p []byte, off int64) (int, error) {
	file, err := f.use("read")
	if err != nil {
		return 0, err
	}
	defer f.release()
	return ReadDirect(file, p, off)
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

// ReadDirect is an ordinary read for the injector, and no operation if the file does not support it.
func (f *faultFile) ReadDirect(p []byte, off int64) (int, error) {
	if _, err := ReadDirect(f.file, nil, 0); err != nil || len(p) == 0 {
		return 0, err
	}
	read := func(p []byte, off int64) (int, error) { return ReadDirect(f.file, p, off) }
	return f.transfer(Op{Kind: OpRead, Name: f.name, Offset: off, Size: len(p)}, p, read)
}
