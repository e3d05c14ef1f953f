package node

import (
	"errors"
	"io"

	"sierradb/vfs"
)

// unreadableAsCorrupt shows files of a disk on which some places can't be read: wrong bytes stand there, so that they
// are corruption like any other.
type unreadableAsCorrupt struct{ vfs.FS }

// Open implements [vfs.FS].
func (u unreadableAsCorrupt) Open(name string, flag vfs.Flag) (vfs.File, error) {
	f, err := u.FS.Open(name, flag)
	if err != nil {
		return nil, err
	}
	return unreadableAsCorruptFile{f}, nil
}

type unreadableAsCorruptFile struct{ vfs.File }

// unreadableUnit is what is given up around a place that can't be read: a sector, or a page of the cache.
const unreadableUnit = 4 << 10

// ReadAt implements [vfs.File].
func (f unreadableAsCorruptFile) ReadAt(p []byte, off int64) (int, error) {
	n, err := f.File.ReadAt(p, off)
	if !errors.Is(err, vfs.ErrIO) {
		return n, err
	}
	size, err := f.File.Size()
	if err != nil {
		return 0, err
	}
	for n = 0; n < len(p) && off+int64(n) < size; {
		at := off + int64(n)
		part := p[n:min(int64(len(p)), int64(n)+unreadableUnit-at%unreadableUnit, size-off)]
		if _, err := f.File.ReadAt(part, at); errors.Is(err, vfs.ErrIO) {
			for i := range part {
				part[i] = 0xff // zeros would look like space that was never written
			}
		} else if err != nil && !errors.Is(err, io.EOF) {
			return n, err
		}
		n += len(part)
	}
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}
