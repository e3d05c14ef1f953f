package fullscan

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/google/uuid"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/segment"
)

// Index is what a bucket can be asked.
type Index interface {
	Applied() uint64
	NextSequence(p event.PartitionID) event.Sequence
	NextVersion(p event.PartitionID, key event.StreamKey) (event.Version, error)
	Find(id uuid.UUID, p event.PartitionID, anywhere bool) (segment.Position, bool, error)
	StreamPositions(
		dst []segment.Position, p event.PartitionID, key event.StreamKey, from, to uint64, limit int, reverse bool,
	) ([]segment.Position, error)
	PartitionPositions(
		dst []segment.Position, p event.PartitionID, from, to uint64, limit int, reverse bool,
	) ([]segment.Position, error)
	Candidates(
		dst []uint64, p event.PartitionID, f *event.Filter, from uint64, limit int, lookups *int,
	) (_ []uint64, next uint64, err error)
}

// Compare says which answer of an index differs from the scan, "" for none. The ranges
// that it asks for are drawn from rand.
func (s *Scan) Compare(x Index, rand *actor.Rand) string {
	for p := range event.PartitionID(len(s.partitions) + 1) { // and one that does not exist
		var want []place
		if int(p) < len(s.partitions) {
			want = s.partitions[p]
		}
		if got := x.NextSequence(p); uint64(got) != uint64(len(want)) {
			return fmt.Sprintf("partition %d continues with sequence %d, it has %d events", p, got, len(want))
		}
		if what := compareRange(rand, want, func(from, to uint64, limit int, reverse bool) ([]segment.Position, error) {
			return x.PartitionPositions(nil, p, from, to, limit, reverse)
		}); what != "" {
			return fmt.Sprintf("partition %d: %s", p, what)
		}
	}
	for _, stream := range s.streamOrder {
		other := stream.key
		other.Key[15] ^= 1
		for _, ask := range []streamID{stream,
			{stream.partition, event.StreamKey{Key: stream.key.Key, ID: stream.key.ID + "?"}},
			{stream.partition, other},
			{(stream.partition + 1) % event.PartitionID(len(s.partitions)), stream.key}} {
			if what := s.compareStream(x, ask, rand); what != "" {
				return what
			}
		}
	}
	return cmp.Or(s.compareIDs(x, rand), s.compareCandidates(x, rand))
}

func (s *Scan) compareStream(x Index, ask streamID, rand *actor.Rand) string {
	want := s.streams[ask]
	name := fmt.Sprintf("stream %q with key %s in partition %d", ask.key.ID, ask.key.Key, ask.partition)
	if got, err := x.NextVersion(ask.partition, ask.key); uint64(got) != uint64(len(want)) || err != nil {
		return fmt.Sprintf("%s continues with version %d (%v), it has %d events", name, got, err, len(want))
	}
	if what := compareRange(rand, want, func(from, to uint64, limit int, reverse bool) ([]segment.Position, error) {
		return x.StreamPositions(nil, ask.partition, ask.key, from, to, limit, reverse)
	}); what != "" {
		return name + ": " + what
	}
	return ""
}

// compareIDs looks for every event id in each partition and in all, and for unknown
// ids.
func (s *Scan) compareIDs(x Index, rand *actor.Rand) string {
	for _, id := range s.idOrder {
		unknown := id
		unknown[rand.Intn(16)] ^= 1 << rand.Intn(8)
		for _, ask := range []uuid.UUID{id, unknown} {
			lowest, anywhere := place{}, false
			for p := len(s.partitions) - 1; p >= 0; p-- {
				at, there := s.ids[ask][event.PartitionID(p)]
				if there && p < len(s.partitions)-1 { // the bucket's own partition has to be asked for
					lowest, anywhere = at, true
				}
				if what := compareFind(x, ask, event.PartitionID(p), false, at, there); what != "" {
					return what
				}
			}
			if what := compareFind(x, ask, 0, true, lowest, anywhere); what != "" {
				return what
			}
		}
	}
	return ""
}

func compareFind(x Index, id uuid.UUID, p event.PartitionID, anywhere bool, want place, there bool) string {
	got, ok, err := x.Find(id, p, anywhere)
	if ok == there && err == nil && (!ok || placeOf(got) == want) {
		return ""
	}
	return fmt.Sprintf("event %s in partition %d (anywhere: %v) is found: %v, the scan says %v, at %+v",
		id, p, anywhere, ok, there, want)
}

// compareRange asks for all positions in both directions, and for some random ranges.
func compareRange(
	rand *actor.Rand, want []place, ask func(from, to uint64, limit int, reverse bool) ([]segment.Position, error),
) string {
	n := len(want)
	for i := range 6 {
		from := uint64(0)
		to := uint64(event.NoVersion)
		limit := n + 1
		reverse := i%2 == 1
		if i > 1 {
			from = rand.Uint64n(uint64(n) + 2)
			to = from + rand.Uint64n(uint64(n)+2)
			limit = rand.Intn(n + 2)
		}
		part := slices.Clone(want[min(from, uint64(n)):min(to+1, uint64(n))])
		if reverse {
			slices.Reverse(part)
		}
		part = part[:min(limit, len(part))]
		got, err := ask(from, to, limit, reverse)
		if err != nil || !slices.EqualFunc(got, part, func(p segment.Position, s place) bool { return placeOf(p) == s }) {
			return fmt.Sprintf("events %d to %d, at most %d, reverse %v: %d positions %+v (%v), the scan has %d: %+v",
				from, to, limit, reverse, len(got), placesOf(got), err, len(part), part)
		}
	}
	return ""
}

func placeOf(p segment.Position) place { return place{p.Segment.Number(), p.Offset, p.Item} }

func placesOf(list []segment.Position) (out []place) {
	for _, p := range list {
		out = append(out, placeOf(p))
	}
	return out
}

// IndexBytesMax is how much memory an index of these events may take that consists of some tables and files. Its
// slices have room for up to twice what they hold, an event is in two lists and in a hash table that is at least three
// eighths full, and each part may know each stream.
func (s *Scan) IndexBytesMax(parts int) int64 {
	events := 0
	for _, p := range s.partitions {
		events += len(p)
	}
	most := int64(events)*indexOfEvent + int64(parts)*(indexOfPart+int64(len(s.partitions))*indexOfPartition)
	for _, p := range s.events {
		for i := range p {
			most += (int64(2+p[i].Tags.Len()) + min(p[i].Due, 1)) * indexOfTerm // a due time takes less than a term
		}
	}
	var names int64
	for _, stream := range s.streamOrder {
		names += indexOfStream + int64(len(stream.key.ID))
	}
	if len(s.streamOrder) > 0 {
		most += names * int64(min(parts, events)) * int64(min(len(s.streamOrder), events)) / int64(len(s.streamOrder))
	}
	return most
}

// What the parts of an index take at most, in bytes.
const (
	indexOfEvent     = 2*(4+2+2+16) + 8*8/3 + 2*(2*3*4) + 2*2*12
	indexOfTerm      = 2*24 + 4*4 + 2*3*4 // each term of an event may be a new one
	indexOfPart      = 7 << 10            // a file keeps the last block that was read
	indexOfPartition = 2 * 32
	indexOfStream    = 2*64 + 2*64
)
