package packed

import (
	"errors"

	"sierradb/vfs"
)

// Unpack replaces a packed file by the plain one, atomically and durably. A plain file stays as it is.
func Unpack(fs vfs.FS, name string) error {
	f, err := Open(fs, name, vfs.Read)
	if err != nil {
		return err
	}
	if p, ok := f.(*File); ok {
		err = vfs.ReplaceFile(fs, name, p.unpackTo)
	}
	return errors.Join(err, f.Close())
}

func (p *File) unpackTo(to vfs.File) error {
	piece := make([]byte, min(p.summary.size, writeSize))
	for off := int64(0); off < p.summary.size; off += writeSize {
		piece = piece[:min(p.summary.size-off, writeSize)]
		if _, err := p.ReadAt(piece, off); err != nil {
			return err
		}
		if _, err := to.WriteAt(piece, off); err != nil {
			return err
		}
	}
	return nil
}

// CopyTo writes the packed file into an empty one, with both tables whole. If a block is corrupt it returns false,
// and what it has written is of no use.
func (p *File) CopyTo(to vfs.File) (whole bool, err error) {
	p = p.loaded()
	if p.table == nil {
		return false, nil
	}
	w := NewWriter(to, p.summary.size, p.summary.label)
	w.summary.codec = p.summary.codec // the blocks are copied as they are
	w.taken = p.summary.size
	var piece []byte
	var g group
	var lengths [entrySize * groupBlocks]byte
	for first := int64(0); first < p.summary.blocks() && w.err == nil; first += readBlocks {
		if first%groupBlocks == 0 {
			var ok bool
			g, ok, err = p.groupOf(first, &lengths)
			if !ok {
				return false, err
			}
			w.lengths = append(w.lengths, g.lengths...)
		}
		last := min(first+readBlocks, p.summary.blocks()) - 1
		from, size := g.span(first, last)
		if piece, err = p.readStored(resized(piece, size), from); err != nil || int64(len(piece)) < size {
			return false, err
		}
		for number, rest := first, piece; number <= last; number++ {
			if !p.isIntact(number, rest[:g.length(number)]) {
				return false, nil
			}
			rest = rest[g.length(number):]
		}
		w.out.Write(piece)
		if w.out.Len() >= writeSize {
			w.flush()
		}
	}
	return true, w.Finish()
}

// IsWhole reports whether both summaries and both tables are right, and the file has the length that they give.
func (p *File) IsWhole() (bool, error) {
	p = p.loaded()
	for _, atHead := range []bool{true, false} {
		end := &File{file: p.file, stored: p.stored}
		for reading := 0; reading < readings && end.table == nil && p.stored >= summarySize; reading++ {
			if _, err := end.loadEnd(atHead); err != nil {
				return false, err
			}
		}
		if end.table == nil || end.summary != p.summary || p.summary.storedSize(end.table.end) != p.stored {
			return false, nil
		}
	}
	return true, nil
}
