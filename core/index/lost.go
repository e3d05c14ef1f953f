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
	first, next uint64 // their numbers, next excluded
	hole        int
}

// hole is a damaged place of the log.
type hole struct {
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

// AllowFiles ends what KeepWhole began. There must be no hole.
func (x *Index) AllowFiles() { x.whole = false }

// AddHole notes that events may be lost between those that were added so far and those that
// follow, and returns the number of the hole. why is the error for reads that need them. KeepWhole must have returned
// true.
func (x *Index) AddHole(why error, accepted bool) int {
	x.holes = append(x.holes, hole{uint32(x.active.events()), why, accepted})
	return len(x.holes) - 1
}

// JoinHoles returns a number that stands for several holes, of which nobody knows which one took an event. The first is
// named, why is its error.
func (x *Index) JoinHoles(first, last int, why error) int {
	if first == last {
		return first
	}
	x.holes = append(x.holes, hole{x.holes[last].before, why, x.holes[first].accepted})
	return len(x.holes) - 1
}

// Lose notes that a hole took the events of partition p from its next sequence up to next. If next is its next sequence
// already, the hole may have taken some events. From then on, versions of the partition's streams may have gaps, and an
// event that is not found may be lost.
func (x *Index) Lose(p event.PartitionID, next event.Sequence, hole int) {
	if x.lost == nil {
		x.lost, x.missed = make(map[event.PartitionID]int), make(map[event.PartitionID]int)
	}
	if x.lost[p] = hole; !x.holes[hole].accepted {
		x.missed[p] = hole
	}
	x.active.lose(&x.active.byPartition[p], uint64(next), hole)
}

// lose gives the numbers up to next to a hole.
func (t *memtable) lose(s *source, next uint64, hole int) {
	first := s.next()
	if next <= first {
		return
	}
	t.gaps = append(t.gaps, gap{first, next, hole})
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
		What: fmt.Sprintf("%s %d is lost", number, g.first), Next: strconv.FormatUint(next, 10), Why: x.holes[g.hole].why,
	}
}

// lostAfter returns the error of the hole that may hide later events of a stream or partition,
// of which s is what is known. It is nil if an event after the hole is known. lost is x.lost or x.missed.
func (x *Index) lostAfter(lost map[event.PartitionID]int, p event.PartitionID, s *source) error {
	n, ok := lost[p]
	if !ok {
		return nil
	}
	h := &x.holes[n]
	if s != nil && s.count > 0 {
		if last := x.active.lists.last(&s.list); last&lostBit == 0 && last >= h.before {
			return nil
		}
	}
	return fmt.Errorf("later events may be lost: %w", h.why)
}

// lostIn returns the error of a hole that may hide an event of partition p or, if any is set,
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
	return x.holes[n].why
}

// Lost returns the error of the last hole that took, or may have taken, events of p. Like the answers of
// NextVersion and Find, it leaves out what is given up.
func (x *Index) Lost(p event.PartitionID) error {
	return x.lostIn(p, false)
}
