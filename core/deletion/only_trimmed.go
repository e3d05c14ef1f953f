package deletion

import (
	"hash/fnv"
	"math/bits"
	"slices"
	"strings"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/internal/base/varint"
	"sierradb/vfs"
)

// A reader may ask to be told of the trimmed events that it passes over (decision 0370). A tombstone does not say
// whether its event was erased, too, so the deletions have to. They also say where a reader with names or tags must not
// trust the index to show it the trimmed events.

// IsReported says whether a reader with a filter, which may be nil, is told of a trimmed event that is not erased.
func IsReported(ev *event.Event, f *event.Filter, scope event.TrimmedScope) bool {
	hasKey := !scope.HasKey || ev.Key == scope.Key
	return scope.IsAsked && hasKey && f.HasPrefixOf(ev.Stream) && !IsSnapshots(ev.Stream)
}

// TryIsErased says whether an erasure has taken an event whose frame is at a place: one of the event itself, or a
// [TrimErase] of its stream. It reads through an attempt, which may be nil.
func (s *Set) TryIsErased(a *vfs.Attempt, ev *event.Event, at event.Place) (bool, error) {
	if s.State.HasErased(ev) || s.sealed != nil && s.sealed.HasErased(ev) {
		return true, nil
	}
	b, err := s.list.bounds(a, ev.Partition, event.StreamKey{Key: ev.Key, ID: ev.Stream}, MarkOf(at))
	if err != nil || ev.Version < b.erased {
		return err == nil, err
	}
	return s.list.isErased(a, Numbered{ev.Partition, ev.Sequence}, MarkOf(at))
}

// ErasedBelow returns the version below which a [TrimErase] has taken the events of a stream. With an error it may be
// too low.
func (s *Set) ErasedBelow(p event.PartitionID, stream event.StreamKey) (event.Version, error) {
	b, err := s.list.bounds(nil, p, stream, 0)
	below := max(b.erased, s.State.trimOf(p, stream).erased)
	if s.sealed != nil {
		below = max(below, s.sealed.trimOf(p, stream).erased)
	}
	return below, err
}

// HasErased is [Set.TryIsErased] for a state.
func (s *State) HasErased(ev *event.Event) bool {
	return s.HasTrimErased(ev) || s.IsErased(Numbered{ev.Partition, ev.Sequence})
}

// HasTrimErased says whether a [TrimErase] has taken an event.
func (s *State) HasTrimErased(ev *event.Event) bool {
	return ev.Version < s.trimOf(ev.Partition, event.StreamKey{Key: ev.Key, ID: ev.Stream}).erased
}

// TellsErasures says whether the state and its tables tell all erasures from trims. The files of 0.11.0 don't.
func (s *State) TellsErasures() bool { return !s.lacksErasures }

// ApplyAgain adds what the files of 0.11.0 lack of a record that they include.
func (s *State) ApplyAgain(r *Record) {
	if r.Kind == TrimErase {
		s.Apply(r)
	} else {
		s.noteTrimmed(r)
	}
}

// SetTellsErasures is called once all records have been applied again.
func (s *State) SetTellsErasures() { s.lacksErasures = false }

// noteTrimmed adds the keys and categories of the streams whose trims readers are told of.
func (s *State) noteTrimmed(r *Record) {
	if r.Kind != Trim {
		return
	}
	var hashes []uint64
	for _, f := range r.Firsts {
		if f.Version > 0 && !event.IsOwn(f.Partition, s.partitions) && !IsSnapshots(f.Stream.ID) {
			hashes = append(hashes, hashOf(f.Stream.Key[:]), hashOf(route.CategoryOf(f.Stream.ID)))
		}
	}
	s.trimmed = s.trimmed.with(hashes)
}

// ReportedPrefixes returns a filter without names and tags that matches all events for which [IsReported] is true and
// that are trimmed and not erased. It returns nil if there are certainly none.
func (s *State) ReportedPrefixes(f *event.Filter, scope event.TrimmedScope) *event.Filter {
	var found []string
	for i := range f.PrefixCount() {
		prefix := f.PrefixAt(i)
		if s.mayHaveTrimmed(prefix, scope) || s.Expired(prefix) > 0 {
			found = append(found, prefix)
		} else {
			found = append(found, s.expiriesUnder(prefix)...)
		}
	}
	found = slices.DeleteFunc(found, IsSnapshots)
	if len(found) == 0 {
		return nil
	}
	return &event.Filter{Prefix: found[0], OtherPrefixes: found[1:]}
}

// mayHaveTrimmed says whether a record of the kind [Trim] may have named a stream that has a prefix and is in a scope.
func (s *State) mayHaveTrimmed(prefix string, scope event.TrimmedScope) bool {
	if s.lacksErasures {
		return true
	}
	category := route.CategoryOf(prefix)
	hasCategory := category == "" || s.trimmed.mayHave(hashOf(category))
	hasKey := !scope.HasKey || s.trimmed.mayHave(hashOf(scope.Key[:]))
	return s.trimmed != nil && hasCategory && hasKey
}

// expiriesUnder returns the prefixes of the expiries that begin with a prefix, or that prefix if they are many.
func (s *State) expiriesUnder(prefix string) (found []string) {
	at, _ := s.findExpiry(prefix)
	for _, e := range s.expiries[at:] {
		if !strings.HasPrefix(e.Prefix, prefix) {
			break
		}
		if len(found) == event.FilterPrefixesMax {
			return []string{prefix}
		}
		found = append(found, e.Prefix)
	}
	return found
}

func hashOf[S string | []byte](s S) uint64 {
	h := fnv.New64a()
	_, _ = h.Write([]byte(s)) // it never fails
	return actor.Mix(h.Sum64())
}

// A bloom is a bloom filter with two bits for each hash. Snapshots share it, so it is replaced and never changed. A nil
// bloom is empty.
type bloom [bloomBits / 64]uint64

const bloomBits = 1 << 18

func bitsOf(hash uint64) [2]uint64 { return [2]uint64{hash % bloomBits, (hash >> 32) % bloomBits} }

func (b *bloom) set(bit uint64) { b[bit/64] |= 1 << (bit % 64) }

func (b *bloom) has(bit uint64) bool { return b != nil && b[bit/64]&(1<<(bit%64)) != 0 }

func (b *bloom) mayHave(hash uint64) bool {
	both := bitsOf(hash)
	return b.has(both[0]) && b.has(both[1])
}

// with returns a filter that has some more hashes.
func (b *bloom) with(hashes []uint64) *bloom {
	if !slices.ContainsFunc(hashes, func(hash uint64) bool { return !b.mayHave(hash) }) {
		return b
	}
	grown := new(bloom)
	if b != nil {
		*grown = *b
	}
	for _, hash := range hashes {
		for _, bit := range bitsOf(hash) {
			grown.set(bit)
		}
	}
	return grown
}

// appendTo appends the count of the bits that are set, and the distance of each from the one before it.
func (b *bloom) appendTo(dst []byte) []byte {
	if b == nil {
		return varint.Append(dst, 0)
	}
	var distances []uint64
	last := 0
	for i, word := range b {
		for ; word != 0; word &= word - 1 {
			bit := 64*i + bits.TrailingZeros64(word)
			distances = append(distances, uint64(bit-last))
			last = bit
		}
	}
	return varint.Append(varint.Append(dst, uint64(len(distances))), distances...)
}

func (r *reader) bloom() *bloom {
	count := r.Count(1)
	if count == 0 {
		return nil
	}
	b, bit := new(bloom), uint64(0)
	for range count {
		bit += r.AtMost(bloomBits - 1 - bit)
		b.set(bit)
	}
	return b
}
