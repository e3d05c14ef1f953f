package index

import (
	"bytes"
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/google/btree"

	"sierradb/core/event"
)

// order lists the streams of a table in memory by name. It is made when somebody asks for it first, in steps, and grows
// with the streams from then on.
type order struct {
	tree     *btree.BTreeG[namedStream]
	unsorted []namedStream // that are not in the tree yet
}

type namedStream struct {
	streamKey
	number uint32 // index in memtable.streams
}

// orderDegree is the least number of children of a node in the tree.
const orderDegree = 32

// compare compares ids first, then keys. A key belongs to one partition.
func (a streamKey) compare(b streamKey) int {
	return cmp.Or(cmp.Compare(a.key.ID, b.key.ID), bytes.Compare(a.key.Key[:], b.key.Key[:]),
		cmp.Compare(a.partition, b.partition))
}

func (a namedStream) isBefore(b namedStream) bool { return a.compare(b.streamKey) < 0 }

// sortStreams makes order ready, in steps of n streams. It returns true once that is done.
func (t *memtable) sortStreams(n int) bool {
	if t.order == nil {
		t.order = &order{
			tree: btree.NewG(orderDegree, namedStream.isBefore), unsorted: make([]namedStream, 0, len(t.streams)),
		}
		for key, number := range t.streamNumbers { //det:ok they are sorted now
			t.order.unsorted = append(t.order.unsorted, namedStream{key, number})
		}
	}
	o := t.order
	left := max(0, len(o.unsorted)-n)
	for _, s := range o.unsorted[left:] {
		o.tree.ReplaceOrInsert(s)
	}
	clear(o.unsorted[left:])
	o.unsorted = o.unsorted[:left]
	if left == 0 {
		o.unsorted = nil
	}
	return left == 0
}

// listing says which streams are wanted: at most limit whose ids begin with prefix, from one of them on, up to another.
type listing struct {
	prefix string
	from   streamKey
	to     *streamKey // nil: there is no end
	limit  int
	gone   Gone // nil: all streams are wanted
	passed int  // streams that are gone, in this part of the index and since the last one that has events
}

// Gone reports whether all events of a stream are deleted, up to its last one in a part of the index, which is at a
// location.
type Gone func(s *event.StreamEnd, last Location) bool

// passEach is how many neighbouring streams that are gone stand for one in a list. That one shows how far the list has
// come, and so bounds the work for it.
const passEach = 32

// leavesOut reports whether a stream is left out of the list. A newer part of the index may still have events of it.
func (l *listing) leavesOut(s *event.StreamEnd, last Location) bool {
	if !l.gone(s, last) {
		l.passed = 0
		return false
	}
	l.passed++
	return l.passed%passEach != 0
}

// goesTo says whether the list may have s.
func (l *listing) goesTo(s streamKey) bool { return l.to == nil || s.compare(*l.to) <= 0 }

// narrow ends the list with the last of the streams that were found in one place, if that has enough.
func (l *listing) narrow(found []event.StreamEnd) {
	if n := len(found); n > 0 && n == l.limit {
		l.to = &streamKey{found[n-1].Partition, found[n-1].Stream}
	}
}

// listStreams appends to dst the streams that are wanted.
func (t *memtable) listStreams(dst []event.StreamEnd, l *listing) []event.StreamEnd {
	limit := l.limit
	l.passed = 0
	t.order.tree.AscendGreaterOrEqual(namedStream{streamKey: l.from}, func(s namedStream) bool {
		if limit == 0 || !strings.HasPrefix(s.key.ID, l.prefix) || !l.goesTo(s.streamKey) {
			return false
		}
		stream := &t.streams[s.number]
		dst = append(dst, event.StreamEnd{Stream: s.key, Partition: s.partition, Last: event.Version(stream.next() - 1)})
		if l.gone != nil && stream.count > 0 {
			if last := t.lists.last(&stream.list); last&lostBit == 0 && l.leavesOut(&dst[len(dst)-1], t.location(last)) {
				dst = dst[:len(dst)-1]
				return true
			}
		}
		limit--
		return true
	})
	return dst
}

