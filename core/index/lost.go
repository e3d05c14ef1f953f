package index

import (
	"fmt"
	"math"
	"strconv"

	"sierradb/core/event"
)

// lostBit marks a number in the list of a source that is no ordinal: the event is lost, and the rest is the number of
// the gap that it is in.
const lostBit = 1 << 31

// gap is a run of lost events of one source.
type gap struct {
	first, next  uint64 // their numbers, next excluded
	corruptRange int
}

// corruptRange is a corrupt place of the log.
type corruptRange struct {
	before   uint32 // events that were added before it have lower ordinals
	why      error
	accepted bool // nobody waits for the events any more
}

// KeepWhole makes the index keep everything in one table in memory, which knows how to tell of lost events. It returns
// false if that is too late, because part of it is elsewhere.
func (x *Index) KeepWhole() bool {
	x.whole = x.whole || len(x.sealed)+len(x.files) == 0
	return x.whole
}

// AllowFiles ends what KeepWhole began. There must be no corrupt range.
func (x *Index) AllowFiles() { x.whole = false }

// AddCorruptRange notes that events may be lost between those that were added so far and those that
// follow, and returns the number of the corrupt range. why is the error for reads that need them. KeepWhole must have
// returned true.
func (x *Index) AddCorruptRange(why error, accepted bool) int {
	x.corruptRanges = append(x.corruptRanges, corruptRange{uint32(x.active.events()), why, accepted})
	return len(x.corruptRanges) - 1
}

// JoinCorruptRanges returns a number that stands for several corrupt ranges, of which nobody knows which one took an
// event. The first is named, why is its error.
func (x *Index) JoinCorruptRanges(first, last int, why error) int {
	if first == last {
		return first
	}
	x.corruptRanges = append(x.corruptRanges, corruptRange{x.corruptRanges[last].before, why,
		x.corruptRanges[first].accepted})
	return len(x.corruptRanges) - 1
}

// Lose notes that a corrupt range took the events of partition p from its next sequence up to next. If next is its next
// sequence already, the corrupt range may have taken some events. From then on, versions of the partition's streams may
// have gaps, and an event that is not found may be lost.
func (x *Index) Lose(p event.PartitionID, next event.Sequence, corrupt int) {
	if x.lost == nil {
		x.lost, x.missed = make(map[event.PartitionID]int), make(map[event.PartitionID]int)
	}
	x.lost[p] = corrupt
	if !x.corruptRanges[corrupt].accepted {
		x.missed[p] = corrupt
	}
	x.active.lose(&x.active.byPartition[p], uint64(next), corrupt)
}

// lose gives the numbers up to next to a corrupt range.
func (t *memtable) lose(s *source, next uint64, corrupt int) {
	first := s.next()
	if next <= first {
		return
	}
	t.gaps = append(t.gaps, gap{first, next, corrupt})
	for range next - first {
		t.lists.push(&s.list, lostBit|uint32(len(t.gaps)-1))
	}
}

// lostHere returns the error for events of a source that are lost, which says where a reader can go on. number is what
// the events are counted by.
func (x *Index) lostHere(s *source, g *gap, number string) error {
	t, next := x.active, g.next
	for next < s.next() {
		o := t.lists.take(nil, &s.list, next-s.start, 1, false)[0]
		if o&lostBit == 0 {
			break
		}
		next = t.gaps[o&^lostBit].next
	}
	return &event.LostError{
		What: fmt.Sprintf("%s %d is lost", number, g.first), Next: strconv.FormatUint(next, 10),
		Why: x.corruptRanges[g.corruptRange].why,
	}
}

// lostAfter returns the error of the corrupt range that may hide later events of a stream or partition,
// of which s is what is known. It is nil if an event after the corrupt range is known. lost is x.lost or x.missed.
func (x *Index) lostAfter(lost map[event.PartitionID]int, p event.PartitionID, s *source) error {
	n, ok := lost[p]
	if !ok {
		return nil
	}
	cr := &x.corruptRanges[n]
	if s != nil && s.count > 0 {
		if last := x.active.lists.last(&s.list); last&lostBit == 0 && last >= cr.before {
			return nil
		}
	}
	return fmt.Errorf("later events may be lost: %w", cr.why)
}

// lostIn returns the error of a corrupt range that may hide an event of partition p or, if any is set,
// of any partition.
func (x *Index) lostIn(p event.PartitionID, any bool) error {
	if len(x.missed) == 0 {
		return nil
	}
	n, ok := x.missed[p]
	if any {
		n, ok = math.MaxInt, true
		for _, h := range x.missed { //det:ok a minimum
			n = min(n, h)
		}
	}
	if !ok {
		return nil
	}
	return x.corruptRanges[n].why
}

// Lost returns the error of the last corrupt range that took, or may have taken, events of p. Like the answers of
// NextVersion and Find, it leaves out what is given up.
func (x *Index) Lost(p event.PartitionID) error {
	return x.lostIn(p, false)
}
