package node

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"sierradb/core"
	"sierradb/vfs"
)

// openFailure is why a directory can't be opened, in one line for a person.
type openFailure struct {
	text  string
	cause error
}

func (e *openFailure) Error() string { return e.text }
func (e *openFailure) Unwrap() error { return e.cause }

// openError says in one line why a directory can't be opened.
func openError(dir string, err error) error {
	because := func(format string, args ...any) error {
		return &openFailure{fmt.Sprintf(format, args...), err}
	}
	var locked *vfs.LockedError
	var fixed *core.FixedSettingError
	cause := rootCause(err)
	switch {
	case errors.As(err, new(*openFailure)): // it has another reason than the directory
		return err
	case errors.As(err, &locked):
		return because("directory %s is locked by %s: one process serves it at a time", dir, locked.Owner)
	case errors.As(err, &fixed) && fixed.Setting == "bucket.count" && fixed.Configured > fixed.Existing:
		return because("%v. If the store was split into more buckets, join it with an empty directory instead", fixed)
	case errors.As(err, &fixed):
		return because("%v", fixed)
	case errors.Is(err, core.ErrNoDatabase):
		return because("open directory %s: %v A node of a cluster that is new or has a new disk needs --join with the "+
			"addresses of the other nodes, and --set existing=false for its first start. Without --join, that would make "+
			"a separate, empty database", dir, err)
	case errors.Is(err, syscall.ENOTDIR):
		return because("%s is not a directory", notDirectory(dir))
	case vfs.IsErrno(err, syscall.EROFS), errors.Is(err, vfs.ErrNoSpace):
		return because("directory %s can't be written: %v", dir, cause)
	case errors.Is(err, fs.ErrPermission):
		text := fmt.Sprintf("directory %s can't be written: %v", dir, cause)
		// One file may be another user's where the directory is not: name it.
		if what := strings.TrimSuffix(err.Error(), ": "+cause.Error()); what != "open root "+dir {
			text += " (" + what + ")"
		}
		return because("%s", text)
	}
	return fmt.Errorf("open directory %s: %w", dir, err)
}

// rootCause is what the operating system said, or else err.
func rootCause(err error) error {
	var number syscall.Errno
	switch {
	case errors.As(err, &number):
		return number
	case errors.Is(err, vfs.ErrNoSpace):
		return vfs.ErrNoSpace
	}
	return err
}

// notDirectory finds the file that stands where dir or one of its parents should be.
func notDirectory(dir string) string {
	for at := filepath.Clean(dir); ; at = filepath.Dir(at) {
		if st, err := os.Stat(at); err == nil && !st.IsDir() {
			return at
		}
		if at == filepath.Dir(at) {
			return dir
		}
	}
}
