package index

import (
	"encoding/binary"
	"math"

	"sierradb/core/event"
)

// An id of version 7 begins with the time, so a new one mostly lies behind all such ids of a file. Each file remembers
// one range in which it has no id, and a lookup in that range needs no probe of a filter. The records of a file never
// change, so the range stays true for as long as the file is in use.
//
// The range comes from the file's own records, so it depends on no clock. A file could store its highest id instead,
// but a single random id would make that useless. A file keeps its latest range, and not the widest, because one id
// from a clock that is far ahead would give it a wide range in which no other new id falls.
//
// A file that is full of random ids has no useful range. Appends don't read the filters for ids within the range, so
// only the scrub or another lookup finds corruption of those filters.

// gapEach is how many ids have to miss the gap of a file before one read of its records looks for a better gap.
const gapEach = 1024

// idGap is a range of the first halves of ids, of which a file has none. The zero value is empty.
type idGap struct {
	from, before uint64
	missed       int // ids of appends, since the gap was found
}

func firstHalf(id []byte) uint64 { return binary.BigEndian.Uint64(id) }

func (g *idGap) has(half uint64) bool { return g.from <= half && half < g.before }

// planProbes returns how many filters the lookups of a transaction probe at most, and moves the gaps that are outdated.
// Nothing else moves a gap, so the result holds until the next call.
func (x *Index) planProbes(t *event.Transaction) (probes int) {
	streams, ids := 0, 0
	least, most := uint64(math.MaxUint64), uint64(0)
	for i := range t.Events {
		ev := &t.Events[i]
		if i == 0 || ev.Stream != t.Events[i-1].Stream {
			streams++
		}
		if ev.GivenID {
			ids++
			half := firstHalf(ev.ID[:])
			least, most = min(least, half), max(most, half)
		}
	}
	for _, f := range x.files {
		probes += streams
		if ids == 0 || f.gap.has(least) && f.gap.has(most) {
			continue
		}
		probes += ids
		f.gap.missed += ids
		if f.gap.missed >= x.shape.gapEach && t.Events[0].ID.Version() == 7 && x.Cost() < x.ahead.turnEnd {
			f.gap = x.finder.gapFrom(f, least)
		}
	}
	return probes
}

// gapFrom returns the range from the first half of an id up to the next id of a file. It is empty if the file can't be
// read: the file notes its own corruption, and the lookups that need the block get the error.
func (r *finder) gapFrom(f *file, from uint64) idGap {
	r.key = binary.BigEndian.AppendUint64(append(r.key[:0], idRecord), from)
	found, err := r.Ceiling(f.records, r.key)
	switch {
	case err != nil:
		return idGap{}
	case !found || r.Key[0] != idRecord:
		return idGap{from: from, before: math.MaxUint64}
	case len(r.Key) < idKeySize:
		return idGap{}
	}
	return idGap{from: from, before: firstHalf(r.Key[1:])}
}
