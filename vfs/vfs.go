// Package vfs is the file system as the database sees it, and every way in which it can fail.
//
// All access to disks goes through [FS] and [File]. OpenOS returns real files. NewMem returns
// files in memory that know which bytes would survive a power cut. Inject adds errors, short
// writes, flipped bits and crashes to either, and NewPool makes either need few descriptors. Calls
// take no simulated time: the only operation that can take long in the simulator is a sync, and
// [Mem.BeginSync] lets the scheduler decide when it ends.
//
// Every implementation promises: bytes written to a file are on the medium once [File.Sync]
// has returned nil, and a created, renamed or removed name is on the medium once [FS.SyncDir]
// of its directory has returned nil. Until then a power cut may keep any part of it. Killing a
// process loses nothing that it wrote, but what was not synced stays unsynced.
package vfs

import (
	"errors"
	"io"
)

// Flag says how [FS.Open] opens a file.
type Flag uint8

const (
	// Read opens for reading.
	Read Flag = 1 << iota
	// Write opens for writing (and reading).
	Write
	// Create makes the file when it is missing; with Write only.
	Create
	// Excl makes Create fail with ErrExist when the file is there.
	Excl
)

// FS is a tree of files below one root. Names are relative and use slashes, without ".", ".."
// or empty parts; where a directory is expected, "." is the root. Methods are safe for
// concurrent use.
type FS interface {
	// Open opens a file. A missing file gives ErrNotExist unless Create is set, a missing
	// directory always. A directory can't be opened.
	Open(name string, flag Flag) (File, error)
	// Rename gives the file from the name to, and replaces a file of that name. It is atomic,
	// and durable after SyncDir (of both directories, if they differ). A directory is never
	// replaced: ErrExist.
	Rename(from, to string) error
	// Remove deletes a file or an empty directory; durable after SyncDir. If the file is open
	// it can still be read and written until it is closed.
	Remove(name string) error
	// MkdirAll creates a directory and its parents; durable after SyncDir of each parent.
	MkdirAll(dir string) error
	// List returns the names in a directory in ascending order, those of directories with a
	// trailing slash. A missing directory gives ErrNotExist.
	List(dir string) ([]string, error)
	// SyncDir makes the names in dir durable.
	SyncDir(dir string) error
	// Lock takes an exclusive lock on a file, which it creates if needed, and writes owner
	// into it. If another process or handle holds the lock, it returns a *LockedError with
	// that holder's owner text. The lock ends with Close or with the process; the file stays.
	Lock(name, owner string) (io.Closer, error)
	// Free returns the number of bytes that can still be written below dir.
	Free(dir string) (uint64, error)
}

// File is an open file without a position: every call names its offset. Reads may run
// concurrently with each other and with writes to other bytes. Reading or writing zero bytes
// does nothing and can't fail.
type File interface {
	// ReadAt fills p from offset off. At the end of the file it returns the bytes that exist
	// and io.EOF.
	ReadAt(p []byte, off int64) (int, error)
	// WriteAt writes p at offset off and extends the file if needed. After ErrOpenFiles nothing was written, after
	// another error any prefix of p may have been.
	WriteAt(p []byte, off int64) (int, error)
	// Truncate cuts or extends (with zeros) the file to size bytes.
	Truncate(size int64) error
	// Preallocate reserves disk space for the first size bytes of the file. The file grows
	// with zeros and never shrinks. After ErrNoSpace it is as it was.
	Preallocate(size int64) error
	// Size returns the length of the file in bytes.
	Size() (int64, error)
	// Sync makes all bytes written before the call durable, and the length of the file as far
	// as it is needed to read them. After an error any of them may be lost, and a second Sync
	// proves nothing (rule D9). It fails if the file was deleted: nobody will find its bytes.
	Sync() error
	// TryLock takes an exclusive lock on the open file itself, whatever its name is by now. It
	// returns false if another handle holds the lock. Close releases it, and so does the end
	// of the process. The file must be open for writing: NFS locks no other.
	TryLock() (bool, error)
	// Evict drops the file's clean pages from the page cache, so that the next read comes from
	// the medium. Recovery calls it before it trusts what it reads. Pages that another process
	// has mapped stay: see [Direct].
	Evict() error
	// Close closes the file. It does not sync.
	Close() error
}

// CachedMax is the most bytes that [ReadCached] reads. For more, the system call costs little beside the copy.
const CachedMax = 16 << 10

// ReadCached fills p from offset off if that takes no system call, and reports whether it has. So a reader of scattered
// bytes finds out that it need not fetch what lies between them. Only files of Linux can do it, with pages that
// [File.ReadAt] has read before.
func ReadCached(f File, p []byte, off int64) bool {
	c, ok := f.(interface{ ReadCached([]byte, int64) bool })
	return ok && c.ReadCached(p, off)
}

// The errors that callers distinguish. Implementations wrap them with the operation and the
// name.
var (
	// ErrNotExist is returned when a named file or directory is missing.
	ErrNotExist = errors.New("file does not exist")
	// ErrExist is returned by Open with Excl when the file is there.
	ErrExist = errors.New("file exists")
	// ErrNoSpace is returned when the disk is full.
	ErrNoSpace = errors.New("no space left on device")
	// ErrOpenFiles is returned when the process or the system can't open more files.
	ErrOpenFiles = errors.New("too many open files")
	// ErrNoMemory is returned when the system has no memory for the operation.
	ErrNoMemory = errors.New("out of memory")
	// ErrClosed is returned by the files of a Mem or a Pool after Close.
	ErrClosed = errors.New("file is closed")
	// ErrIO is returned when the device failed.
	ErrIO = errors.New("input/output error")
)

// IsShortage reports whether an operation failed because space, file descriptors or memory ran out. It may succeed
// later. NFS and some other file systems find out only when a file is synced or closed that there is no space: then
// what was written before has to be written again.
func IsShortage(err error) bool {
	return errors.Is(err, ErrNoSpace) || errors.Is(err, ErrOpenFiles) || errors.Is(err, ErrNoMemory)
}

// LockedError is returned by [FS.Lock] if the lock is held.
type LockedError struct {
	Name  string // the lock file
	Owner string // what the holder wrote into it
}

func (e *LockedError) Error() string { return e.Name + " is locked by " + e.Owner }
