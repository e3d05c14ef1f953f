package vfs

import (
	"fmt"
	"io"
	"sync"
)

// OpKind is the kind of a file operation.
type OpKind uint8

// The operations, named after the methods of FS and File.
const (
	OpOpen OpKind = iota
	OpRename
	OpRemove
	OpMkdir
	OpList
	OpSyncDir
	OpLock
	OpUnlock
	OpFree
	OpRead
	OpWrite
	OpTruncate
	OpPreallocate
	OpSize
	OpSync
	OpEvict
	OpClose
	OpPrefetch
)

var opKinds = [...]string{
	"open", "rename", "remove", "mkdir", "list", "syncdir", "lock", "unlock", "free",
	"read", "write", "truncate", "preallocate", "size", "sync", "evict", "close", "prefetch",
}

func (k OpKind) String() string {
	if int(k) < len(opKinds) {
		return opKinds[k]
	}
	return fmt.Sprintf("opkind(%d)", uint8(k))
}

// Op describes an operation to an [Injector].
type Op struct {
	Kind   OpKind
	Name   string // of the file or directory; for a rename the old name
	To     string // for a rename the new name
	Offset int64  // of a read or write; the size of a truncate or preallocate
	Size   int    // of a read or write, in bytes
	Flag   Flag   // of an open
	NoWait bool   // of a read: it is a [ReadNow], which a verdict may fail with ErrCold
	Locks  bool   // of a read: it is a [ReadDirect], for which the writes to its file would wait
}

func (o Op) String() string {
	switch o.Kind {
	case OpRename:
		return fmt.Sprintf("rename %s to %s", o.Name, o.To)
	case OpRead, OpWrite, OpPrefetch:
		return fmt.Sprintf("%v %s [%d,+%d)", o.Kind, o.Name, o.Offset, o.Size)
	case OpTruncate, OpPreallocate:
		return fmt.Sprintf("%v %s to %d", o.Kind, o.Name, o.Offset)
	}
	return fmt.Sprintf("%v %s", o.Kind, o.Name)
}

// Injector decides which operations go wrong, and how. The file system that [Inject] returns
// calls Before and After around each operation, whatever its outcome. The calls themselves are
// never concurrent, but the operations of several goroutines may overlap. Both methods may
// panic, which lets a simulator crash a node just before or after an operation.
type Injector interface {
	Before(op Op) Verdict
	After(op Op)
}

// Verdict says how an operation goes. The zero Verdict lets it pass. It has no delay: the only
// operation that takes simulated time is a sync, and whoever calls [Mem.BeginSync] decides
// when it ends.
type Verdict struct {
	// Err makes the operation fail with this error, wrapped with operation and name. Nothing
	// is done except what Short says; only a Close or unlock still releases its handle.
	Err error
	// Short is the number of bytes that a read or write transfers before Err or Crash takes
	// effect.
	Short int
	// Drop makes a failed Sync of a file of [Mem] mark the pages as clean, as in
	// [PendingSync.Fail]. It has no effect on other files.
	Drop bool
	// Flip inverts bits: in the bytes that a read returns, or in those that a write passes to
	// the disk.
	Flip []Bit
	// Shift makes a read return the bytes that are this far after the requested offset, as if
	// the device had returned another sector. Bytes outside the file read as zeros.
	Shift int64
	// Crash panics with the value Panic in the middle of the operation: a read or write has
	// transferred Short bytes by then, any other operation has done nothing. After is called
	// first.
	Crash bool
	Panic any
}

// Bit names a bit in the bytes of a read or write.
type Bit struct {
	Byte int   // counted from the first byte of the operation; ignored outside of it
	Bit  uint8 // 0 to 7
}

func flip(p []byte, bits []Bit) {
	for _, b := range bits {
		if b.Byte >= 0 && b.Byte < len(p) {
			p[b.Byte] ^= 1 << (b.Bit & 7)
		}
	}
}

// Inject returns fs with the faults that in decides on. Its files have a method Unwrap() File,
// with which [Mem.BeginSync] finds the original.
func Inject(fs FS, in Injector) FS { return &faultFS{fs: fs, in: in} }

type faultFS struct {
	fs FS
	mu sync.Mutex // around the calls of in
	in Injector
}

func (f *faultFS) before(op Op) Verdict {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.in.Before(op)
}

func (f *faultFS) after(op Op) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.in.After(op)
}

// do runs an operation that has no partial result.
func (f *faultFS) do(op Op, run func() error) error {
	v := f.before(op)
	var err error
	switch {
	case v.Crash:
		f.after(op)
		panic(v.Panic)
	case v.Err != nil:
		err = fail(op.Kind.String(), op.Name, v.Err)
	default:
		err = run()
	}
	f.after(op)
	return err
}

func (f *faultFS) Open(name string, flag Flag) (file File, err error) {
	err = f.do(Op{Kind: OpOpen, Name: name, Flag: flag}, func() error {
		file, err = f.fs.Open(name, flag)
		return err
	})
	if err != nil {
		return nil, err
	}
	return &faultFile{fs: f, file: file, name: name}, nil
}

func (f *faultFS) Rename(from, to string) error {
	return f.do(Op{Kind: OpRename, Name: from, To: to}, func() error { return f.fs.Rename(from, to) })
}

func (f *faultFS) Remove(name string) error {
	return f.do(Op{Kind: OpRemove, Name: name}, func() error { return f.fs.Remove(name) })
}

func (f *faultFS) MkdirAll(dir string) error {
	return f.do(Op{Kind: OpMkdir, Name: dir}, func() error { return f.fs.MkdirAll(dir) })
}

func (f *faultFS) List(dir string) (names []string, err error) {
	err = f.do(Op{Kind: OpList, Name: dir}, func() error {
		names, err = f.fs.List(dir)
		return err
	})
	return names, err
}

func (f *faultFS) SyncDir(dir string) error {
	return f.do(Op{Kind: OpSyncDir, Name: dir}, func() error { return f.fs.SyncDir(dir) })
}

func (f *faultFS) Lock(name, owner string) (lock io.Closer, err error) {
	err = f.do(Op{Kind: OpLock, Name: name}, func() error {
		lock, err = f.fs.Lock(name, owner)
		return err
	})
	if err != nil {
		return nil, err
	}
	return &faultLock{fs: f, lock: lock, name: name}, nil
}

func (f *faultFS) Free(dir string) (n uint64, err error) {
	err = f.do(Op{Kind: OpFree, Name: dir}, func() error {
		n, err = f.fs.Free(dir)
		return err
	})
	return n, err
}

type faultLock struct {
	fs   *faultFS
	lock io.Closer
	name string
}

func (l *faultLock) Close() error {
	return l.fs.closeHandle(Op{Kind: OpUnlock, Name: l.name}, l.lock)
}

// closeHandle closes c even if the operation is to fail: a handle never survives Close.
func (f *faultFS) closeHandle(op Op, c io.Closer) error {
	closed := false
	err := f.do(op, func() error {
		closed = true
		return c.Close()
	})
	if !closed {
		c.Close() // its error is replaced by the injected one
	}
	return err
}
