//go:build !portable

package vfs

import (
	"errors"
	"io"
	"math"
	"os"
	"slices"
	"strconv"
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

func (f directFile) ReadAt(p []byte, off int64) (int, error) {
	n, err := f.os.readAligned(f.os.f, p, off)
	if errors.Is(err, unix.EINVAL) && f.os.setDirect(false) == nil { // the file system takes the flag, but not the read
		return f.os.readAligned(f.os.f, p, off)
	}
	return n, err
}

// ReadDirect is for [ReadDirect]. Some file systems take O_DIRECT and still read from the cache, such as ext4 with
// data=journal. So it relies on statx, by which Linux 6.1 and later says that a file has direct I/O. The flag would
// hold for all readers of a descriptor, so each call opens the file again, which also works after it has lost its name.
func (f *osFile) ReadDirect(p []byte, off int64) (int, error) {
	var direct *os.File
	err := control(f.f, func(fd int) (err error) {
		var s unix.Statx_t
		if unix.Statx(fd, "", unix.AT_EMPTY_PATH, unix.STATX_DIOALIGN, &s) != nil || s.Mask&unix.STATX_DIOALIGN == 0 {
			return errors.ErrUnsupported
		}
		if s.Dio_offset_align == 0 || max(s.Dio_offset_align, s.Dio_mem_align) > directAlign {
			return errors.ErrUnsupported
		}
		direct, err = os.OpenFile("/proc/self/fd/"+strconv.Itoa(fd), os.O_RDONLY|unix.O_DIRECT, 0)
		return err
	})
	if err != nil {
		return 0, fail("read", f.name, err)
	}
	defer direct.Close()
	return f.readAligned(direct, p, off)
}

// readAligned reads whole blocks through a descriptor of the file, as O_DIRECT demands.
func (f *osFile) readAligned(from *os.File, p []byte, off int64) (n int, err error) {
	if len(p) > 0 && off < 0 {
		return 0, fail("read", f.name, errNegative)
	}
	buffer := directBuffers.Get().(*[directMax]byte)
	defer directBuffers.Put(buffer)
	for n < len(p) {
		at := off + int64(n)
		skip := int(at % directAlign)
		blocks := buffer[:min(directMax, (skip+len(p)-n+directAlign-1)/directAlign*directAlign)]
		var got int
		// os.File.ReadAt would follow a short read with one that is not aligned.
		err := control(from, func(fd int) (err error) {
			got, err = unix.Pread(fd, blocks, at-int64(skip))
			return err
		})
		if err != nil {
			return n, fail("read", f.name, err)
		}
		n += copy(p[n:], blocks[min(skip, got):got])
		clear(blocks) // the pool must not keep what is erased later
		if got <= skip {
			return n, io.EOF
		}
	}
	return n, nil
}
