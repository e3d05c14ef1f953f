package archive

import (
	"slices"

	"sierradb/core/actor"
	"sierradb/core/deletion"
)

// stored is a piece that a shipper has written, or has found in a listing.
type stored struct {
	Piece
	// clean is at least Piece.Clean. It rises with the log while no deletion concerns the piece's segment.
	clean      deletion.Mark
	listedBy   actor.Instant // a listing that begins before this may lack the piece
	isObsolete bool          // another piece has all of its entries
}

// pieces are those of one bucket, in the order of [Piece.compare].
type pieces []stored

func (ps pieces) find(p Piece) (at int, found bool) {
	return slices.BinarySearchFunc(ps, p, func(s stored, p Piece) int { return s.compare(p) })
}

// add notes a piece that was written.
func (ps *pieces) add(s stored) {
	if at, found := ps.find(s.Piece); found {
		(*ps)[at] = s
	} else {
		*ps = slices.Insert(*ps, at, s)
	}
	ps.markObsolete()
}

func (ps *pieces) remove(gone ...Piece) {
	*ps = slices.DeleteFunc(*ps, func(s stored) bool { return slices.Contains(gone, s.Piece) })
	ps.markObsolete()
}

// replace takes a listing that began at some time.
func (ps *pieces) replace(listed []Piece, began actor.Instant) {
	known := *ps
	*ps = make(pieces, len(listed))
	for i, p := range listed {
		(*ps)[i] = stored{Piece: p, clean: p.Clean}
	}
	for _, s := range known {
		if at, found := ps.find(s.Piece); found {
			(*ps)[at] = s
		} else if began < s.listedBy {
			*ps = slices.Insert(*ps, at, s)
		}
	}
	ps.markObsolete()
}

// recent returns the pieces that a listing may lack if it begins now.
func (ps pieces) recent(now actor.Instant) (list []Piece) {
	for i := range ps {
		if now < ps[i].listedBy {
			list = append(list, ps[i].Piece)
		}
	}
	return list
}

func (ps pieces) markObsolete() {
	var reached uint64
	for i := range ps {
		ps[i].isObsolete = ps[i].Last <= reached
		reached = max(reached, ps[i].Last)
	}
}

// whole returns the piece up to whose end no entry is missing, which is zero if the first entry is. next is the first
// entry that a later piece has, or 0 if there is none.
func (ps pieces) whole() (last Piece, next uint64) {
	for i := range ps {
		if ps[i].First > last.Last+1 {
			return last, ps[i].First
		}
		if !ps[i].isObsolete {
			last = ps[i].Piece
		}
	}
	return last, 0
}

// obsolete returns some of the pieces that are not needed any more.
func (ps pieces) obsolete() (list []Piece) {
	for i := 0; i < len(ps) && len(list) < deletesMax; i++ {
		if ps[i].isObsolete {
			list = append(list, ps[i].Piece)
		}
	}
	return list
}

// A join takes joinCount pieces of a segment that still grows. It takes up to joinCountMax if one of them is larger
// than all the others together, or else a large piece at regular intervals would prevent every join.
const (
	joinCount    = 16
	joinCountMax = 4 * joinCount
)

// toJoin returns consecutive pieces that should become one of at most bytesMax, or nil. No piece may be obsolete or
// missing. While a segment grows, no piece may have more than half of the bytes. So each join at least doubles the size
// of the piece that a frame is in, and the frame is written only a few times.
func (ps pieces) toJoin(bytesMax int64) pieces {
	for i := range ps {
		isSealed := ps[i].Segment < ps[len(ps)-1].Segment
		var bytes, largest int64
		n := 0
		for _, s := range ps[i:min(i+joinCountMax, len(ps))] {
			if s.Segment != ps[i].Segment || bytes+s.Bytes > bytesMax {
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
