package deletion

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"github.com/google/btree"

	"sierradb/core/event"
	"sierradb/internal/base/varint"
)

// State is what the records of a bucket add up to. It takes memory for each stream that was trimmed by itself and
// for each erased event, but none for what has expired. An open bucket has a [Set], which bounds that memory.
type State struct {
	partitions int // of clients
	firsts     *btree.BTreeG[trim]
	erased     *btree.BTreeG[Numbered]
	idBytes    int64        // of the streams in firsts
	expiries   []Expiry     // by prefix; replaced, never changed, as is the field rules
	rules      []event.Rule // by scope
	timeline   Timeline
	archival   Archival

	trimmed       *bloom // the keys and categories of the streams that were trimmed without an erasure
	lacksErasures bool   // see TellsErasures
}

// trim is what the records have done to a stream.
type trim struct {
	First
	erased event.Version // the events below it are erased, too
}

// degree is small, since each record copies the nodes on its path that a snapshot has. With 16, the slice of a node
// would double once more for its last item, and ascending erasures would take twice the memory that they count.
const degree = 18

// NewState returns that of a bucket without records, in a store with so many partitions.
func NewState(partitions int) *State {
	return &State{partitions: partitions, firsts: btree.NewG(degree, trim.isBefore),
		erased: btree.NewG(degree, Numbered.isBefore)}
}

// isBefore orders trims as a table and the index do, by stream id first.
func (a trim) isBefore(b trim) bool {
	if c := strings.Compare(a.Stream.ID, b.Stream.ID); c != 0 {
		return c < 0
	}
	return cmp.Or(bytes.Compare(a.Stream.Key[:], b.Stream.Key[:]), cmp.Compare(a.Partition, b.Partition)) < 0
}

func (a Numbered) isBefore(b Numbered) bool {
	return a.Partition < b.Partition || a.Partition == b.Partition && a.Sequence < b.Sequence
}

// Snapshot returns a copy that any goroutine may read while s goes on. It costs nothing until s changes.
func (s *State) Snapshot() *State {
	c := *s
	c.firsts, c.erased = s.firsts.Clone(), s.erased.Clone()
	return &c
}

// Apply adds the next record.
func (s *State) Apply(r *Record) {
	switch r.Kind {
	case Trim, TrimErase:
		for _, f := range r.Firsts {
			s.applyTrim(f, r.Kind.Erases())
		}
		s.noteTrimmed(r)
	case Erase:
		s.erased.ReplaceOrInsert(r.Event)
	case Expire:
		if r.Expiry.Through > s.Expired(r.Expiry.Prefix) {
			s.expiries = slices.DeleteFunc(slices.Clone(s.expiries), func(e Expiry) bool {
				return strings.HasPrefix(e.Prefix, r.Expiry.Prefix) && e.Through <= r.Expiry.Through
			})
			at, _ := s.findExpiry(r.Expiry.Prefix)
			s.expiries = slices.Insert(s.expiries, at, r.Expiry)
		}
	case Keep, KeepStream:
		s.rules = slices.DeleteFunc(slices.Clone(s.rules), func(o event.Rule) bool { return o.CompareScope(r.Rule) == 0 })
		if r.Rule.Limits() {
			s.rules = append(s.rules, r.Rule)
			slices.SortFunc(s.rules, event.Rule.CompareScope)
		}
	case Purge:
		s.archival.Purged = max(s.archival.Purged, r.Archival.Purged)
	case PurgeErased:
		s.archival.Erased = max(s.archival.Erased, r.Archival.Erased)
	case History:
		s.archival.History = r.Archival.History
	}
}

// Archival returns what the records say about the archive.
func (s *State) Archival() Archival { return s.archival }

func (s *State) applyTrim(f First, erases bool) {
	old := s.trimOf(f.Partition, f.Stream)
	t := trim{First: f, erased: old.erased}
	t.Version = max(f.Version, old.Version)
	if erases {
		t.erased = max(f.Version, old.erased)
	}
	if t.Version > old.Version || t.erased > old.erased {
		s.setTrim(t)
	}
}

func (s *State) setTrim(t trim) {
	if _, replaced := s.firsts.ReplaceOrInsert(t); !replaced {
		s.idBytes += int64(len(t.Stream.ID))
	}
}

// trimOf returns the zero trim for a stream that was never trimmed by itself.
func (s *State) trimOf(p event.PartitionID, stream event.StreamKey) trim {
	t, _ := s.firsts.Get(trim{First: First{Partition: p, Stream: stream}})
	return t
}

// Bytes estimates the memory that trimmed streams and erased events take.
func (s *State) Bytes() int64 {
	return int64(s.firsts.Len())*TrimBytes + s.idBytes + int64(s.erased.Len())*EraseBytes
}

// Correct lets the next record, which stands at a mark and has a stored time, correct the commit times.
func (s *State) Correct(kind Kind, at Mark, stored int64) {
	s.timeline = s.timeline.With(kind, at, stored)
}

// Timeline returns the commit times.
func (s *State) Timeline() Timeline { return s.timeline }

// Any says whether anything is deleted.
func (s *State) Any() bool { return s.Len() > 0 }

// HasExpiries says whether any prefix has lost events by their age.
func (s *State) HasExpiries() bool { return len(s.expiries) > 0 }

// Len returns of how many streams, events and prefixes it knows.
func (s *State) Len() int { return s.firsts.Len() + s.erased.Len() + len(s.expiries) }

