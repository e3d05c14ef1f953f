//go:build unix

package vfs

import (
	"os"
	"syscall"
)

var errnoAliases map[syscall.Errno][]error

func (*osFS) rename(from, to string) error { return os.Rename(from, to) }

func remove(path string) error { return os.Remove(path) }

// OpenOSDir opens a directory of the operating system so that it can be synced.
func OpenOSDir(path string) (*os.File, error) {
	return os.OpenFile(path, os.O_RDONLY|syscall.O_DIRECTORY, 0)
}

// syncDir keeps the directory open for the next sync, which must not fail because the process
// has run out of descriptors.
func (o *osFS) syncDir(path string) error {
	o.mu.Lock()
	d := o.dirs[path]
	// An operator may have removed it, and another one may have its name by now.
	if d != nil && hasLostName(d) {
		d.Close()
		delete(o.dirs, path)
		d = nil
	}
	if d == nil {
		err := o.reserve.open(func() (err error) {
			d, err = OpenOSDir(path)
			return err
		})
		if err != nil {
			o.mu.Unlock()
			return err
		}
		o.dirs[path] = d
	}
	o.mu.Unlock()
	return d.Sync()
}

// hasLostName does not count the directory's links, because not all file systems give a removed one 0.
func hasLostName(dir *os.File) bool {
	was, err := dir.Stat()
	return err == nil && isGone(was, dir.Name()) // with an error, the sync tells more
}

// isUnlinked reports whether a file has no name any more.
func isUnlinked(f *os.File) (bool, error) {
	info, err := f.Stat()
	return err == nil && info.Sys().(*syscall.Stat_t).Nlink == 0, err
}
