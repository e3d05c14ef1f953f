package bucket

import (
	"fmt"
	"slices"

	"sierradb/core/event"
)

// Broken describes an invariant of the bucket's fields that does not hold, or returns "". It changes nothing. Tests and
// the simulator call it.
func (b *Bucket) Broken() string {
	if b.failed != nil {
		return ""
	}
	// A question refreshes the tree of tallies, which could hide a stale sum from the bucket's own next question.
	unasked := b.tallies
	defer func() { b.tallies = unasked }()
	for i, level := range unasked.levels {
		b.tallies.levels[i] = slices.Clone(level)
	}
	var sum tally
	for i, s := range b.segs {
		t := b.tallyOf(i)
		sum.add(&t)
		if i < b.clean && s.dirty {
			return fmt.Sprintf("segment %d is dirty, and Unsynced begins behind it", s.number)
		}
	}
	if all := b.total(); all != sum {
		return fmt.Sprintf("the segments add up to %+v, and their tally is %+v", sum, all)
	}
	if b.clean > max(0, len(b.segs)-1) {
		return "Unsynced begins behind the last segment"
	}
	for i, s := range slices.Concat(b.segs, b.prepared) {
		if s.number != uint64(i)+1 {
			return fmt.Sprintf("segment %d has number %d", i, s.number)
		}
		if i >= len(b.segs)-1 {
			continue
		}
		// An append that replaces entries reserves its space first, and may then have to wait before it cuts the log.
		mayBeReplaced := b.segs[i+1].base > b.applied+1
		if s.stale || s.length != s.end && !mayBeReplaced {
			return fmt.Sprintf("segment %d is not the last, and has %d bytes with frames up to %d", s.number, s.length, s.end)
		}
	}
	for p, next := range b.nextSequences {
		if applied := b.index.NextSequence(event.PartitionID(p)); applied > next {
			return fmt.Sprintf("partition %d is applied up to %d and goes on at %d", p, applied, next)
		}
	}
	for i := 1; i < len(b.terms); i++ {
		if a, b := b.terms[i-1], b.terms[i]; a.First >= b.First || a.Term >= b.Term {
			return fmt.Sprintf("%+v comes before %+v", a, b)
		}
	}
	switch n := len(b.segs); {
	case b.applied > b.lastIndex:
		return fmt.Sprintf("entry %d is applied, and %d is the last", b.applied, b.lastIndex)
	case uint64(len(b.unapplied)-b.unappliedFrom) != b.lastIndex-b.applied:
		return fmt.Sprintf("%d entries are to be applied between %d and %d",
			len(b.unapplied)-b.unappliedFrom, b.applied, b.lastIndex)
	case len(b.terms) > 0 && b.terms[len(b.terms)-1].Term != b.lastTerm:
		return fmt.Sprintf("the last term is %d, or %+v", b.lastTerm, b.terms[len(b.terms)-1])
	case n > 0 && b.segs[n-1].nextIndex() != b.lastIndex+1:
		return fmt.Sprintf("the last segment goes on at %d behind %d", b.segs[n-1].nextIndex(), b.lastIndex)
	case b.applied > 0 && b.segmentOf(b.applied) != b.appliedSeg:
		return fmt.Sprintf("entry %d is in segment %d, not %d", b.applied, b.segmentOf(b.applied), b.appliedSeg)
	case len(b.corruptRanges) != len(b.indexCorruptRanges) || (b.suspects == nil) != (len(b.corruptRanges) == 0):
		return fmt.Sprintf("%d ranges are corrupt, %d in the index, and the suspects are %v", len(b.corruptRanges),
			len(b.indexCorruptRanges), b.suspects)
	}
	return ""
}
