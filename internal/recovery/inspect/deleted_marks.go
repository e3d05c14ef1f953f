package inspect

import (
	"slices"
	"sort"
	"strings"

	"sierradb/core/deletion"
	"sierradb/core/event"
)

// deletionMarks finds the first record that has deleted an event. A [deletion.State] only knows that some record has.
type deletionMarks struct {
	erased   map[deletion.Numbered]deletion.Mark
	trims    map[event.StreamKey]limits // of versions
	expiries []expiryLimits
	last     deletion.Mark // of the last record that deletes anything
}

// expiryLimits has the limits of the marks of the frames, for the streams with a prefix.
type expiryLimits struct {
	prefix string
	limits
}

// A limit says that the record at a mark has deleted all below a number.
type limit struct {
	below uint64
	at    deletion.Mark
}

// limits ascend in both fields.
type limits []limit

func (ls limits) with(l limit) limits {
	if len(ls) > 0 && ls[len(ls)-1].below >= l.below {
		return ls
	}
	return append(ls, l)
}

// markOf returns the first record that has deleted a number, or deletion.Never.
func (ls limits) markOf(number uint64) deletion.Mark {
	i := sort.Search(len(ls), func(i int) bool { return number < ls[i].below })
	if i == len(ls) {
		return deletion.Never
	}
	return ls[i].at
}

func newDeletionMarks() *deletionMarks {
	return &deletionMarks{erased: make(map[deletion.Numbered]deletion.Mark), trims: make(map[event.StreamKey]limits)}
}

// add takes the next record.
func (m *deletionMarks) add(r *deletion.Record, at deletion.Mark) {
	switch r.Kind {
	case deletion.Erase:
		if m.erased[r.Event] == 0 {
			m.erased[r.Event] = at
		}
	case deletion.Trim, deletion.TrimErase:
		for _, f := range r.Firsts {
			m.trims[f.Stream] = m.trims[f.Stream].with(limit{below: uint64(f.Version), at: at})
		}
	case deletion.Expire:
		i := slices.IndexFunc(m.expiries, func(e expiryLimits) bool { return e.prefix == r.Expiry.Prefix })
		if i < 0 {
			i = len(m.expiries)
			m.expiries = append(m.expiries, expiryLimits{prefix: r.Expiry.Prefix})
		}
		m.expiries[i].limits = m.expiries[i].with(limit{below: uint64(r.Expiry.Through) + 1, at: at})
	default:
		return
	}
	m.last = at
}

// of returns the mark of the record that has deleted an event whose frame is at a place. For the reason of a parked
// event, which goes with that event, it returns a mark that is not earlier.
func (m *deletionMarks) of(ev *event.Event, at event.Place) deletion.Mark {
	if deletion.IsReason(ev.Stream) {
		return m.last
	}
	mark := min(m.last, m.trims[event.StreamKey{Key: ev.Key, ID: ev.Stream}].markOf(uint64(ev.Version)))
	if erased := m.erased[deletion.Numbered{Partition: ev.Partition, Sequence: ev.Sequence}]; erased > 0 {
		mark = min(mark, erased)
	}
	for _, e := range m.expiries {
		if strings.HasPrefix(ev.Stream, e.prefix) {
			mark = min(mark, e.markOf(uint64(deletion.MarkOf(at))))
		}
	}
	return mark
}
