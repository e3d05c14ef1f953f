package backup

import (
	"fmt"
	"math"
	"slices"

	"sierradb/core/event"
	"sierradb/core/inspect"
)

// olderTail is the end of a bucket in the older backup that neither that backup knows to be committed nor the store
// confirms. The store may have replaced these entries, or they may have been acknowledged and then become corrupt. The
// zero value means that there are none.
type olderTail struct{ first, last uint64 }

// readTail finds the unconfirmed entries of the older backup. Frames are chained by their checksums, so the last frame
// confirms all earlier ones.
func (c *Copy) readTail(b event.BucketID) (olderTail, error) {
	last, crc, err := inspect.LastFrame(c.to, c.Identity, b, math.MaxUint64)
	if err != nil || last <= c.older {
		return olderTail{}, err
	}
	inStore, found, err := inspect.FrameCRC(c.from, c.Identity, b, last)
	if err != nil || found && inStore == crc {
		return olderTail{}, err
	}
	return olderTail{first: c.older + 1, last: last}, nil
}

// checkTail refuses to go on behind a corrupt range if that would leave unconfirmed entries of the older backup in
// front of newer ones. A restore would take them for committed, although they may never have been.
func (w *segmentWriter) checkTail(d *inspect.Corruption, older olderFrames) error {
	c, tail := w.copy, w.copy.tail
	if older.whole || tail.last == 0 {
		return nil
	}
	files, err := inspect.Segments(c.to, w.bucket.ID)
	if err != nil {
		return err
	}
	// No file of the store takes the place of a segment that lies wholly in the corrupt range. The older file may
	// have other entries than the range, because the entries that replaced the tail may have other sizes.
	isInRange := func(number uint64) bool {
		if number == d.Segment {
			return w.segment == nil || w.segment.Number != number
		}
		return number > d.Segment && (d.Next == 0 || number < d.Next)
	}
	keepsOlder := older.unplaced || d.Next > d.Segment && c.head.keep
	if keepsOlder || slices.ContainsFunc(files, isInRange) {
		w.refusal = fmt.Errorf("bucket %d is corrupt from entry %d on, and does not confirm the entries %d to %d of the "+
			"older backup: repair the store, or back up to a new directory", w.bucket.ID, d.First, tail.first, tail.last)
	}
	return nil
}
