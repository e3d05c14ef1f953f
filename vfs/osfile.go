package vfs

import (
	"cmp"
	"errors"
	"io"
	"os"
	"time"
)

// osFile is an open file of the operating system.
type osFile struct {
	f        *os.File
	name     string
	writable bool
	unlock   func() // after TryLock
	view     view
	guess    coldGuess
}

// readCall reads with a system call.
type readCall func(f *os.File, p []byte, off int64) (int, error)

func (f *osFile) ReadAt(p []byte, off int64) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	if f.ReadCached(p, off) {
		return len(p), nil
	}
	return f.readBySystem(p, off)
}

func (f *osFile) readBySystem(p []byte, off int64) (int, error) {
	if f.guess.isUsed.Load() {
		began := time.Now()
		defer func() { f.guess.note(len(p), time.Since(began)) }()
	}
	n, err := f.view.readAt(f.f, p, off, (*os.File).ReadAt)
	if err != nil && err != io.EOF {
		err = fail("read", f.name, err)
	}
	return n, err
}

func (f *osFile) ReadCached(p []byte, off int64) bool { return f.view.copyAt(f.f, p, off) }

func (f *osFile) WriteAt(p []byte, off int64) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	if !f.writable {
		return 0, fail("write", f.name, errReadOnly)
	}
	n, err := f.f.WriteAt(p, off)
	if err != nil {
		err = fail("write", f.name, err)
	}
	return n, err
}

func (f *osFile) Truncate(size int64) error {
	if err := f.view.without(func() error { return f.f.Truncate(size) }); err != nil {
		return fail("truncate", f.name, err)
	}
	return nil
}

// Preallocate uses the system's own call if there is one, and otherwise writes zeros after the
// end of the file.
func (f *osFile) Preallocate(size int64) error {
	if size < 0 {
		return fail("preallocate", f.name, errNegative)
	}
	if !f.writable {
		return fail("preallocate", f.name, errReadOnly)
	}
	old, err := f.Size()
	if err != nil || size == 0 {
		return err
	}
	err = reserve(f.f, size)
	if errors.Is(err, errors.ErrUnsupported) {
		err = writeZeros(f.f, old, size)
	}
	if err == nil {
		return nil
	}
	// Both may have extended the file before the disk was full, but ErrNoSpace promises that
	// the file is as it was.
	if now, sizeErr := f.f.Stat(); sizeErr != nil || now.Size() != old {
		err = errors.Join(err, f.f.Truncate(old))
	}
	return fail("preallocate", f.name, err)
}

// zeroWriteMax is the most bytes that writeZeros writes at once.
const zeroWriteMax = 1 << 20

func writeZeros(f *os.File, from, to int64) error {
	if from >= to {
		return nil
	}
	zeros := make([]byte, min(to-from, zeroWriteMax))
	for from < to {
		n, err := f.WriteAt(zeros[:min(to-from, zeroWriteMax)], from)
		if err != nil {
			return err
		}
		from += int64(n)
	}
	return nil
}

func (f *osFile) Size() (int64, error) {
	st, err := f.f.Stat()
	if err != nil {
		return 0, fail("size", f.name, err)
	}
	return st.Size(), nil
}

func (f *osFile) Sync() error {
	if err := syncData(f.f); err != nil {
		return fail("sync", f.name, err)
	}
	// After the sync: bytes whose file was deleted before it are on no disk that anybody finds.
	if deleted, err := isDeleted(f.f); err != nil || deleted {
		return fail("sync", f.name, cmp.Or(err, errDeleted))
	}
	return nil
}

func (f *osFile) TryLock() (bool, error) {
	switch {
	case f.unlock != nil:
		return true, nil
	case !f.writable:
		return false, fail("lock", f.name, errReadOnly)
	}
	held, unlock, err := lockFile(f.f)
	if err != nil {
		return false, fail("lock", f.name, err)
	}
	if !held {
		f.unlock = unlock
	}
	return !held, nil
}

func (f *osFile) Evict() error {
	if err := f.view.without(func() error { return evict(f.f) }); err != nil {
		return fail("evict", f.name, err)
	}
	return nil
}

func (f *osFile) Close() error {
	if f.unlock != nil {
		f.unlock()
	}
	if err := f.view.without(f.f.Close); err != nil {
		return fail("close", f.name, err)
	}
	return nil
}

func (f *osFile) identity() identity { return identify(f.f) }
