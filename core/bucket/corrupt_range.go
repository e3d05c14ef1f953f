package bucket

import (
	"fmt"
	"slices"

	"sierradb/core/event"
	"sierradb/core/segment"
)

// A corrupt range is a run of committed entries that can't be read. Recovery steps over the range, and then finds out
// which events were lost: the next frame of a partition, or the next segment's table of sequences, says with which
// sequence the partition continues. A partition without such a proof is suspect: its latest events may be lost.
// Partitions that lost events, or are suspect, take no appends, because the next sequence, a version or the id of a
// retried event may be in the corrupt range.

// An operator can accept the loss, which gives up the entries. Their partitions then take appends again.

// CorruptRanges returns the corrupt ranges that recovery stepped over, in the order of the log, except those whose loss
// an operator has accepted.
func (b *Bucket) CorruptRanges() []event.CorruptRange {
	return slices.DeleteFunc(slices.Clone(b.corruptRanges), func(cr event.CorruptRange) bool { return cr.Accepted })
}

// IsWhole says whether the log has no corrupt range, not even an accepted one.
func (b *Bucket) IsWhole() bool { return len(b.corruptRanges) == 0 }

// lastLost returns the last entry that is lost in a corrupt range, or 0.
func (b *Bucket) lastLost() (entry uint64) {
	for i := range b.corruptRanges {
		entry = max(entry, b.corruptRanges[i].Last)
	}
	return entry
}

// Frozen returns why the bucket takes no appends until its files are repaired, or nil. A frozen bucket writes nothing,
// but its applied entries can be read.
func (b *Bucket) Frozen() error { return b.frozen }

// CorruptRange returns the corruption in which partition p has lost events, or may have lost some; nil if p has all its
// events. atEnd says that events may be missing after the last known event.
func (b *Bucket) CorruptRange(p event.PartitionID) (corruption error, atEnd bool) {
	if len(b.corruptRanges) == 0 {
		return nil, false
	}
	return b.index.Lost(p), b.suspect(p)
}

// suspect says whether the latest events of p may be lost.
func (b *Bucket) suspect(p event.PartitionID) bool {
	return b.suspects != nil && b.suspects[p] != 0
}

// addCorruptRange notes a range of lost entries, and makes the partitions suspect. All entries before the range must be
// applied.
func (b *Bucket) addCorruptRange(cr event.CorruptRange) {
	b.corruptRanges = append(b.corruptRanges, cr)
	b.indexCorruptRanges = append(b.indexCorruptRanges, b.index.AddCorruptRange(cr.Corruption(), cr.Accepted))
	if b.suspects == nil {
		b.suspects = make([]int32, len(b.nextSequences))
	}
	for p, n := range b.suspects {
		if p == b.opts.Partitions && b.opts.Format < segment.FormatCommitTimes {
			continue // a tool reads a store whose format has no own partition
		}
		if n == 0 || !cr.Accepted && b.corruptRanges[n-1].Accepted { // else events are missing since an earlier one
			b.suspects[p] = int32(len(b.corruptRanges))
		}
	}
}

// severalCorruptRanges is the error for events that were lost in one of several corrupt ranges, without telling in
// which. The embedded error describes the first of these ranges, and last is the number of the last.
type severalCorruptRanges struct {
	*event.CorruptionError
	last int
}

func (e *severalCorruptRanges) Unwrap() error { return e.CorruptionError }

// corruptRangesFrom returns the number by which the index knows the corrupt ranges from first to the latest, together.
func (b *Bucket) corruptRangesFrom(first int) int {
	last := len(b.corruptRanges) - 1
	return b.index.JoinCorruptRanges(b.indexCorruptRanges[first], b.indexCorruptRanges[last],
		&severalCorruptRanges{b.corruptRanges[first].Corruption(), last})
}

// goesOnWith says whether the next event of p can have sequence next. If p is suspect, next proves which events p has
// lost: goesOnWith records them, and p is no longer suspect.
func (b *Bucket) goesOnWith(p event.PartitionID, next event.Sequence) bool {
	have := b.nextSequences[p]
	if next == have {
		if b.suspects != nil {
			b.suspects[p] = 0
		}
		return true
	}
	if next < have || !b.suspect(p) {
		return false
	}
	n := int(b.suspects[p]) - 1
	b.suspects[p] = 0
	b.corruptRanges[n].Lost = append(b.corruptRanges[n].Lost, event.LostEvents{Partition: p, First: have, Last: next - 1})
	b.index.Lose(p, next, b.corruptRangesFrom(n))
	b.nextSequences[p] = next
	return true
}

// sequencesContinue says whether a segment's table of sequences can follow the log as it is now. With adopt set, the
// table is also taken as the proof of what suspect partitions have lost.
func (b *Bucket) sequencesContinue(table []segment.NextSequence, adopt bool) bool {
	for p, have := range b.nextSequences {
		p := event.PartitionID(p)
		said := segment.NextSequence{Partition: p}
		if len(table) > 0 && table[0].Partition == p {
			said, table = table[0], table[1:]
		}
		switch {
		case said.Unsure:
			continue
		case adopt:
			b.goesOnWith(p, said.Sequence)
		case said.Sequence != have && (said.Sequence < have || !b.suspect(p)):
			return false
		}
	}
	return len(table) == 0
}

// closeCorruptRanges notes which partitions are still suspect at the end of the log.
func (b *Bucket) closeCorruptRanges() {
	for p, n := range b.suspects {
		if n == 0 {
			continue
		}
		if cr := &b.corruptRanges[n-1]; cr.Accepted {
			b.suspects[p] = 0
		} else {
			cr.Unsure = append(cr.Unsure, event.PartitionID(p))
			b.index.Lose(event.PartitionID(p), 0, b.corruptRangesFrom(int(n)-1))
		}
	}
	b.report.Holes = b.CorruptRanges()
}

// freeze makes the bucket read-only until its files are repaired.
func (b *Bucket) freeze(why error) {
	b.frozen = why
	b.poison(why)
	b.opts.Hooks.Sometimes("recovery: bucket frozen")
}

// errFrozen returns the error for appends to a frozen bucket.
func errFrozen(cr *event.CorruptRange) error {
	return fmt.Errorf("the log can't be continued before it is repaired: %w", cr.Corruption())
}
