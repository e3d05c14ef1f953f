package vfs

import (
	"cmp"
	"errors"
	"io"
	"sync"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Direct returns the files of [OpenOS] such that those which are opened with [Read] are read from the disk, past the
// page cache. [File.Evict] is not enough for that beside another process: Linux keeps the pages that any process has
// mapped. Reads still see all earlier writes, since Linux first writes the dirty pages of their range.
//
// Where the file system has no direct I/O, and on other systems than Linux, files are read as without Direct.
func Direct(fs FS) FS { return directFS{fs} }

type directFS struct{ FS }

func (d directFS) Open(name string, flag Flag) (File, error) {
	f, err := d.FS.Open(name, flag)
	if file, ok := f.(*osFile); ok && !file.writable && file.setDirect(true) == nil {
		return directFile{file, file}, nil
	}
	return f, err
}

func (f *osFile) setDirect(on bool) error {
	return control(f.f, func(fd int) error {
		flags, err := unix.FcntlInt(uintptr(fd), unix.F_GETFL, 0)
		if err != nil {
			return err
		}
		if flags &^= unix.O_DIRECT; on {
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
