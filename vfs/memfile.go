package vfs

import (
	"fmt"
	"io"
	"slices"
)

// memFile is an open file of Mem. It belongs to the process that opened it. Using it after
// [Mem.Kill] is a bug of whoever runs the processes, and panics.
type memFile struct {
	m        *Mem
	ino      *inode
	name     string
	writable bool
	closed   bool
	locked   bool // by TryLock
	process  uint64
}

// check returns an error if the file is closed. Every operation calls it, with the disk's
// mutex held.
func (f *memFile) check(op string) error {
	if f.process != f.m.process {
		panic(fmt.Sprintf("vfs: %s of %s by a process that was killed", op, f.name))
	}
	if f.closed {
		return fail(op, f.name, ErrClosed)
	}
	return nil
}

// checkChange is check for operations that change the file up to offset end.
func (f *memFile) checkChange(op string, end int64) error {
	if err := f.check(op); err != nil {
		return err
	}
	switch {
	case end < 0:
		return fail(op, f.name, errNegative)
	case !f.writable:
		return fail(op, f.name, errReadOnly)
	case end > fileMax:
		return fail(op, f.name, errTooLarge)
	}
	return nil
}

func (f *memFile) ReadAt(p []byte, off int64) (int, error) {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	if len(p) == 0 {
		return 0, nil
	}
	if err := f.check("read"); err != nil {
		return 0, err
	}
	if off < 0 {
		return 0, fail("read", f.name, errNegative)
	}
	n := max(0, min(int64(len(p)), f.ino.cache.size-off))
	f.ino.cache.read(p[:n], off)
	if n < int64(len(p)) {
		return int(n), io.EOF
	}
	return int(n), nil
}

func (f *memFile) WriteAt(p []byte, off int64) (int, error) {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	if len(p) == 0 {
		return 0, nil
	}
	end := off
	if off >= 0 && off <= fileMax {
		end += int64(len(p))
	}
	if err := f.checkChange("write", end); err != nil {
		return 0, err
	}
	n := f.ino.cache.bytesThatFit(off, int64(len(p)), f.m.freePages())
	if n > 0 {
		before := f.ino.cache.blocks
		f.ino.write(p[:n], off, f.m.nextSeq)
		f.m.accountSpace(f.ino, before)
	}
	if n < int64(len(p)) {
		return int(n), fail("write", f.name, ErrNoSpace)
	}
	return int(n), nil
}

func (f *memFile) Truncate(size int64) error {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	if err := f.checkChange("truncate", size); err != nil {
		return err
	}
	before := f.ino.cache.blocks
	f.ino.truncate(size, f.m.nextSeq())
	f.m.accountSpace(f.ino, before)
	return nil
}

func (f *memFile) Preallocate(size int64) error {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	if err := f.checkChange("preallocate", size); err != nil {
		return err
	}
	free := f.m.freePages()
	need := f.ino.cache.holes(0, size, free)
	if need > free {
		return fail("preallocate", f.name, ErrNoSpace)
	}
	if need == 0 && size <= f.ino.cache.size {
		return nil // nothing changes, so there is nothing to sync
	}
	before := f.ino.cache.blocks
	f.ino.add(fileOp{seq: f.m.nextSeq(), kind: opReserve, size: size})
	f.m.accountSpace(f.ino, before)
	return nil
}

func (f *memFile) Size() (int64, error) {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	if err := f.check("size"); err != nil {
		return 0, err
	}
	return f.ino.cache.size, nil
}

func (f *memFile) Sync() error { return f.m.BeginSync([]File{f}, nil).Complete() }

// failSync makes a sync of this file fail, like [PendingSync.Fail].
func (f *memFile) failSync(drop bool) error { return f.m.BeginSync([]File{f}, nil).Fail(drop) }

func (f *memFile) TryLock() (bool, error) {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	if err := f.check("lock"); err != nil {
		return false, err
	}
	if !f.writable {
		return false, fail("lock", f.name, errReadOnly)
	}
	if _, held := f.m.locks[f.ino]; held {
		return f.locked, nil
	}
	f.m.locks[f.ino] = ""
	f.locked = true
	return true, nil
}

func (f *memFile) Evict() error {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	if err := f.check("evict"); err != nil {
		return err
	}
	before := f.ino.cache.blocks
	f.ino.evict()
	f.m.accountSpace(f.ino, before)
	return nil
}

func (f *memFile) identity() identity { return identity{number: f.ino.id} }

// Close closes the file. After [Mem.Kill] it does nothing, since the file was closed with the
// process.
func (f *memFile) Close() error {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	return f.close("close")
}

func (f *memFile) close(op string) error {
	if f.closed {
		return fail(op, f.name, ErrClosed)
	}
	f.closed = true
	if f.process == f.m.process {
		if f.locked {
			delete(f.m.locks, f.ino)
		}
		f.ino.open--
		f.m.release(f.ino)
	}
	return nil
}

// release frees the space of a file that has neither a name nor an open handle.
func (m *Mem) release(ino *inode) {
	if ino.linked {
		return
	}
	m.unnamed = slices.DeleteFunc(m.unnamed, func(o *inode) bool { return o == ino })
	if ino.open > 0 {
		m.unnamed = append(m.unnamed, ino)
		return
	}
	m.used -= ino.cache.blocks
}
