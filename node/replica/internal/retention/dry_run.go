package retention

import (
	"cmp"

	"sierradb/core/deletion"
	"sierradb/core/event"
)

// DryRun asks how many events some streams of a bucket would lose by a retention policy.
type DryRun struct {
	Prefix string
	After  event.StreamKey // the streams behind this one are counted
	Limit  int             // the most streams

	MaxLength uint64 // a stream keeps so many events; 0: all
	// Before is a time in milliseconds: a stream loses the events that were stored before it. It is no age, so that the
	// replica needs no opinion on the clock. With 0, no event is too old.
	Before int64

	At deletion.Moment // of the bucket's earlier answers to the same dry run; zero for the first
}

// Excess is the answer to a [DryRun].
type Excess struct {
	Streams []event.StreamEnd // Last is event.NoVersion in a stream that has no event left
	Losses  []uint64          // by stream: how many events it would lose
	IsWhole bool              // the log has no corrupt range, beside which the numbers may be too low

	HasEndedEarly bool // further streams follow, although these are fewer than the limit

	At deletion.Moment // for which the answer holds
}

// Count answers the dry run, and ends early after readsMax reads. It goes on behind a stream with an error, so that the
// cold reads of several streams are noted at once. SortStreams must have returned true, with nothing applied since.
func (d DryRun) Count(log Streams, readsMax int) (x Excess, err error) {
	x.IsWhole = log.IsWhole()
	keep := kept{length: d.MaxLength}
	if d.Before > 0 {
		through, err := log.StoredBefore(d.Before)
		if err != nil {
			return x, err
		}
		keep.behind = deletion.MarkOf(through)
	}
	x.Streams, err = log.Streams(nil, d.Prefix, d.After, d.Limit)
	if err != nil {
		return x, err
	}
	x.Losses = make([]uint64, len(x.Streams))
	readsEnd := log.IndexReads() + readsMax
	for i, s := range x.Streams {
		if i > 0 && log.IndexReads() >= readsEnd {
			return Excess{Streams: x.Streams[:i], Losses: x.Losses[:i], IsWhole: x.IsWhole, HasEndedEarly: true}, err
		}
		if s.Last == event.NoVersion {
			continue
		}
		first, failed := log.FirstVersion(s.Partition, s.Stream, s.Last+1)
		err = cmp.Or(err, failed)
		if first > s.Last {
			x.Streams[i].Last = event.NoVersion // leaving empty streams out here could take unbounded time to fill the list
			continue
		}
		wanted, failed := firstToKeep(log, s, first, keep)
		err = cmp.Or(err, failed)
		x.Losses[i] = uint64(wanted - first)
	}
	return x, err
}

// kept is what a retention policy leaves of each stream at one moment.
type kept struct {
	length uint64        // the newest events; 0: all
	behind deletion.Mark // the events behind this frame; 0: all
}

// firstToKeep returns the version, from first on, at which a stream has to begin. With an error it may be too low,
// which deletes nothing that should stay.
func firstToKeep(log Streams, s event.StreamEnd, first event.Version, keep kept) (event.Version, error) {
	next := s.Last + 1
	if keep.length > 0 {
		first = max(first, next-event.Version(min(keep.length, uint64(next))))
	}
	if keep.behind == 0 {
		return first, nil
	}
	return log.FirstBehind(s.Partition, s.Stream, first, next, keep.behind)
}
