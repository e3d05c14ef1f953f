package bucket

import (
	"errors"
	"io"
	"path"
	"slices"

	"sierradb/core/segment"
	"sierradb/vfs"
)

// AcceptedName is the name of the file that names the lost entries which an operator has given up.
const AcceptedName = "accepted"

// ReadAccepted reads the file AcceptedName of the bucket in dir. seed is the checksum seed of raft.state.
func ReadAccepted(fs vfs.FS, dir string, seed uint32) (segment.Accepted, error) {
	f, err := fs.Open(path.Join(dir, AcceptedName), vfs.Read)
	if errors.Is(err, vfs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	size, err := f.Size()
	b := make([]byte, min(size, segment.AcceptedMax))
	if err == nil {
		if _, err = f.ReadAt(b, 0); errors.Is(err, io.EOF) {
			err = nil
		}
	}
	return segment.DecodeAccepted(seed, b), errors.Join(err, f.Close())
}

// IsGivenUp says whether a frame that can't be read is among the entries that an operator has given up. Recovery does
// not read what the index files cover, so such a frame may be in no corrupt range. If in doubt, it returns false.
func (b *Bucket) IsGivenUp(pos segment.Position) bool {
	if len(b.accepted) == 0 {
		return false
	}
	n := int(pos.Place(0).Segment) - 1
	entry, at, err := b.lastBefore(n, pos.Offset+1)
	if err != nil {
		return false
	}
	scan, err := segment.NewScanner(pos.Segment, int64(segment.FrameHead+b.DataMax()))
	for err == nil && at <= pos.Offset {
		if f, flaw, err := scan.FrameOf(at, entry, b.termOf(entry)); err == nil && flaw == nil {
			entry, at = entry+1, at+f.Size
			continue
		}
		i := slices.IndexFunc(b.accepted, func(r segment.Run) bool { return r.First <= entry && entry <= r.Last })
		if i < 0 {
			return false
		}
		entry = b.accepted[i].Last + 1
		if b.segmentOf(entry) > n {
			return true
		}
		from := at
		_, err = scan.Search(from, func(_ int64, index uint64) bool { return index == entry },
			func(off int64, _ segment.Frame) bool { at = off; return false })
		if at == from || at > pos.Offset {
			return at > pos.Offset
		}
	}
	return false
}