// SortStreams makes the list of streams ready for [Index.Streams], in steps of n streams. It returns true once that
// is done.
func (x *Index) SortStreams(n int) bool {
	for _, t := range x.sealed {
		if !t.sortStreams(n) {
			return false
		}
	}
	return x.active.sortStreams(n)
}

// Streams appends to dst the next streams of clients behind one whose ids begin with prefix, with their last versions:
// at most limit. SortStreams must have returned true, with no event added since.
func (x *Index) Streams(
	dst []event.StreamEnd, prefix string, after event.StreamKey, limit int,
) ([]event.StreamEnd, error) {
	return x.KeptStreams(dst, prefix, after, limit, nil)
}

// KeptStreams is Streams without most of those that are gone. The last version of one that is gone may be too low.
func (x *Index) KeptStreams(
	dst []event.StreamEnd, prefix string, after event.StreamKey, limit int, gone Gone,
) (_ []event.StreamEnd, err error) {
	own := func(s event.StreamEnd) bool { return event.IsOwn(s.Partition, x.o.Partitions) }
	// Later rounds ask for two at least, since the first may be the stream that the round before ended with.
	for had, want := len(dst), limit; ; want = max(2, limit) {
		before := len(dst)
		if dst, err = x.list(dst, prefix, after, want, gone, 0); err != nil {
			return dst[:had], err
		}
		more := want > 0 && len(dst)-before == want
		if more {
			after = dst[len(dst)-1].Stream
		}
		dst = dst[:before+len(slices.DeleteFunc(dst[before:], own))]
		if !more || len(dst)-had >= limit {
			return dst[:had+min(len(dst)-had, limit)], nil
		}
	}
}

// AllStreams does the same with those of the bucket's own partition. It may leave out the streams that have no event
// behind the entry since.
func (x *Index) AllStreams(
	dst []event.StreamEnd, prefix string, after event.StreamKey, limit int, since uint64,
) ([]event.StreamEnd, error) {
	return x.list(dst, prefix, after, limit, nil, since)
}

func (x *Index) list(
	dst []event.StreamEnd, prefix string, after event.StreamKey, limit int, gone Gone, since uint64,
) (_ []event.StreamEnd, err error) {
	from := streamKey{maxPartition, after}
	if prefix > after.ID {
		from = streamKey{0, event.StreamKey{ID: prefix}}
	}
	// Each part says what it has. The oldest ones are the largest: once one of them fills the list, the others need not go
	// further.
	had, l := len(dst), listing{prefix: prefix, from: from, limit: limit, gone: gone}
	for _, f := range x.files {
		if f.Entry <= since {
			continue
		}
		before := len(dst)
		if dst, err = x.listStreams(dst, f, &l); err != nil {
			return dst[:had], err
		}
		l.narrow(dst[before:])
	}
	for _, t := range append(x.sealed[:len(x.sealed):len(x.sealed)], x.active) {
		before := len(dst)
		dst = t.listStreams(dst, &l)
		l.narrow(dst[before:])
	}
	if len(x.sealed)+len(x.files) == 0 {
		return dst, nil
	}
	all := dst[had:]
	keyOf := func(s event.StreamEnd) streamKey { return streamKey{s.Partition, s.Stream} }
	slices.SortStableFunc(all, func(a, b event.StreamEnd) int { return keyOf(a).compare(keyOf(b)) })
	kept := all[:0]
	for _, s := range all {
		if n := len(kept); n > 0 && keyOf(kept[n-1]) == keyOf(s) {
			kept[n-1] = s // the newest part knows the last version
		} else {
			kept = append(kept, s)
		}
	}
	return dst[:had+min(limit, len(kept))], nil
}

// maxPartition is above all partitions.
const maxPartition = math.MaxUint16
