package index

import (
	"bytes"
	"slices"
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
	// smallProbes is the most filters that a transaction may probe without a lookup ahead.
	smallProbes = 64
)

// lookahead is what the files up to an entry say about the events of one transaction. That stays true whatever is added
// or merged later.
type lookahead struct {
	of      *event.Transaction // nil once all its events were looked up
	id      uuid.UUID          // of that transaction, since a session reuses its memory for the next one
	ids     idPass
	next    int    // event whose stream is to be looked up
	through uint64 // entry
	streams map[streamKey]uint64

	turnEnd int // the cost at which this turn is over
}

// An idPass asks one file after another, the oldest first, for all ids in their order. So neighbouring ids share the
// read of a filter, whereas random ids in the order of the events would each need their own.
type idPass struct {
	partition event.PartitionID
	sorted    []uuid.UUID
	mayExist  []bool // by id: a file has it, or could not be read
	through   uint64 // the files up to this entry lack the other ids
	file      uint64 // the last entry of the file that is being asked
	next      int    // id
}

func compareIDs(a, b uuid.UUID) int { return bytes.Compare(a[:], b[:]) }

// absentThrough returns the entry up to which the files are known to lack an id.
func (s *idPass) absentThrough(p event.PartitionID, id uuid.UUID) uint64 {
	if i, ok := slices.BinarySearchFunc(s.sorted, id, compareIDs); ok && p == s.partition && !s.mayExist[i] {
		return s.through
	}
	return 0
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
	if a.of != t || t == nil || a.id != t.ID {
		*a = lookahead{turnEnd: a.turnEnd}
		if x.Cost() >= a.turnEnd {
			return false
		}
		if t == nil || x.planProbes(t) <= x.shape.smallProbes {
			return true
		}
		if first := &t.Events[0]; first.GivenID {
			// The leader comes no further than to an id that is known, as in a retry, or that can't be looked up.
			if _, found, err := x.Find(first.ID, t.Partition, false); found || err != nil {
				return true
			}
		}
		a.of = t
		a.id = t.ID
		a.through = x.Written()
		a.ids = newIDPass(t)
		a.streams = make(map[streamKey]uint64)
	}
	if !x.lookAheadAtIDs() {
		return false
	}
	for ; a.next < len(t.Events); a.next++ {
		if x.Cost() >= a.turnEnd {
			return false
		}
		x.lookAheadAtStream(streamKey{t.Partition, event.StreamKey{Key: t.Key, ID: t.Events[a.next].Stream}})
	}
	a.of = nil
	return true
}

func newIDPass(t *event.Transaction) idPass {
	var ids []uuid.UUID
	for i := range t.Events {
		if t.Events[i].GivenID {
			ids = append(ids, t.Events[i].ID)
		}
	}
	slices.SortFunc(ids, compareIDs)
	return idPass{partition: t.Partition, sorted: ids, mayExist: make([]bool, len(ids))}
}

// lookAheadAtIDs goes on with the ids, and returns false if the turn is over before it has asked all files.
func (x *Index) lookAheadAtIDs() bool {
	s, r := &x.ahead.ids, &x.finder
	for _, f := range x.files {
		if f.Entry <= s.through {
			continue
		}
		if s.file != f.Entry { // a merge with older files, which were asked already, keeps the last entry
			s.file, s.next = f.Entry, 0
		}
		for ; s.next < len(s.sorted); s.next++ {
			if x.Cost() >= x.ahead.turnEnd {
				return false
			}
			r.want(appendIDKey(r.spare(), &s.sorted[s.next]))
			if _, _, found, err := r.find(f, s.partition, false); found || err != nil {
				s.mayExist[s.next] = true
			}
		}
		s.through = f.Entry
	}
	return true
}

// lookAheadAtStream looks up the stream of one event.
func (x *Index) lookAheadAtStream(s streamKey) {
	a := &x.ahead
	if _, done := a.streams[s]; done {
		return
	}
	if _, known := x.nextInMemory(s, x.active.stream(s)); known {
		return
	}
	if next, err := x.nextInFiles(s); err == nil {
		s.key.ID = strings.Clone(s.key.ID)
		a.streams[s] = next
	}
}
