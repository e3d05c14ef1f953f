package inspect

import (
	"errors"
	"slices"

	"sierradb/core"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/vfs"
)

// End is where a log ends.
type End struct {
	Term, Index uint64 // of its last entry
	Commit      uint64 // up to which entry it is known to be committed
}

// ReadEnd returns where the log of a bucket ends. To save time, it starts at the last segment that begins with a
// committed entry.
func ReadEnd(fs vfs.FS, id core.Identity, b event.BucketID) (End, error) {
	l, err := Open(fs, id, b)
	if err != nil {
		return End{}, err
	}
	if err := l.skipToEntry(l.Commit); err != nil {
		return End{}, err
	}
	err = l.Walk(passer{})
	return End{Term: l.last.Term, Index: l.last.Index, Commit: l.Commit}, err
}

// skipToEntry makes the walk start at the segment that has an entry, or at an earlier one.
func (l *Log) skipToEntry(index uint64) error {
	number, err := l.segmentOf(index)
	if err != nil || number == 0 {
		return err
	}
	return l.skipTo(number)
}

// SegmentOf returns the last segment of a bucket that has a valid header and begins no later than an entry, or 0.
func SegmentOf(fs vfs.FS, id core.Identity, b event.BucketID, index uint64) (uint64, error) {
	files, err := Segments(fs, b)
	if err != nil {
		return 0, err
	}
	l := &Log{Bucket: b, fs: fs, identity: id, files: files}
	return l.segmentOf(index)
}

func (l *Log) segmentOf(index uint64) (uint64, error) {
	for _, number := range slices.Backward(l.files) {
		h, flaw, err := l.headerOf(number)
		if errors.Is(err, vfs.ErrNotExist) {
			continue // a server has removed it since
		}
		if err != nil {
			return 0, err
		}
		if flaw == nil && h.Base <= index {
			return number, nil
		}
	}
	return 0, nil
}

func (l *Log) headerOf(number uint64) (h segment.Header, flaw, err error) {
	f, s, err := l.open(number)
	if err != nil {
		return h, nil, err
	}
	h, _, flaw, err = s.scan.Header()
	return h, flaw, errors.Join(err, f.Close())
}

// passer is a [Visitor] that ignores everything.
type passer struct{}

func (passer) Segment(*Segment) error            { return nil }
func (passer) Frame(int64, *segment.Frame) error { return nil }
func (passer) Corruption(*Corruption) error      { return nil }
