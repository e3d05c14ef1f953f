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
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Direct returns the files of [OpenOS] such that those which are opened with [Read] are read from the disk, also beside
// a process that writes them. An eviction is no way to do that: Linux keeps the pages that any process has mapped, and
// a write to an evicted page has to read that page first. So cached pages are read as by [ReadUnlocked], and
// [File.Evict] leaves them alone. The other pages keep the system's read-ahead, which makes them twice as fast.
// Direct reads see all earlier writes: Linux first writes the dirty pages. A slow one is followed by a pause if another
// process writes the file.
//
// Where the system promises no direct I/O, a file is really evicted, also by Open. onCached is called for each read
// that has to use the cache, because direct I/O is refused or the size of the file has changed. On other systems than
// Linux, Direct changes nothing.
func Direct(fs FS, onCached func(name string, off int64)) FS { return directFS{fs, onCached} }

type directFS struct {
	FS
	onCached func(name string, off int64)
}

func (d directFS) Open(name string, flag Flag) (File, error) {
	f, err := d.FS.Open(name, flag)
	file, ok := f.(*osFile)
	if !ok || file.writable {
		return f, err
	}
	direct := &directFile{File: file, os: file, onCached: d.onCached}
	if direct.opened, err = file.f.Stat(); err != nil {
		return f, nil
	}
	_ = direct.Evict() // the pages that stay are read directly
	return direct, nil
}

// pageStates has a byte for each page of a file, whose lowest bit says that the page is cached.
type pageStates []byte

// areUncached reports whether it is certain that no page of a range is cached.
func (s pageStates) areUncached(off int64, size int) bool {
	page := int64(os.Getpagesize())
	first, end := off/page, min((off+int64(size)+page-1)/page, int64(len(s)))
	return off >= 0 && first < end && !slices.ContainsFunc(s[first:end], func(state byte) bool { return state&1 != 0 })
}

// pageStates returns nil if the system does not tell.
func (f *osFile) pageStates() pageStates {
	size, err := f.Size()
	if err != nil || size == 0 || size > math.MaxInt {
		return nil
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
	if err != nil {
		return nil
	}
	return cached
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

// directFile is a file of [Direct]. It embeds the interface, so that [ReadCached] finds no mapping to copy from.
type directFile struct {
	File
	os       *osFile
	opened   os.FileInfo
	onCached func(name string, off int64)
	pages    atomic.Pointer[pageStates] // at the last Evict: an ordinary read gets the uncached ones from the disk
}

func (f *directFile) ReadAt(p []byte, off int64) (int, error) {
	if f.pages.Load().areUncached(off, len(p)) {
		return f.File.ReadAt(p, off)
	}
	if size, err := f.Size(); err == nil && size == f.opened.Size() {
		n, err := f.os.readAligned(f.preadAndPause, p, off)
		if !errors.Is(err, unix.EINVAL) && !errors.Is(err, errors.ErrUnsupported) {
			return n, err
		}
	}
	n, err := f.File.ReadAt(p, off)
	if n > 0 {
		f.onCached(f.os.name, off)
	}
	return n, err
}

// slowRead is more than a healthy disk takes for a read. A tool does not pause after quicker reads: they delay a write
// by little, and the tool would take ten times as long.
const slowRead = 25 * time.Millisecond

// preadAndPause pauses after a slow read of a file that has been written since it was opened.
func (f *directFile) preadAndPause(fd int, p []byte, off int64) (int, error) {
	began := time.Now()
	n, err := directRead(fd, p, off)
	if took := time.Since(began); took > slowRead {
		if now, err := f.os.f.Stat(); err == nil && !now.ModTime().Equal(f.opened.ModTime()) {
			time.Sleep(PauseAfter(took))
		}
	}
	return n, err
}

// directRead is a variable, so that a test can make the disk slow.
var directRead = preadAsync

// Evict lets the next reads come from the disk.
func (f *directFile) Evict() error {
	_, err := f.Size()
	if err == nil && (!f.os.hasDirectIO() || !hasAsyncIO()) {
		err = f.File.Evict()
	}
	f.pages.Store(new(f.os.pageStates()))
	return err
}

// hasDirectIO reports whether statx promises direct I/O, as it can from Linux 6.1 on. Some file systems take O_DIRECT
// and still read from the cache, such as ext4 with data=journal.
func (f *osFile) hasDirectIO() bool {
	var s unix.Statx_t
	err := control(f.f, func(fd int) error { return unix.Statx(fd, "", unix.AT_EMPTY_PATH, unix.STATX_DIOALIGN, &s) })
	return err == nil && s.Mask&unix.STATX_DIOALIGN != 0 &&
		s.Dio_offset_align > 0 && max(s.Dio_offset_align, s.Dio_mem_align) <= directAlign
}

// ReadDirect is for [ReadDirect].
func (f *osFile) ReadDirect(p []byte, off int64) (int, error) {
	if !f.hasDirectIO() {
		return 0, fail("read", f.name, errors.ErrUnsupported)
	}
	return f.readAligned(unix.Pread, p, off)
}

// ReadUnlocked is for [ReadUnlocked].
func (f *osFile) ReadUnlocked(p []byte, off int64) (int, error) {
	if !f.hasDirectIO() {
		return 0, fail("read", f.name, errors.ErrUnsupported)
	}
	return f.readAligned(preadAsync, p, off)
}

// readAligned reads whole blocks, as O_DIRECT demands. That flag would hold for all readers of a descriptor, so each
// call opens the file again, which also works after it has lost its name.
func (f *osFile) readAligned(pread func(int, []byte, int64) (int, error), p []byte, off int64) (n int, err error) {
	if len(p) > 0 && off < 0 {
		return 0, fail("read", f.name, errNegative)
	}
	var from *os.File
	err = control(f.f, func(fd int) (err error) {
		from, err = os.OpenFile("/proc/self/fd/"+strconv.Itoa(fd), os.O_RDONLY|unix.O_DIRECT, 0)
		return err
	})
	if err != nil {
		return 0, fail("read", f.name, errors.ErrUnsupported)
	}
	defer from.Close()
	buffer := directBuffers.Get().(*[directMax]byte)
	defer directBuffers.Put(buffer)
	for n < len(p) {
		at := off + int64(n)
		skip := int(at % directAlign)
		blocks := buffer[:min(directMax, (skip+len(p)-n+directAlign-1)/directAlign*directAlign)]
		var got int
		// os.File.ReadAt would follow a short read with one that is not aligned.
		err := control(from, func(fd int) (err error) {
			got, err = pread(fd, blocks, at-int64(skip))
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
