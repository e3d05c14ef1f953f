package backup

import (
	"fmt"

	"sierradb/core/event"
	"sierradb/internal/recovery/inspect"
)

// olderTail is the end of a bucket in the older backup that neither that backup knows to be committed nor the store
// confirms. The store may have replaced these entries, or they may have been acknowledged and then become corrupt. The
// zero value means that there are none.
type olderTail struct {
	first, last uint64
	files       []uint64 // the segments of the older backup that may have these entries
}

// readTail finds the unconfirmed entries of the older backup, which has the segments files. Frames are chained by their
// checksums, so the last frame confirms all earlier ones.
func (c *Copy) readTail(b event.BucketID, files []uint64) (olderTail, error) {
	last, first := c.older.Last.Index, c.older.Commit+1
	if last < first {
		return olderTail{}, nil
	}
	if isConfirmed, err := c.older.Last.IsIn(c.from, c.Identity, b); err != nil || isConfirmed {
		return olderTail{}, err
	}
	from, err := inspect.SegmentOf(c.to, c.Identity, b, first)
	for len(files) > 0 && files[0] < from {
		files = files[1:]
	}
	return olderTail{first: first, last: last, files: files}, err
}

// check refuses to go on behind a corrupt range that keeps a segment of the tail from being replaced. Unconfirmed
// entries would stand in front of newer ones, and a restore would take them for committed.
func (t *olderTail) check(b event.BucketID, d *inspect.Corruption) error {
	for _, number := range t.files {
		if touches(d, number) {
			return fmt.Errorf("bucket %d is corrupt from entry %d on, and does not confirm the entries %d to %d of the "+
				"older backup: repair the store, or back up to a new directory", b, d.First, t.first, t.last)
		}
	}
	return nil
}
