package vfs

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"syscall"
)

// fileError is a failed operation on a file or directory. kind is the sentinel error that
// callers test for, or nil; err is the cause.
type fileError struct {
	op, name  string
	kind, err error
}

func (e *fileError) Error() string { return e.op + " " + e.name + ": " + e.err.Error() }

func (e *fileError) Unwrap() []error {
	if e.kind == nil {
		return []error{e.err}
	}
	return []error{e.kind, e.err}
}

// fail wraps err with the operation, the name and the matching sentinel. It drops the path
// that package os puts into its errors: it repeats the name, and absolute paths must not get
// into replies to clients.
func fail(op, name string, err error) error {
	var pe *fs.PathError
	if errors.As(err, &pe) {
		err = pe.Err
	}
	return &fileError{op: op, name: name, kind: sentinel(err), err: err}
}

// IsErrno is [errors.Is] for an error number of Unix. It also knows the numbers that Windows has for the same cause.
func IsErrno(err error, number syscall.Errno) bool {
	is := func(target error) bool { return errors.Is(err, target) }
	return is(number) || slices.ContainsFunc(errnoAliases[number], is)
}

func sentinel(err error) error {
	switch {
	case IsErrno(err, syscall.ENOSPC), IsErrno(err, syscall.EDQUOT):
		return ErrNoSpace
	case IsErrno(err, syscall.EMFILE), IsErrno(err, syscall.ENFILE):
		return ErrOpenFiles
	case IsErrno(err, syscall.ENOMEM):
		return ErrNoMemory
	case IsErrno(err, syscall.EIO):
		return ErrIO
	case errors.Is(err, fs.ErrNotExist):
		return ErrNotExist
	case IsErrno(err, syscall.ENOTEMPTY):
		return nil // package os treats it as ErrExist, but no name was taken
	case errors.Is(err, fs.ErrExist):
		return ErrExist
	}
	return nil
}

// The causes of errors that have no sentinel. Mem returns them where a kernel returns an error
// number.
var (
	errName     = errors.New(`the name must be relative, with slashes, without "." or ".." or empty parts`)
	errNoLocks  = errors.New("files can't be locked here, and without locks two processes could write into one directory")
	errFlags    = errors.New("the flags must be Read, Write, Write|Create or Write|Create|Excl")
	errNegative = errors.New("offset and size must not be negative")
	errTooLarge = errors.New("file would grow over the limit")
	errNotDir   = errors.New("not a directory")
	errIsDir    = errors.New("is a directory")
	errNotEmpty = errors.New("directory is not empty")
	errInside   = errors.New("a directory cannot move into itself")
	errReadOnly = errors.New("opened for reading only")
	errReplaced = errors.New("another program has deleted or replaced the file")
	errDeleted  = errors.New("the file was deleted while it was open; what it holds is lost when the process ends")
)

// checkFile returns an error if name can't name a file below the root.
func checkFile(op, name string) error {
	if name == "." || !fs.ValidPath(name) || strings.IndexByte(name, 0) >= 0 {
		return fail(op, fmt.Sprintf("%q", name), errName)
	}
	return nil
}

// checkDir does the same for a directory; "." is the root.
func checkDir(op, name string) error {
	if name == "." {
		return nil
	}
	return checkFile(op, name)
}

func checkFlag(name string, flag Flag) error {
	ok := flag&(Read|Write) != 0 && flag&^(Read|Write|Create|Excl) == 0
	if flag&Create != 0 && flag&Write == 0 || flag&Excl != 0 && flag&Create == 0 || !ok {
		return fail("open", name, errFlags)
	}
	return nil
}
