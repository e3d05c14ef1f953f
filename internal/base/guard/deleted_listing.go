package guard

import (
	"fmt"

	"sierradb/core/event"
)

// CheckDeletedListing checks that a listing, which may be nil, is for a store with a cluster id and so many buckets.
func CheckDeletedListing(l *event.DeletedListing, cluster uint32, buckets int) error {
	switch {
	case l == nil:
		return nil
	case l.Since.Cluster != cluster:
		return fmt.Errorf("%w: it is one of another store, or of this one before a restore or a split, so the store can't "+
			"tell what was deleted since: read all events again", event.ErrWrongPosition)
	case len(l.Since.Places) != buckets || l.At.Bucket >= uint64(buckets):
		return Invalidf("the position is that of a store with another number of buckets")
	}
	return nil
}
