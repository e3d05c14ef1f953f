//go:build darwin || dragonfly || freebsd || linux || netbsd || openbsd

package vfs

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// control makes a system call on the descriptor of f, and repeats it if a signal interrupts
// it. Through SyscallConn the descriptor stays open until the call returns, even if f is
// closed meanwhile.
func control(f *os.File, call func(fd int) error) error {
	conn, err := f.SyscallConn()
	if err != nil {
		return err
	}
	var callErr error
	err = conn.Control(func(fd uintptr) {
		for {
			callErr = call(int(fd))
			if callErr != unix.EINTR {
				return
			}
		}
	})
	if err != nil {
		return err
	}
	return callErr
}

// lockFile takes an flock. It belongs to the open file, so two handles in one process exclude
// each other, and the kernel releases it when the process ends.
func lockFile(f *os.File) (held bool, unlock func(), err error) {
	err = control(f, func(fd int) error { return unix.Flock(fd, unix.LOCK_EX|unix.LOCK_NB) })
	switch {
	case err == unix.EWOULDBLOCK:
		return true, nil, nil
	case errors.Is(err, unix.ENOLCK), errors.Is(err, unix.EOPNOTSUPP), errors.Is(err, unix.ENOSYS):
		err = fmt.Errorf("%w: %w", errNoLocks, err)
	}
	return false, func() {}, err // closing the file releases the lock
}
