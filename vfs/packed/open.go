package packed

import (
	"errors"
	"hash/crc32"
	"io"

	"sierradb/vfs"
)

// readings is how often bytes that fail their checksum are read before they count as corrupt.
const readings = 2

// Open opens a file of fs. If it is packed, the result is a [*File]; if not, it is what fs has returned.
func Open(fs vfs.FS, name string, flag vfs.Flag) (vfs.File, error) {
	const fresh = vfs.Create | vfs.Excl
	f, err := fs.Open(name, flag)
	if err != nil || flag&fresh == fresh || Is(f) {
		return f, err
	}
	p := &File{file: f, name: name, recent: new(recentBlocks)}
	isPacked, err := p.load()
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	if !isPacked {
		return f, nil
	}
	return p, nil
}

// PrepareOpen asks the disk for what [Open] and a read of the first head bytes will need, of a file whose plain form
// has a size. It leaves all errors to those.
func PrepareOpen(fs vfs.FS, name string, head, size int64) {
	f, err := fs.Open(name, vfs.Read)
	if err != nil {
		return
	}
	defer f.Close()
	if stored, err := f.Size(); err == nil && stored%2 == 1 { // see storedSize
		head += summary{size: size}.blocksStart() + blockSize
	}
	vfs.Prefetch(f, 0, int(head))
}

// load looks for a summary and a table. A file that has the magic is packed, even if both are lost.
func (p *File) load() (isPacked bool, err error) {
	if p.stored, err = p.file.Size(); err != nil || p.stored < int64(len(magic)) {
		return false, err
	}
	p.summary.size = p.stored
	ends := []bool{true}
	if p.stored%2 == 1 && p.stored > summarySize {
		ends = append(ends, false)
	}
	for range readings {
		for _, atHead := range ends {
			found, err := p.loadEnd(atHead)
			// A table that does not fit the file's length is that of a cut file, or of another one.
			if err != nil || p.table != nil && p.summary.storedSize(p.table.end) == p.stored {
				return true, err
			}
			isPacked = isPacked || found
		}
		if !isPacked {
			break
		}
	}
	return isPacked, nil
}

// loadEnd takes what is valid at one end of the file, and reports whether the magic is there.
func (p *File) loadEnd(atHead bool) (found bool, err error) {
	off := int64(0)
	if !atHead {
		off = p.stored - summarySize
	}
	b, err := p.readStored(make([]byte, summarySize), off)
	s, ok := parseSummary(b)
	if err != nil || !ok {
		return hasMagic(b), err
	}
	if p.table == nil {
		p.summary.size = s.size
	}
	if s.blocksStart() > p.stored {
		return true, nil
	}
	off = summarySize
	if !atHead {
		off = p.stored - s.blocksStart()
	}
	lengths, err := p.readStored(make([]byte, s.tableSize()), off)
	if err == nil && int64(len(lengths)) == s.tableSize() && crc32.Checksum(lengths, castagnoli) == s.tableCRC {
		p.summary, p.table = s, newTable(s, lengths)
	}
	return true, err
}

// readStored returns as much of b as the file on disk has from off on.
func (p *File) readStored(b []byte, off int64) ([]byte, error) {
	n, err := p.file.ReadAt(b, off)
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return b[:n], err
}

// Is reports whether a file that [Open] has returned is packed.
func Is(f vfs.File) bool {
	_, ok := f.(*File)
	return ok
}

// LabelOf returns the label of a file that [Open] has returned. It is zero if the file is plain, or has lost both of
// its tables.
func LabelOf(f vfs.File) Label {
	if p, ok := f.(*File); ok {
		return p.loaded().summary.label
	}
	return Label{}
}

// FS returns fs with [Open] in the place of its own.
func FS(fs vfs.FS) vfs.FS {
	if _, ok := fs.(unpacking); ok {
		return fs
	}
	return unpacking{fs}
}

type unpacking struct{ vfs.FS }

// Open implements [vfs.FS].
func (u unpacking) Open(name string, flag vfs.Flag) (vfs.File, error) { return Open(u.FS, name, flag) }
