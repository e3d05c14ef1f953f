package inspect

import (
	"math"

	"sierradb/core"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/vfs"
)

// FindLast returns the index of the last entry of a log whose frame is wanted, or 0. It reads whole segments, from the
// last one back to the one that has this entry. Corruption in those is an error.
func FindLast(fs vfs.FS, id core.Identity, b event.BucketID, isWanted func(*segment.Frame) bool) (uint64, error) {
	number, err := SegmentOf(fs, id, b, math.MaxUint64)
	finder := &lastFinder{isWanted: isWanted}
	for ; number > 0 && finder.index == 0 && err == nil; number-- {
		var l *Log
		if l, err = Open(fs, id, b); err == nil {
			err = l.skipTo(number)
		}
		if err == nil {
			_, err = l.Step(finder)
		}
	}
	return finder.index, err
}

// lastFinder is the [Visitor] of FindLast.
type lastFinder struct {
	passer
	isWanted func(*segment.Frame) bool
	index    uint64
}

func (*lastFinder) Corruption(c *Corruption) error { return &c.CorruptionError }

func (l *lastFinder) Frame(_ int64, f *segment.Frame) error {
	if l.isWanted(f) {
		l.index = f.Entry.Index
	}
	return nil
}
