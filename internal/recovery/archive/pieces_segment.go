package archive

import (
	"slices"

	"sierradb/core/actor"
	"sierradb/core/deletion"
)

// stored is a piece that a shipper has written, or has found in a listing.
type stored struct {
	Piece
	// clean has at least the marks of the name. Each rises with the log while no deletion of its scope concerns the
	// piece's segment.
	clean marks
}

func newStored(p Piece) stored {
	return stored{Piece: p, clean: marks{allDeletions: p.Clean, erasures: p.CleanOfErasures()}}
}

// raiseMark takes the last records that concern the piece's segment, in a log with some end.
func (s *stored) raiseMark(debt marks, end deletion.Mark) {
	for in := range scopes {
		if s.clean[in] >= debt[in] {
			s.clean.raise(in, end)
		}
	}
}

func (s *stored) digest() uint64 {
	entries := actor.Mix(actor.Mix(actor.Mix(s.First)+s.Last) + uint64(s.CRC))
	return actor.Mix(actor.Mix(entries+uint64(s.Clean)) + uint64(s.Erased))
}

// segmentPieces are the needed pieces of one segment, with their summary.
type segmentPieces struct {
	number uint64
	list   sortedPieces // never empty; both their first and their last entries ascend
	digest uint64       // of their names
	clean  marks        // the lowest of theirs
	debt   marks        // the last records that concerned the segment at its last turn
}

// add returns the pieces that are obsolete now, which may be the new one.
func (s *segmentPieces) add(p stored) (obsolete []stored) {
	at, isKnown := s.list.find(p.Piece)
	if at > 0 && s.list[at-1].Last >= p.Last {
		return []stored{p}
	}
	end := at
	for end < len(s.list) && s.list[end].Last <= p.Last {
		s.digest -= s.list[end].digest()
		end++
	}
	if !isKnown {
		obsolete = slices.Clone(s.list[at:end])
	}
	s.list = slices.Replace(s.list, at, end, p)
	s.digest += p.digest()
	s.clean.lower(p.clean)
	if end > at {
		s.clean = s.list.lowestClean()
	}
	return obsolete
}

func (s *segmentPieces) remove(p Piece) {
	at, _ := s.list.find(p)
	s.digest -= s.list[at].digest()
	s.list = slices.Delete(s.list, at, at+1)
	s.clean = s.list.lowestClean()
}

// inherit takes over what was known of the segment before a listing.
func (s *segmentPieces) inherit(known *segmentPieces) {
	if s.digest == known.digest {
		*s = *known
		return
	}
	s.list.inherit(known.list)
	s.clean, s.debt = s.list.lowestClean(), known.debt
}

func (s *segmentPieces) raiseMarks(log Log, end deletion.Mark) {
	s.debt = debtOf(log, s.number)
	for i := range s.list {
		s.list[i].raiseMark(s.debt, end)
	}
	s.clean = s.list.lowestClean()
}

// sortedPieces are in the order of [Piece.compare].
type sortedPieces []stored

func (ps sortedPieces) find(p Piece) (at int, found bool) {
	return slices.BinarySearchFunc(ps, p, func(s stored, p Piece) int { return s.compare(p) })
}

func (ps sortedPieces) lowestClean() marks {
	lowest := noMarks
	for i := range ps {
		lowest.lower(ps[i].clean)
	}
	return lowest
}

// inherit takes over the clean marks of the pieces that were known.
func (ps sortedPieces) inherit(known sortedPieces) {
	for i := range ps {
		for len(known) > 0 && known[0].compare(ps[i].Piece) < 0 {
			known = known[1:]
		}
		if len(known) > 0 && known[0].Piece == ps[i].Piece {
			ps[i] = known[0]
		}
	}
}

// A join takes joinCount pieces of a segment that still grows. It takes up to joinCountMax if one of them is larger
// than all the others together, or else a large piece at regular intervals would prevent every join.
const (
	joinCount    = 16
	joinCountMax = 4 * joinCount
)

// toJoin returns consecutive pieces of a segment that should become one of at most bytesMax, or nil. While the segment
// grows, no piece may have more than half of the bytes. So each join at least doubles the size of the piece that a
// frame is in, and the frame is written only a few times.
func (ps sortedPieces) toJoin(bytesMax int64, isSealed bool) []stored {
	for i := range ps {
		var bytes, largest int64
		n := 0
		for _, s := range ps[i:min(i+joinCountMax, len(ps))] {
			if bytes+s.Bytes > bytesMax {
				break
			}
			bytes += s.Bytes
			largest = max(largest, s.Bytes)
			n++
			if n >= joinCount && (isSealed || 2*largest <= bytes) {
				return ps[i : i+n]
			}
		}
		if isSealed && n > 1 {
			return ps[i : i+n]
		}
	}
	return nil
}