// Fate says what became of an event whose frame is at a place.
func (s *State) Fate(ev *event.Event, at event.Place) event.Fate {
	switch {
	case s.HasExpiries() && !event.IsOwn(ev.Partition, s.partitions) && MarkOf(at) <= s.Expired(ev.Stream),
		ev.Version < s.First(ev.Partition, event.StreamKey{Key: ev.Key, ID: ev.Stream}), s.isDeletedReason(ev):
		return event.Trimmed
	case s.IsErased(Numbered{ev.Partition, ev.Sequence}):
		return event.Erased
	}
	return event.Kept
}

// First returns the version below which a stream was trimmed by itself. Later events may have expired.
func (s *State) First(p event.PartitionID, stream event.StreamKey) event.Version {
	return s.trimOf(p, stream).Version
}

// IsErased says whether an event was erased.
func (s *State) IsErased(n Numbered) bool { return s.erased.Has(n) }

// Expired returns up to which frame all streams of clients whose ids begin with prefix have lost their events.
// An expiry is kept only while it goes further than those of shorter prefixes, so the longest prefix decides.
func (s *State) Expired(prefix string) (through Mark) {
	for len(s.expiries) > 0 {
		at, found := s.findExpiry(prefix)
		if found {
			return s.expiries[at].Through
		} else if at == 0 {
			break
		}
		// Every expiry that concerns prefix is also a prefix of the one that sorts right before it.
		before, common := s.expiries[at-1].Prefix, 0
		for common < len(before) && before[common] == prefix[common] {
			common++
		}
		prefix = prefix[:common]
	}
	return 0
}

func (s *State) findExpiry(prefix string) (at int, found bool) {
	return slices.BinarySearchFunc(s.expiries, prefix, func(e Expiry, p string) int { return cmp.Compare(e.Prefix, p) })
}

// Rules returns the retention policies in the order of [event.Rule.CompareScope]. Nobody may change them.
func (s *State) Rules() []event.Rule { return s.rules }

// SplitRules returns the retention policies for prefixes and the exact ones. Encodings keep them apart.
func SplitRules(rules []event.Rule) (prefixes, exact []event.Rule) {
	for _, r := range rules {
		if r.Exact {
			exact = append(exact, r)
		} else {
			prefixes = append(prefixes, r)
		}
	}
	return prefixes, exact
}

// Append appends the state to b: its firsts, erased events, expiries and retention policies for prefixes as in records,
// the corrections of its timeline, the exact policies, the marks of the archive, the policies under which snapshots
// expire, and what tells erasures from trims. Each list has its count before it.
func (s *State) Append(b []byte) []byte {
	b = varint.Append(b, uint64(s.firsts.Len()))
	s.firsts.Ascend(func(t trim) bool {
		b = appendFirst(b, &t.First)
		return true
	})
	b = varint.Append(b, uint64(s.erased.Len()))
	s.erased.Ascend(func(n Numbered) bool {
		b = varint.Append(b, uint64(n.Partition), uint64(n.Sequence))
		return true
	})
	b = varint.Append(b, uint64(len(s.expiries)))
	for _, e := range s.expiries {
		b = varint.Append(varint.AppendBytes(b, e.Prefix), uint64(e.Through))
	}
	prefixes, exact := SplitRules(s.rules)
	b = s.timeline.Append(appendRules(b, prefixes))
	b = appendRules(b, exact)
	b = varint.Append(b, uint64(s.archival.Purged), s.archival.History, uint64(s.archival.Erased))
	b = varint.Append(b, 0) // the list "unused" of docs/internals/format.md
	if s.lacksErasures {
		return b
	}
	s.firsts.Ascend(func(t trim) bool {
		b = varint.Append(b, uint64(t.erased))
		return true
	})
	return s.trimmed.appendTo(b)
}

func appendRules(b []byte, rules []event.Rule) []byte {
	b = varint.Append(b, uint64(len(rules)))
	for _, r := range rules {
		b = appendRule(b, r)
	}
	return b
}

// DecodeState reads what Append has written. It returns nil if that is cut short.
func DecodeState(b []byte, partitions int) *State {
	s, r := NewState(partitions), reader{varint.Reader{Rest: b}}
	var firsts []First
	for _, one := range []func(){
		func() { firsts = append(firsts, r.first()) },
		func() { s.erased.ReplaceOrInsert(r.numbered()) },
		func() { s.expiries = append(s.expiries, Expiry{r.text(), Mark(r.Uint())}) },
		func() { s.rules = append(s.rules, r.rule(false)) },
	} {
		for n := r.Uint(); n > 0 && !r.Bad; n-- {
			one()
		}
	}
	s.timeline = ReadTimeline(&r.Reader)
	if len(r.Rest) > 0 {
		for range r.Count(3) {
			s.rules = append(s.rules, r.rule(true))
		}
		slices.SortFunc(s.rules, event.Rule.CompareScope)
	}
	if len(r.Rest) > 0 {
		s.archival = Archival{Purged: Mark(r.Uint()), History: r.Uint()}
	}
	if len(r.Rest) > 0 {
		s.archival.Erased = Mark(r.Uint())
	}
	if len(r.Rest) > 0 {
		for range r.Count(1) { // the list "unused"
			r.Uint()
		}
	}
	s.lacksErasures = len(r.Rest) == 0
	for _, f := range firsts {
		t := trim{First: f}
		if !s.lacksErasures {
			t.erased = event.Version(r.Uint())
		}
		s.setTrim(t)
	}
	if !s.lacksErasures {
		s.trimmed = r.bloom()
	}
	if r.Bad {
		return nil
	}
	// Older releases have stored them in the order of their records.
	slices.SortFunc(s.expiries, func(a, b Expiry) int { return cmp.Compare(a.Prefix, b.Prefix) })
	return s
}
