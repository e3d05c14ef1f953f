package linear

import (
	"fmt"
	"slices"

	"sierradb/core/event"
	"sierradb/sim/plan"
)

// seenEvent is an event that an answer showed, with the append that made it.
type seenEvent struct {
	Event
	append *Append
	item   int // which of its events
}

// seen is all that clients saw of one partition: which event stands where, from
// acknowledgements and reads alone. What a client sees of an event's place never
// changes, so two answers that disagree are wrong by themselves.
type seen struct {
	partition event.PartitionID
	lost      bool      // events were lost: nothing is noted
	landed    []*Append // of all partitions, by number
	byName    map[string]*seenEvent
	at        map[uint64]*seenEvent // by sequence
	byID      map[string]*seenEvent

	length  int                       // events from sequence 0 on without a gap
	streams map[event.StreamKey][]int // sequences by version
	all     []int                     // the sequences themselves: the partition as if it were a stream
}

func newSeen(p event.PartitionID, landed []*Append, lost bool) *seen {
	return &seen{partition: p, lost: lost, landed: landed, byName: make(map[string]*seenEvent),
		at: make(map[uint64]*seenEvent), byID: make(map[string]*seenEvent)}
}

// add takes one event of an answer.
func (s *seen) add(r *Request, shown Event) error {
	if s.lost {
		return nil
	}
	e := seenEvent{Event: shown}
	e.Partition = 0 // acknowledgements of some commands don't tell it
	n, _, ok := plan.ParseEventName(e.Name)
	if !ok || n >= len(s.landed) {
		return fmt.Errorf("%s shows event %q, which nobody asked for", r, e.Name)
	}
	e.append = s.landed[n]
	e.item = slices.IndexFunc(e.append.Events, func(ev event.NewEvent) bool { return ev.Name == e.Name })
	if e.item < 0 {
		return fmt.Errorf("%s shows event %q, which nobody asked for", r, e.Name)
	}
	if e.append.Partition != s.partition {
		return fmt.Errorf("%s shows %s in partition %d, it belongs into %d", r, e.Name, s.partition, e.append.Partition)
	}
	if old := s.byName[e.Name]; old != nil {
		if *old != e {
			return fmt.Errorf("%s shows %s at sequence %d, version %d with id %s, it was seen at sequence %d, "+
				"version %d with id %s",
				r, e.Name, e.Sequence, e.Version, e.ID, old.Sequence, old.Version, old.ID)
		}
		return nil
	}
	if old := s.at[e.Sequence]; old != nil {
		return fmt.Errorf("%s shows %s at sequence %d of partition %d, where %s was seen",
			r, e.Name, e.Sequence, s.partition, old.Name)
	}
	if old := s.byID[e.ID]; old != nil {
		return fmt.Errorf("%s shows event id %s at sequence %d of partition %d, it was seen at %d",
			r, e.ID, e.Sequence, s.partition, old.Sequence)
	}
	s.byName[e.Name], s.at[e.Sequence], s.byID[e.ID] = &e, &e, &e
	return nil
}

// addAck takes the acknowledgement of an append.
func (s *seen) addAck(a *Append, r *Request) error {
	if s.lost {
		return nil
	}
	if other := s.landed[a.Number]; other != a {
		return fmt.Errorf("%s is acknowledged, but %s is what landed", a, other)
	}
	if len(r.Events) != len(a.Events) || r.Count != uint64(len(a.Events)) {
		return fmt.Errorf("%s is answered with %d events and says that there are %d, it has %d",
			r, len(r.Events), r.Count, len(a.Events))
	}
	for _, e := range r.Events {
		if err := s.add(r, e); err != nil {
			return err
		}
	}
	return nil
}

// addEvent takes an event as reads show it.
func (s *seen) addEvent(r *Request, e Event) error {
	if e.Partition != uint64(s.partition) {
		return fmt.Errorf("%s shows an event of partition %d, expected partition %d", r, e.Partition, s.partition)
	}
	return s.add(r, e)
}

// order puts what was seen in order and judges what needs no search: no gap, versions
// as counted, transactions whole, expectations kept where an append landed, nothing
// there that was refused.
func (s *seen) order() error {
	s.streams = make(map[event.StreamKey][]int)
	for s.at[uint64(s.length)] != nil {
		e := s.at[uint64(s.length)]
		stream := event.StreamKey{Key: e.append.Key, ID: e.append.Events[e.item].Stream}
		if want := len(s.streams[stream]); e.Version != uint64(want) {
			return fmt.Errorf("%s at sequence %d of partition %d was seen with version %d, it is event %d of its stream",
				e.Name, s.length, s.partition, e.Version, want)
		}
		if want := e.append.Events[e.item].Expected; !want.Holds(event.Version(e.Version)) {
			return fmt.Errorf("%s landed at version %d, but expected its stream at %s", e.Name, e.Version, want)
		}
		s.streams[stream] = append(s.streams[stream], s.length)
		s.all = append(s.all, s.length)
		s.length++
	}
	if s.length < len(s.at) {
		return fmt.Errorf("of partition %d %d events were seen, but sequence %d never", s.partition, len(s.at), s.length)
	}
	for at := range s.length {
		e := s.at[uint64(at)]
		for i := range e.append.Events {
			other := s.byName[e.append.Events[i].Name]
			if other == nil || other.Sequence-uint64(other.item) != e.Sequence-uint64(e.item) {
				return fmt.Errorf("%s was seen in parts: %s at sequence %d", e.append, e.Name, e.Sequence)
			}
		}
		if e.append.refused() {
			return fmt.Errorf("%s was seen at sequence %d, but every attempt was answered that it was not done",
				e.append, e.Sequence)
		}
	}
	return nil
}

// first is the sequence of an append's first event; landed says whether it was seen
// at all.
func (s *seen) first(a *Append) (sequence int, landed bool) {
	e := s.byName[a.Events[0].Name]
	if e == nil || e.append != a {
		return 0, false // or a variant of it was seen
	}
	return int(e.Sequence), true
}

// lengths is a range of lengths of a partition, both ends included; empty when lo is
// above hi.
type lengths struct{ lo, hi int }

// noLength is the empty range.
var noLength = lengths{1, 0}

func (a lengths) and(b lengths) lengths { return lengths{max(a.lo, b.lo), min(a.hi, b.hi)} }

// anyLength is every length.
func (s *seen) anyLength() lengths { return lengths{0, s.length} }

// exactly returns the lengths of the partition at which n of the events at these
// sequences are there.
func (s *seen) exactly(sequences []int, n uint64) lengths {
	return s.atLeast(sequences, n).and(s.atMost(sequences, n))
}

func (s *seen) atLeast(sequences []int, n uint64) lengths {
	switch {
	case n > uint64(len(sequences)):
		return noLength
	case n == 0:
		return s.anyLength()
	}
	return lengths{sequences[n-1] + 1, s.length}
}

func (s *seen) atMost(sequences []int, n uint64) lengths {
	if n >= uint64(len(sequences)) {
		return s.anyLength()
	}
	return lengths{0, sequences[n]}
}
