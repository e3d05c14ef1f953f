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
	for _, number := range slices.Backward(l.files) {
		f, s, err := l.open(number)
		if errors.Is(err, vfs.ErrNotExist) {
			continue // a server has removed it since
		}
		if err != nil {
			return End{}, err
		}
		h, _, flaw, err := s.scan.Header()
		if err = errors.Join(err, f.Close()); err != nil {
			return End{}, err
		}
		if flaw == nil && h.Base <= l.Commit {
			if err := l.skipTo(number); err != nil {
				return End{}, err
			}
			break
		}
	}
	err = l.Walk(passer{})
	return End{Term: l.lastTerm, Index: l.last, Commit: l.Commit}, err
}

// passer is a [Visitor] that ignores everything.
type passer struct{}

func (passer) Segment(*Segment) error            { return nil }
func (passer) Frame(int64, *segment.Frame) error { return nil }
func (passer) Corruption(*Corruption) error      { return nil }
