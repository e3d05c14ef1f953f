//go:build !portable

package vfs

import (
	"cmp"
	"errors"
	"io"
	"math"
	"os"
	"slices"
	"sync"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Direct returns the files of [OpenOS] such that those which are opened with [Read] are read from the disk.
// [File.Evict] is not enough for that beside another process, since Linux keeps the pages that any process has mapped.
// So a file that still has cached pages after an eviction is read with direct I/O; the others keep the system's
// read-ahead, which makes them twice as fast. Direct reads see all earlier writes: Linux first writes the dirty pages.
//
// Where the file system has no direct I/O, the pages that stay are read from the cache. On other systems than Linux,
// Direct changes nothing.
func Direct(fs FS) FS { return directFS{fs} }

type directFS struct{ FS }

func (d directFS) Open(name string, flag Flag) (File, error) {
	f, err := d.FS.Open(name, flag)
	file, ok := f.(*osFile)
	if !ok || file.writable || file.Evict() == nil && file.isUncached() || file.setDirect(true) != nil {
		return f, err
	}
	return directFile{file, file}, nil
}

// isUncached reports whether it is certain that the page cache has no page of the file.
func (f *osFile) isUncached() bool {
	size, err := f.Size()
	if err != nil || size == 0 || size > math.MaxInt {
		return false
	}
	cached := make([]byte, size/int64(os.Getpagesize())+1)
	err = control(f.f, func(fd int) error {
		pages, err := unix.Mmap(fd, 0, int(size), unix.PROT_READ, unix.MAP_SHARED)
		if err != nil {
			return err
		}
		defer unix.Munmap(pages)
		if _, _, errno := unix.Syscall(unix.SYS_MINCORE,
			uintptr(unsafe.Pointer(&pages[0])), uintptr(size), uintptr(unsafe.Pointer(&cached[0]))); errno != 0 {
			return errno
		}
		return nil
	})
	return err == nil && !slices.ContainsFunc(cached, func(page byte) bool { return page&1 != 0 })
}

func (f *osFile) setDirect(on bool) error {
	return control(f.f, func(fd int) error {
		flags, err := unix.FcntlInt(uintptr(fd), unix.F_GETFL, 0)
		if err != nil {
			return err
		}
		flags &^= unix.O_DIRECT
		if on {
			flags |= unix.O_DIRECT
		}
		_, err = unix.FcntlInt(uintptr(fd), unix.F_SETFL, flags)
		return err
	})
}

const (
	// directAlign is the alignment of the offset, length and memory of a direct read. It is a multiple of the sector size
	// of all common devices.
	directAlign = 4 << 10
	// directMax is the most bytes that one system call reads.
	directMax = 1 << 20
)

var directBuffers = sync.Pool{New: func() any {
	b := make([]byte, directMax+directAlign)
	skip := -uintptr(unsafe.Pointer(&b[0])) % directAlign
	return (*[directMax]byte)(b[skip:])
}}

// directFile is a file with O_DIRECT. It embeds the interface, so that [ReadCached] finds no mapping to copy from.
type directFile struct {
	File
	os *osFile
}

func (f directFile) ReadAt(p []byte, off int64) (n int, err error) {
	if len(p) > 0 && off < 0 {
		return 0, fail("read", f.os.name, errNegative)
	}
	buffer := directBuffers.Get().(*[directMax]byte)
	defer directBuffers.Put(buffer)
	for n < len(p) {
		at := off + int64(n)
		skip := int(at % directAlign)
		blocks := buffer[:min(directMax, (skip+len(p)-n+directAlign-1)/directAlign*directAlign)]
		got, err := f.readBlocks(blocks, at-int64(skip))
		if err != nil {
			return n, fail("read", f.os.name, err)
		}
		if got <= skip {
			return n, io.EOF
		}
		n += copy(p[n:], blocks[skip:got])
	}
	return n, nil
}

// readBlocks makes one system call. os.File.ReadAt would follow a short read with one that is not aligned.
func (f directFile) readBlocks(blocks []byte, off int64) (n int, err error) {
	read := func(fd int) (err error) {
		n, err = unix.Pread(fd, blocks, off)
		return err
	}
	if err = control(f.os.f, read); errors.Is(err, unix.EINVAL) { // the file system takes the flag, but not the read
		err = cmp.Or(f.os.setDirect(false), control(f.os.f, read))
	}
	return n, err
}
