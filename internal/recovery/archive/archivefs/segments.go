package archivefs

import (
	"crypto/sha256"
	"slices"

	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/recovery/archive"
)

// SegmentID names a segment of a store.
type SegmentID struct {
	Bucket event.BucketID
	Number uint64
}

// A Segment is what the names of its pieces say about it.
type Segment struct {
	SegmentID
	Before, End archive.End // the entry before its first one, and its last one
	Bytes       int64       // of its frames
	// Pieces is a hash of the names of its pieces. A purge changes these names, but no checksum of a frame.
	Pieces [sha256.Size]byte
}

// Segments returns the segments of a log in ascending order, and whether no gap is known in it. It sends no request.
func (fs *FS) Segments(b event.BucketID) (list []Segment, isWhole bool) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	l := fs.logs[b]
	end := l.end
	for _, p := range slices.Backward(l.parts) {
		if len(list) == 0 || list[len(list)-1].Number != p.Segment {
			list = append(list, Segment{SegmentID: SegmentID{b, p.Segment}, End: end, Bytes: p.Offset + p.used})
		}
		end = p.Before()
		s := &list[len(list)-1]
		s.Before = end
		s.Pieces = sha256.Sum256(append(s.Pieces[:], p.Name()...))
	}
	slices.Reverse(list)
	return list, len(l.gaps) == 0
}

// End returns the last entry of a log.
func (fs *FS) End(b event.BucketID) archive.End { return fs.logs[b].end }

// Has reports whether a log has an entry, and therefore all entries that came before it in its history.
func (fs *FS) Has(b event.BucketID, entry archive.End) (has bool, err error) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	l := fs.logs[b]
	if entry.Index == 0 || entry == l.end {
		return true, nil
	}
	for entry.Index < l.end.Index {
		i := slices.IndexFunc(l.parts, func(p part) bool { return p.First <= entry.Index+1 && entry.Index < p.Last })
		if i < 0 {
			break
		}
		content, err := fs.fetch(l, l.parts[i].Piece)
		if err == nil {
			err = content.Walk(func(_ int64, f *segment.Frame) error {
				has = has || entry.IsContinuedBy(f)
				return nil
			})
		}
		if !isLost(err) {
			return has, err
		}
		if err := fs.list(l); err != nil {
			return false, err
		}
	}
	return false, nil
}
