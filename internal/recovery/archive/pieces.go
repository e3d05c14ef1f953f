package archive

import (
	"cmp"
	"slices"
	"sort"

	"sierradb/core/actor"
	"sierradb/core/deletion"
)

// pieces are those of one bucket. A visit holds up the bucket's appends, so nothing that it calls walks all pieces: it
// reads the summaries of segments, or goes on where the last visit has stopped.
type pieces struct {
	limits   Limits
	segments []segmentPieces // in ascending order
	obsolete sortedPieces    // another piece has all of their entries
	// dropped has the lowest clean marks of the obsolete pieces beyond the limit, whose names only a listing brings back.
	// It is noMarks if there are none.
	dropped marks
	recent  []written // in the order of listedBy

	last     Piece  // no entry is missing up to its end
	joinFrom uint64 // the segments before this one have nothing to join
	lookAt   int    // the index of the segment whose debt is read next
}

// Limits bound the work of a visit. With 0 they have their usual values.
type Limits struct {
	Segments int // whose pieces a visit looks at
	Obsolete int // pieces whose names a shipper keeps
}

// lookedMax is after how many pieces a visit looks at no further segment.
const lookedMax = 8192

// written is a piece that this shipper has stored.
type written struct {
	Piece
	listedBy actor.Instant // a listing that begins before this may lack the piece
}

// newPieces takes a listing, in the order of [Piece.compare]. It walks all pieces, so it belongs into a job.
func newPieces(listed []Piece, limits Limits) pieces {
	limits = Limits{Segments: cmp.Or(limits.Segments, 256), Obsolete: cmp.Or(limits.Obsolete, 4096)}
	ps := pieces{limits: limits, dropped: noMarks}
	for _, p := range listed {
		ps.add(p)
	}
	ps.whole()
	return ps
}

func (ps *pieces) findSegment(number uint64) (at int, found bool) {
	at = sort.Search(len(ps.segments), func(i int) bool { return ps.segments[i].number >= number })
	return at, at < len(ps.segments) && ps.segments[at].number == number
}

// reaching returns the first needed piece that ends with an entry or behind it.
func (ps *pieces) reaching(entry uint64) (p Piece, found bool) {
	at := sort.Search(len(ps.segments), func(i int) bool {
		list := ps.segments[i].list
		return list[len(list)-1].Last >= entry
	})
	if at == len(ps.segments) {
		return p, false
	}
	list := ps.segments[at].list
	return list[sort.Search(len(list), func(i int) bool { return list[i].Last >= entry })].Piece, true
}

// needs says whether a piece is known, and not obsolete.
func (ps *pieces) needs(p Piece) bool {
	needed, found := ps.reaching(p.Last)
	return found && needed == p
}

// whole returns the piece up to whose end no entry is missing, which is zero if the first entry is. next is the first
// entry that a later piece has, or 0 if there is none.
func (ps *pieces) whole() (last Piece, next uint64) {
	for {
		p, found := ps.reaching(ps.last.Last + 1)
		if !found || p.First > ps.last.Last+1 || p.Last <= ps.last.Last {
			return ps.last, p.First
		}
		ps.last = p
	}
}

// addWritten notes a piece that this shipper has stored.
func (ps *pieces) addWritten(p Piece, listedBy actor.Instant) {
	ps.recent = append(ps.recent, written{Piece: p, listedBy: listedBy})
	ps.add(p)
}

func (ps *pieces) add(p Piece) {
	at, found := ps.findSegment(p.Segment)
	if !found {
		ps.segments = slices.Insert(ps.segments, at, segmentPieces{number: p.Segment, clean: noMarks})
	}
	for _, s := range ps.segments[at].add(newStored(p)) {
		ps.addObsolete(s)
	}
	ps.joinFrom = min(ps.joinFrom, p.Segment)
}

// addObsolete keeps the names of the first pieces, since a retention lock releases the oldest objects first.
func (ps *pieces) addObsolete(s stored) {
	if at, found := ps.obsolete.find(s.Piece); found {
		ps.obsolete[at] = s
	} else {
		ps.obsolete = slices.Insert(ps.obsolete, at, s)
	}
	if n := ps.limits.Obsolete; len(ps.obsolete) > n {
		ps.dropped.lower(ps.obsolete[n].clean)
		ps.obsolete = ps.obsolete[:n]
	}
}

