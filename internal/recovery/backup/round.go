package backup

import (
	"math"

	"sierradb/core/event"
	"sierradb/internal/recovery/inspect"
)

// A backup runs in rounds. Each round takes a cut, and copies all buckets up to it. One round is enough, unless the
// server changes what the cut describes before that is copied. A later round writes only what has changed, but it
// reads the headers of all segments again, and the last segment of each bucket in the store and in the target.

// roundsMax is the number of rounds with a cut. One more round copies each log to its end, so a backup always ends.
const roundsMax = 8

// round is the state of a round. A restore has a single one, without a cut.
type round struct {
	number  int          // from 0
	cut     *inspect.Cut // nil: there is none
	seeking bool         // the cut is not found yet
	repeat  bool         // another round must follow

	// copiedCompacted has the buckets of which a packed segment or an index file was copied, which may reflect any
	// deletion so far. It outlasts a reading of the bucket, since a second reading passes over those files.
	copiedCompacted map[event.BucketID]bool
}

// noteCompacted adds a bucket to copiedCompacted.
func (r *round) noteCompacted(b event.BucketID) {
	if r.cut != nil {
		r.copiedCompacted[b] = true
	}
}

// beginRound begins a round of a backup.
func (c *Copy) beginRound(number int) {
	c.Buckets = nil
	c.round = round{number: number, copiedCompacted: make(map[event.BucketID]bool)}
	c.Uncut = number == roundsMax
	if !c.Uncut {
		c.round.cut = inspect.NewCut(c.from, c.Identity)
		c.round.seeking = true
	}
}

// stopAtCut makes a log end where the copy has to end, and returns that entry; math.MaxUint64 stands for the log's end.
func (c *Copy) stopAtCut(log *inspect.Log) uint64 {
	if c.round.cut == nil {
		return math.MaxUint64
	}
	last, _, ok := c.round.cut.End(log.Bucket)
	if !ok || last < c.older.Commit { // a follower may have caught up with the older backup only since the cut
		return math.MaxUint64
	}
	log.StopBehind(last)
	return last
}

// checkCut asks for another round if the bucket that was just copied does not show the moment of the cut.
func (c *Copy) checkCut(b *Bucket, r *logCopy) error {
	cut := c.round.cut
	if cut == nil {
		return nil
	}
	// A crash or a new leader may have replaced entries that were not committed. The crc stands for the whole log.
	index, crc, ok := cut.End(b.ID)
	last, _, lastCRC := r.log.Last()
	isAtCut := ok && index == last && crc == lastCRC
	if !isAtCut && len(b.Corruption) == 0 { // corruption may hide the cut in every round
		c.round.repeat = true
	}
	if c.round.repeat || !c.round.copiedCompacted[b.ID] {
		return nil
	}
	// The file may lack content whose deletion record is behind the cut.
	var err error
	c.round.repeat, err = cut.HasLaterDeletion(b.ID)
	return err
}
