//go:build darwin || linux

package vfs

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// statBlock is the unit in bytes in which stat counts the blocks of a file.
const statBlock = 512

func statfs(path string) (st unix.Statfs_t, err error) {
	err = unix.Statfs(path, &st)
	for err == unix.EINTR {
		err = unix.Statfs(path, &st)
	}
	return st, err
}

func freeSpace(path string) (uint64, error) {
	st, err := statfs(path)
	if err != nil {
		return 0, err
	}
	return st.Bavail * blockSize(&st), nil
}

func (o *osFS) diskSize() uint64 {
	path, err := o.dir("disk size", ".")
	if err != nil {
		return 0
	}
	st, err := statfs(path)
	if err != nil {
		return 0
	}
	return st.Blocks * blockSize(&st)
}

func (f *osFile) Allocated() (int64, bool) {
	info, err := f.f.Stat()
	if err != nil {
		return 0, false
	}
	st, ok := info.Sys().(*syscall.Stat_t)
	if !ok {
		return 0, false
	}
	return st.Blocks * statBlock, true
}
