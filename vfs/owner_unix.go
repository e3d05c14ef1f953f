//go:build unix

package vfs

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// What root creates belongs to the owner of the directory that it is in. Otherwise a server that runs as a user of
// its own could not read what a tool of root's has repaired, or what a start as root has left.

// openFile is os.OpenFile with the owner of the directory for new files.
func openFile(path string, mode int) (*os.File, error) {
	if os.Geteuid() != 0 || mode&os.O_CREATE == 0 {
		return os.OpenFile(path, mode, 0o600)
	}
	f, err := os.OpenFile(path, mode|os.O_EXCL, 0o600) // so that only a new file changes its owner
	switch {
	case err == nil:
		inherit(filepath.Dir(path), f.Chown)
	case errors.Is(err, fs.ErrExist) && mode&os.O_EXCL == 0:
		return os.OpenFile(path, mode, 0o600)
	}
	return f, err
}

// makeDirs is os.MkdirAll with the owner of the directory above for new ones.
func makeDirs(path string) error {
	above := filepath.Dir(path)
	if _, err := os.Lstat(path); os.Geteuid() != 0 || err == nil || above == path {
		return os.MkdirAll(path, 0o700)
	}
	if err := makeDirs(above); err != nil {
		return err
	}
	err := os.Mkdir(path, 0o700)
	if errors.Is(err, fs.ErrExist) { // another process was faster
		return os.MkdirAll(path, 0o700)
	}
	if err == nil {
		inherit(above, func(uid, gid int) error { return giveDir(path, uid, gid) })
	}
	return err
}

// giveDir gives a new directory to a user. Whoever owns the directory above may have put something else in its place
// meanwhile, also a link to what is root's: only an empty directory is given away.
func giveDir(path string, uid, gid int) error {
	d, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0)
	if err != nil {
		return err
	}
	defer d.Close()
	if _, err := d.Readdirnames(1); err != io.EOF {
		return errors.Join(errors.New("it is no empty directory"), err)
	}
	return d.Chown(uid, gid)
}

// inherit gives something new the owner of a directory, if that is not root. Where this is not possible, as on some
// network volumes, it stays as the system made it.
func inherit(dir string, chown func(uid, gid int) error) {
	st, err := os.Stat(dir)
	if err != nil {
		return
	}
	if owner, ok := st.Sys().(*syscall.Stat_t); ok && owner.Uid != 0 {
		chown(int(owner.Uid), int(owner.Gid))
	}
}
