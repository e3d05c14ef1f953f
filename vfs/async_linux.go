//go:build !portable

package vfs

import (
	"errors"
	"runtime"
	"sync"
	"unsafe"

	"golang.org/x/sys/unix"
)

// ext4 and XFS hold a lock of the file, which each write needs, while a system call makes a direct read. With pread
// that lasts until the disk has answered. With io_submit it lasts only until the disk has been asked.
// The writes of ext4 in Linux 7.3 wait for the disk even so.

// asyncRequest is struct iocb of <linux/aio_abi.h>. Its zero operation is a read.
type asyncRequest struct {
	_             [20]byte
	fd            uint32
	address, size uint64
	offset        int64
	_             [16]byte
}

// asyncResult is struct io_event of the same header.
type asyncResult struct {
	_      [16]byte
	result int64 // bytes, or a negative errno
	_      int64
}

// asyncContexts has the contexts of io_setup that are not in use. They last as long as the process, because the
// destruction of one takes tens of milliseconds.
var asyncContexts struct {
	sync.Mutex
	free []uintptr
}

func takeAsyncContext() (context uintptr, ok bool) {
	asyncContexts.Lock()
	defer asyncContexts.Unlock()
	if n := len(asyncContexts.free); n > 0 {
		context, asyncContexts.free = asyncContexts.free[n-1], asyncContexts.free[:n-1]
		return context, true
	}
	_, _, errno := unix.Syscall(unix.SYS_IO_SETUP, 1, uintptr(unsafe.Pointer(&context)), 0)
	return context, errno == 0
}

func freeAsyncContext(context uintptr) {
	asyncContexts.Lock()
	defer asyncContexts.Unlock()
	asyncContexts.free = append(asyncContexts.free, context)
}

// hasAsyncIO reports whether the kernel, a sandbox and fs.aio-max-nr allow preadAsync.
func hasAsyncIO() bool {
	context, ok := takeAsyncContext()
	if ok {
		freeAsyncContext(context)
	}
	return ok
}

// preadAsync is [unix.Pread] by way of io_submit. It returns when the read has ended.
func preadAsync(fd int, p []byte, off int64) (int, error) {
	context, ok := takeAsyncContext()
	if !ok {
		return 0, errors.ErrUnsupported
	}
	var pinned runtime.Pinner
	defer pinned.Unpin()
	pinned.Pin(&p[0])
	request := &asyncRequest{
		fd: uint32(fd), address: uint64(uintptr(unsafe.Pointer(&p[0]))), size: uint64(len(p)), offset: off,
	}
	if _, _, errno := unix.Syscall(unix.SYS_IO_SUBMIT, context, 1, uintptr(unsafe.Pointer(&request))); errno != 0 {
		freeAsyncContext(context)
		return 0, errors.ErrUnsupported // the errors of the disk come with the result
	}
	var r asyncResult
	for {
		n, _, errno := unix.Syscall6(unix.SYS_IO_GETEVENTS, context, 1, 1, uintptr(unsafe.Pointer(&r)), 0, 0)
		if errno == 0 && n == 1 {
			break
		}
		if errno != 0 && errno != unix.EINTR {
			unix.Syscall(unix.SYS_IO_DESTROY, context, 0, 0) // it waits until the kernel is done with p
			return 0, errors.ErrUnsupported
		}
	}
	freeAsyncContext(context)
	if r.result < 0 {
		return 0, unix.Errno(-r.result)
	}
	return int(r.result), nil
}
