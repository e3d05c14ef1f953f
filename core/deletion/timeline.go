package deletion

import (
	"math"
	"slices"
	"sort"

	"sierradb/core/event"
	"sierradb/internal/base/varint"
)

// A Timeline says when the transactions of a log count as stored: their commit times. A commit time is the stored time
// of the transaction, unless a later record corrects it. Like the stored times of a log without corrections, commit
// times ascend.
//
// A Timeline never changes, so any goroutine may read it. The zero Timeline corrects nothing.
type Timeline []correction

// A correction says that the transactions between two marks, both included, count as stored at a time, and that no
// earlier one counts as stored after it.
type correction struct {
	from, to Mark  // to is Never while the correction is open
	time     int64 // Unknown while it is open
}

// Unknown is the commit time of a transaction behind a [Hold] record that no record has ended yet. It is later than any
// other time.
const Unknown int64 = math.MaxInt64

// correctionsMax bounds a Timeline. Beyond it the oldest corrections are joined, which only makes events younger.
const correctionsMax = 1024

// Time returns the commit time of the transaction at a mark, which has a stored time.
func (t Timeline) Time(at Mark, stored int64) int64 {
	switch i := t.firstReaching(at); {
	case i == len(t):
		return stored
	case t[i].from <= at:
		return t[i].time
	default:
		return min(stored, t[i].time)
	}
}

// firstReaching returns the index of the first correction that does not end before a mark.
func (t Timeline) firstReaching(at Mark) int {
	return sort.Search(len(t), func(i int) bool { return t[i].to >= at })
}

// CommitTime is Time as readers see it: 0 for a transaction that has no stored time, or whose time is [Unknown].
func (t Timeline) CommitTime(at event.Place, stored int64) int64 {
	if len(t) == 0 || stored == 0 {
		return stored
	}
	if corrected := t.Time(MarkOf(at), stored); corrected != Unknown {
		return corrected
	}
	return 0
}

// Between returns the part of the timeline that decides the commit times between two marks, both included.
func (t Timeline) Between(first, last Mark) Timeline {
	return t[t.firstReaching(first):min(t.firstReaching(last)+1, len(t))]
}

// IsHeld says whether the commit times at the end of the log are [Unknown].
func (t Timeline) IsHeld() bool { return len(t) > 0 && t[len(t)-1].to == Never }

// With returns the timeline after the next record, which stands at a mark and has a stored time.
func (t Timeline) With(kind Kind, at Mark, stored int64) Timeline {
	switch held := t.IsHeld(); {
	case kind == Hold && !held:
		t = append(slices.Clip(t), correction{at, Never, Unknown})
	case kind.SetsTime() && held:
		t = append(slices.Clone(t[:len(t)-1]), correction{t[len(t)-1].from, at, stored})
	case kind == Rewind:
		t = append(slices.Clone(t), correction{at, at, stored})
	default:
		return t
	}
	if len(t) > correctionsMax {
		t[1].from = t[0].from
		t = t[1:]
	}
	for i := len(t) - 2; i >= 0 && t[i].time > t[i+1].time; i-- {
		t[i].time = t[i+1].time
	}
	return t
}

// Append appends the timeline to b, for [ReadTimeline].
func (t Timeline) Append(b []byte) []byte {
	b = varint.Append(b, uint64(len(t)))
	for _, c := range t {
		b = varint.Append(b, uint64(c.from), uint64(c.to), uint64(c.time))
	}
	return b
}

// ReadTimeline reads what [Timeline.Append] has written.
func ReadTimeline(r *varint.Reader) (t Timeline) {
	for range r.Count(3) {
		t = append(t, correction{Mark(r.Uint()), Mark(r.Uint()), int64(r.Uint())})
	}
	return t
}
