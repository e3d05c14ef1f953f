package vfs

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
)

// makeRoot creates the root of an [FS] if it is missing, and makes its name durable, which no call of the FS can do.
// It syncs the directories above any empty root: mkdir(1), or a process that was killed here, may have made them a
// moment ago.
func makeRoot(path string, sync func(dir string) error) error {
	if err := makeDirs(path); err != nil {
		return err
	}
	if !isEmptyDir(path) {
		return nil
	}
	dir, err := filepath.EvalSymlinks(path)
	for err == nil && dir != filepath.Dir(dir) {
		dir = filepath.Dir(dir)
		err = sync(dir)
	}
	return err
}

func isEmptyDir(path string) bool {
	d, err := os.Open(path)
	if err != nil {
		return false
	}
	defer d.Close()
	_, err = d.Readdirnames(1)
	return err == io.EOF
}

// SyncOSDir makes the names in a directory of the operating system durable. It does nothing if the user may not read
// the directory, or if its file system can't sync one: that must not keep a server from starting on a volume below it.
func SyncOSDir(path string) error {
	if runtime.GOOS == "windows" {
		return nil
	}
	d, err := os.Open(path)
	if err == nil {
		err = errors.Join(d.Sync(), d.Close())
	}
	for _, impossible := range []error{os.ErrPermission, errors.ErrUnsupported, syscall.EINVAL, syscall.EROFS} {
		if errors.Is(err, impossible) {
			return nil
		}
	}
	return err
}