// remove notes that a piece does not exist. If it was needed, obsolete ones may be needed again, so a listing has to
// come before the next deletion.
func (ps *pieces) remove(p Piece) {
	ps.recent = slices.DeleteFunc(ps.recent, func(w written) bool { return w.Piece == p })
	if at, found := ps.obsolete.find(p); found {
		ps.obsolete = slices.Delete(ps.obsolete, at, at+1)
	}
	if !ps.needs(p) {
		return
	}
	at, _ := ps.findSegment(p.Segment)
	ps.segments[at].remove(p)
	if len(ps.segments[at].list) == 0 {
		ps.segments = slices.Delete(ps.segments, at, at+1)
	}
	if p.First == 1 {
		ps.last = Piece{}
	} else if p.First <= ps.last.Last {
		ps.last, _ = ps.reaching(p.First - 1)
	}
}

// expire drops the recent pieces that a listing must show if it begins now. No earlier listing may be under way.
func (ps *pieces) expire(now actor.Instant) {
	for len(ps.recent) > 0 && ps.recent[0].listedBy <= now {
		ps.recent = ps.recent[1:]
	}
}

// replace takes the pieces of a listing that began at some time. Those that were known keep their clean marks.
func (ps *pieces) replace(listed pieces, began actor.Instant) {
	ps.expire(began)
	listed.recent = ps.recent
	for _, w := range ps.recent {
		if !listed.needs(w.Piece) {
			listed.add(w.Piece)
		}
	}
	listed.joinFrom = ps.joinFrom
	known := ps.segments
	for i := range listed.segments {
		s := &listed.segments[i]
		for len(known) > 0 && known[0].number < s.number {
			known = known[1:]
		}
		isKnown := len(known) > 0 && known[0].number == s.number
		if !isKnown || known[0].digest != s.digest {
			listed.joinFrom = min(listed.joinFrom, s.number)
		}
		if isKnown {
			s.inherit(&known[0])
		}
	}
	listed.obsolete.inherit(ps.obsolete)
	listed.lookAt = ps.lookAt
	*ps = listed
}

// toJoin returns consecutive pieces that should become one of at most bytesMax, or nil if this visit finds none. No
// piece may be missing.
func (ps *pieces) toJoin(bytesMax int64) []stored {
	from, _ := ps.findSegment(ps.joinFrom)
	looked := 0
	for i := from; i < len(ps.segments); i++ {
		s := &ps.segments[i]
		ps.joinFrom = s.number
		if i-from == ps.limits.Segments || looked >= lookedMax {
			break
		}
		if parts := s.list.toJoin(bytesMax, i+1 < len(ps.segments)); parts != nil {
			return parts
		}
		looked += len(s.list)
	}
	return nil
}

// cleanMarks are the lowest clean marks of some pieces, or deletion.Never where there is no such piece.
type cleanMarks struct {
	owing    marks // of the needed ones that are known to owe deletions
	obsolete marks // of the obsolete ones that owe deletions, or are dropped
	needed   marks // of all needed ones: a segment may have got a debt since its last turn
}

// raiseMarks reads the debts of the next segments, and raises the clean marks of the pieces that owe nothing.
func (ps *pieces) raiseMarks(log Log) cleanMarks {
	var end deletion.Mark
	if log.IsWhole() {
		end = deletion.MarkOf(log.End())
	}
	for n, looked := 0, 0; n < min(len(ps.segments), ps.limits.Segments) && looked < lookedMax; n++ {
		ps.lookAt %= len(ps.segments)
		s := &ps.segments[ps.lookAt]
		s.raiseMarks(log, end)
		looked += len(s.list)
		ps.lookAt++
	}
	lowest := cleanMarks{owing: noMarks, obsolete: ps.dropped, needed: noMarks}
	for i := range ps.segments {
		s := &ps.segments[i]
		lowest.needed.lower(s.clean)
		lowest.owing.lowerOwing(s.clean, s.debt)
	}
	for i := range ps.obsolete {
		s := &ps.obsolete[i]
		debt := debtOf(log, s.Segment)
		s.raiseMark(debt, end)
		lowest.obsolete.lowerOwing(s.clean, debt)
	}
	return lowest
}

// toPurge returns a needed piece that is clean up to from, and may have content that a record of a scope up to
// through has deleted.
func (ps *pieces) toPurge(in scope, from, through deletion.Mark) (_ stored, found bool) {
	for i := range ps.segments {
		s := &ps.segments[i]
		due := min(s.debt[in], through)
		if s.clean[in] >= due {
			continue
		}
		for _, piece := range s.list {
			if from <= piece.clean[in] && piece.clean[in] < due {
				return piece, true
			}
		}
	}
	return stored{}, false
}
