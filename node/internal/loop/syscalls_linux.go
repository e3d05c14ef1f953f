//go:build !portable

package loop

import (
	"unsafe"

	"golang.org/x/sys/unix"
)

// System calls that never block are made without telling Go's runtime. Telling it would wake its monitor thread, which
// then sleeps for 20 µs at a time, and gives the processor to another thread if a call takes longer than that.

func readNow(fd int, p []byte) (int, error) { return transfer(unix.SYS_READ, fd, p) }

func writeNow(fd int, p []byte) (int, error) { return transfer(unix.SYS_WRITE, fd, p) }

func transfer(call uintptr, fd int, p []byte) (int, error) {
	n, _, errno := unix.RawSyscall(call, uintptr(fd), uintptr(unsafe.Pointer(unsafe.SliceData(p))), uintptr(len(p)))
	return result(n, errno)
}

// epollWait tells the runtime only if it may block.
func epollWait(epoll int, events []unix.EpollEvent, milliseconds int) (int, error) {
	if milliseconds != 0 {
		return unix.EpollWait(epoll, events, milliseconds)
	}
	n, _, errno := unix.RawSyscall6(unix.SYS_EPOLL_PWAIT, uintptr(epoll), uintptr(unsafe.Pointer(&events[0])),
		uintptr(len(events)), 0, 0, 0)
	return result(n, errno)
}

// watchOnce lets an epoll report the next input of a descriptor that it has already.
func watchOnce(epoll, fd int) error {
	once := unix.EpollEvent{Events: unix.EPOLLIN | unix.EPOLLONESHOT}
	n, _, errno := unix.RawSyscall6(unix.SYS_EPOLL_CTL, uintptr(epoll), unix.EPOLL_CTL_MOD, uintptr(fd),
		uintptr(unsafe.Pointer(&once)), 0, 0)
	_, err := result(n, errno)
	return err
}

func result(n uintptr, errno unix.Errno) (int, error) {
	if errno != 0 {
		return -1, errno
	}
	return int(n), nil
}
