//go:build !portable

package vfs

import (
	"errors"
	"io"
	"os"
	"sync"

	"golang.org/x/sys/unix"
)

// syncData uses fdatasync, which skips the inode's timestamps but not a length that is needed
// to read the data.
func syncData(f *os.File) error { return control(f, unix.Fdatasync) }

// reserve uses fallocate with mode 0, which also extends the file.
func reserve(f *os.File, size int64) error {
	err := control(f, func(fd int) error { return unix.Fallocate(fd, 0, 0, size) })
	if err == unix.ENOSPC {
		err = control(f, func(fd int) error {
			return reserveInPieces(fd, size, func(off, n int64) error { return unix.Fallocate(fd, 0, off, n) })
		})
	}
	if err == unix.EOPNOTSUPP || err == unix.ENOSYS {
		return errors.ErrUnsupported
	}
	return err
}

// reservePiece is how many bytes reserveInPieces allocates at a time.
const reservePiece = 1 << 20

// reserveInPieces is for XFS, which wants free space for the whole range of a fallocate, even for the part that the
// file has already. It begins at 0, because the file may have holes before its end.
func reserveInPieces(fd int, size int64, allocate func(off, n int64) error) error {
	var file unix.Stat_t
	var disk unix.Statfs_t
	if unix.Fstat(fd, &file) != nil || unix.Fstatfs(fd, &disk) != nil {
		return unix.ENOSPC
	}
	if lacks := size - file.Blocks*statBlock; lacks > 0 && uint64(lacks) > disk.Bavail*blockSize(&disk) {
		return unix.ENOSPC
	}
	for off := int64(0); off < size; off += reservePiece {
		if err := allocate(off, min(reservePiece, size-off)); err != nil {
			return err
		}
	}
	return nil
}

func evict(f *os.File) error {
	return control(f, func(fd int) error { return unix.Fadvise(fd, 0, 0, unix.FADV_DONTNEED) })
}

// readWithoutWait fills p from the page cache, or returns ErrCold. Its io.EOF proves nothing, because Linux 5.9 and
// 5.10 may report the end of the file for a cold page.
func readWithoutWait(f *os.File, p []byte, off int64) (n int, err error) {
	if off < 0 { // -1 would mean the position of the descriptor
		return 0, errNegative
	}
	conn, err := f.SyscallConn()
	if err != nil {
		return 0, err
	}
	r := noWaitReads.Get().(*noWaitRead)
	r.rest, r.off, r.err = p, off, nil
	if err = conn.Control(r.run); err == nil {
		err = r.err
	}
	n, r.rest = len(p)-len(r.rest), nil
	noWaitReads.Put(r)
	switch err {
	case unix.EAGAIN:
		err = ErrCold
	case unix.EOPNOTSUPP, unix.ENOSYS, unix.EINVAL, unix.EPERM: // from the file system, an old kernel or a sandbox
		err = errors.ErrUnsupported
	}
	return n, err
}

// noWaitRead is a call of readWithoutWait. It is reused, because a closure would allocate for each event of a scan.
type noWaitRead struct {
	rest []byte
	off  int64
	err  error
	run  func(fd uintptr) // its method read
}

var noWaitReads = sync.Pool{New: func() any {
	r := new(noWaitRead)
	r.run = r.read
	return r
}}

func (r *noWaitRead) read(fd uintptr) {
	for len(r.rest) > 0 && r.err == nil {
		switch n, err := unix.Preadv2(int(fd), [][]byte{r.rest}, r.off, unix.RWF_NOWAIT); {
		case err != nil:
			r.err = err
		case n == 0:
			r.err = io.EOF
		default:
			r.rest, r.off = r.rest[n:], r.off+int64(n)
		}
	}
}

func prefetch(f *os.File, off int64, size int) {
	if size > 0 { // 0 would mean the rest of the file
		control(f, func(fd int) error { return unix.Fadvise(fd, off, int64(size), unix.FADV_WILLNEED) })
	}
}

// isDeleted reports whether the file has no name any more. It asks for nothing else: once a program has seen
// the times of a file, Linux (6.13) gives the next write a time of its own. Appends took 17 % longer with that.
func isDeleted(f *os.File) (bool, error) {
	var st unix.Statx_t
	err := control(f, func(fd int) error {
		return unix.Statx(fd, "", unix.AT_EMPTY_PATH, unix.STATX_NLINK, &st)
	})
	if errors.Is(err, unix.ENOSYS) || errors.Is(err, unix.EPERM) {
		// The kernel is old, or a sandbox does not know the call.
		return isUnlinked(f)
	}
	return err == nil && st.Nlink == 0, err
}

// identify returns the zero identity where files have no time of birth. Such file systems may also give a file another
// number when it is opened again, as some do that run outside of the kernel.
func identify(f *os.File) (id identity) {
	control(f, func(fd int) error {
		var st unix.Statx_t
		err := unix.Statx(fd, "", unix.AT_EMPTY_PATH, unix.STATX_INO|unix.STATX_BTIME, &st)
		if err == nil && st.Mask&unix.STATX_BTIME != 0 {
			id = identity{
				device: uint64(st.Dev_major)<<32 | uint64(st.Dev_minor), number: st.Ino,
				born: st.Btime.Sec*1e9 + int64(st.Btime.Nsec),
			}
		}
		return err
	})
	return id
}
