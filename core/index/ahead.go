package index

import (
	"strings"

	"github.com/google/uuid"

	"sierradb/core/event"
)

// The leader looks up each given id and each stream of an append, in every file. One transaction may have thousands of
// both, and each lookup may wait for the disk. A replica that did all of this in one step would miss its heartbeats. So
// the lookups of a turn have a budget, and those of a large transaction are made ahead, in as many turns as it takes.

const (
	// turnReads is how many blocks the lookups of one turn may read: a quarter of a second on a network disk.
	turnReads = 256
	// probesEachRead is how many probes of cached filters count as one read.
	probesEachRead = 256
	// smallProbes is the most that the events of a transaction, times the files, may be without a lookup ahead.
	smallProbes = 64
)

// lookahead is what the files up to an entry say about the events of one transaction. That stays true whatever is added
// or merged later.
type lookahead struct {
	of      *event.Transaction // nil once all its events were looked up
	next    int                // event
	through uint64             // entry
	absent  map[idKey]bool     // ids that these files lack
	streams map[streamKey]uint64

	turnEnd int // the cost at which this turn is over
}

type idKey struct {
	partition event.PartitionID
	id        uuid.UUID
}

// Cost returns for how many reads all lookups so far count.
func (x *Index) Cost() int { return x.finder.Reads + x.finder.probes/probesEachRead }

// LookAhead has to return true before the ids and streams of a transaction are looked up. It returns false if the
// lookups of this turn are used up, and then goes on in the next turn. beginsTurn is set for the first call of a turn.
// With a nil transaction it only frees the memory of the last one.
func (x *Index) LookAhead(t *event.Transaction, beginsTurn bool) bool {
	a := &x.ahead
	if beginsTurn {
		a.turnEnd = x.Cost() + x.shape.turnReads
	}
	if a.of != t || t == nil {
		*a = lookahead{turnEnd: a.turnEnd}
		if t == nil || len(t.Events)*len(x.files) <= x.shape.smallProbes {
			return x.Cost() < a.turnEnd
		}
		a.of, a.through = t, x.Written()
		a.absent, a.streams = make(map[idKey]bool), make(map[streamKey]uint64)
	}
	for ; a.next < len(t.Events); a.next++ {
		if x.Cost() >= a.turnEnd {
			return false
		}
		if !x.lookAheadAt(t, &t.Events[a.next]) {
			break
		}
	}
	a.of = nil
	return true
}

// lookAheadAt looks up one event. It returns false if the leader will come no further than to this event, because its
// id is known or can't be looked up.
func (x *Index) lookAheadAt(t *event.Transaction, ev *event.NewEvent) bool {
	a := &x.ahead
	if ev.GivenID {
		if _, found, err := x.Find(ev.ID, t.Partition, false); found || err != nil {
			return false
		}
		a.absent[idKey{t.Partition, ev.ID}] = true
	}
	s := streamKey{t.Partition, event.StreamKey{Key: t.Key, ID: ev.Stream}}
	if _, done := a.streams[s]; done {
		return true
	}
	if _, known := x.nextInMemory(s, x.active.stream(s)); known {
		return true
	}
	if next, err := x.nextInFiles(s); err == nil {
		s.key.ID = strings.Clone(s.key.ID)
		a.streams[s] = next
	}
	return true
}
