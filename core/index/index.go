// Package index finds the events of a bucket: by sequence in a partition, by version in a stream, and by event id.
// These answers are exact. For a filter the index returns candidates, which include all events that match. It also
// lists the events that have a due time, in the order of these times.
//
// The index is a log-structured merge tree (O'Neil and others, The Log-Structured Merge-Tree, 1996). The newest events
// are in a memtable, which this package also calls a table. A full memtable is sealed, so that it takes no more events,
// and is then written to an index file. Neighbouring files of similar size are merged into a larger file. So each event
// is in one place, and the newest place that has a stream knows the stream's last version. Only committed events are
// added, so no event is ever removed. The files may be lost, because they can be rebuilt from the log. Their number is
// logarithmic in the events, and from format 3 on nothing of them stays in memory outside a cache of bounded size.
//
// Where the log is corrupt, sequences and versions are missing. The index knows which, and returns an error if the
// answer may be among the missing events. The whole index then stays in memory.
//
// An Index must be used by one goroutine at a time. It writes no files itself: a [Job] does that. A lookup returns a
// [Location], which is the number of a segment and an offset.
package index

import (
	"fmt"
	"slices"
	"strings"

	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/internal/base/sorted"
	"sierradb/vfs"

	"github.com/google/uuid"
)

// Location says where an event is: it is the Item-th event of the frame at Offset, in a segment. Segments are counted
// from 0.
type Location struct {
	Segment int
	Offset  int64
	Item    uint16
}

func (at Location) mark() deletion.Mark {
	return deletion.MarkOf(event.Place{Segment: uint64(at.Segment) + 1, Offset: at.Offset})
}

// Options are the settings of an index.
type Options struct {
	FS         vfs.FS
	Dir        string // of the index files
	Partitions int    // in the whole store, without the own partition of buckets
	Salt       uint64 // seeds the hash of event ids, so that clients can't choose ids that collide
	Seed       uint32 // of the checksums in files
	// Names collects the streams whose partition key is not their default partition key; it may be nil.
	Names *Names
	// Deletions returns a snapshot of all deletions that Owe was told of. It may be nil if Owe is never called.
	Deletions func() *deletion.Set
	// MayKeep says whether a file that has just been written may keep its disk space. It may be nil. Rebuilds don't ask.
	MayKeep func() bool
	// TableEvents is how many events a memtable takes before it is written to a file; 0 means no limit.
	TableEvents int
	// TableBytes is the most memory that a memtable takes; 0 means no limit. It is ignored if TableEvents is 0.
	TableBytes int64
	// Cache keeps the key blocks of the files; nil: the index has a small one of its own.
	Cache *sorted.Cache
	// Fits says whether the disk has so many bytes free beside its reserve; nil: it has. Any goroutine may call it.
	Fits func(bytes int64) bool
	// Small shrinks blocks, merges and budgets, so that a few hundred events reach all that an old store does. It is for
	// tests and the simulator.
	Small bool
}

// ownCacheBytes is the size of the cache of an index that shares none.
const ownCacheBytes = 4 << 20

// Index is the index of a bucket. Make it with New or Open.
type Index struct {
	o      Options
	active *memtable
	sealed []*memtable // full memtables that wait to be written to files, oldest first
	files  []*file     // oldest first

	shape     shape
	retired   []*sorted.File // see retire
	hasFailed bool           // some job may have left files behind since the start
	jobs      []*Job         // that are under way
	turn      int            // the file that NextRebuild has looked at last

	learned event.Place // see Learn

	sealedTo      Checkpoint // what the files and sealed tables cover
	whole         bool       // see KeepWhole
	later         bool       // it begins behind the first entry of the log, and does not know what comes before
	corruptRanges []corruptRange
	lost          map[event.PartitionID]int // the last corrupt range that took, or may have taken, events of a partition
	missed        map[event.PartitionID]int // the same without corrupt ranges that are accepted

	finder finder
	// postings read the posting lists, by file. Those of a term follow each other by partition, so the search of the next
	// partition finds each reader at the right record.
	postings [4]sorted.Reader
	ahead    lookahead
	ordinals []uint32 // reused by lookups, as are listed and search
	listed   run
	moment   deletion.Mark // see UseMoment
	search   search
}

// New returns an empty index.
func New(o Options) *Index {
	if o.Cache == nil {
		o.Cache = sorted.NewCache(ownCacheBytes)
	}
	x := &Index{o: o, active: newMemtable(o.Partitions, o.Salt), shape: usualShape}
	if o.Small {
		x.shape = smallShape
	}
	x.active.first = 1
	return x
}

// UseAttempt lets lookups read through an attempt, until it is called with nil.
func (x *Index) UseAttempt(a *vfs.Attempt) { x.finder.Attempt = a }

// Add indexes an event of the log. The event's sequence and version must be the next of its partition and stream;
// otherwise nothing changes and the error says what was expected. (The version of a stream that is not in memory is not
// checked here: the leader did that before the append.) The index keeps no reference to the memory of ev.
func (x *Index) Add(ev *event.Event, at Location) error {
	if int(ev.Partition) >= event.WithOwn(x.o.Partitions) {
		return fmt.Errorf("event %s: partition %d is not below the count of %d", ev.ID, ev.Partition, x.o.Partitions)
	}
	t := x.active
	part := &t.byPartition[ev.Partition]
	if uint64(ev.Sequence) != part.next() {
		return fmt.Errorf("event %s: partition %d continues with sequence %d, not %d",
			ev.ID, ev.Partition, part.next(), ev.Sequence)
	}
	key := streamKey{ev.Partition, event.StreamKey{Key: ev.Key, ID: ev.Stream}}
	stream := t.stream(key)
	next, known := x.nextInMemory(key, stream)
	gap := uint64(ev.Version) > next && x.lostAfter(x.lost, ev.Partition, stream) != nil
	if known && uint64(ev.Version) != next && !gap {
		return fmt.Errorf("event %s: stream %q with key %s continues with version %d, not %d",
			ev.ID, ev.Stream, ev.Key, next, ev.Version)
	}
	if stream == nil {
		if !gap {
			next = uint64(ev.Version)
		}
		key.key.ID = strings.Clone(ev.Stream)
		stream = t.beginStream(key, next)
		if route.HomeOf(ev.Stream) != ev.Key {
			t.keyed, t.keyedIDs = append(t.keyed, uint32(len(t.streams)-1)), append(t.keyedIDs, key.key.ID)
			x.o.Names.add(key.key.ID, ev.Key)
		}
	}
	if gap {
		t.lose(stream, uint64(ev.Version), x.lost[ev.Partition])
	}
	if !event.IsOwn(ev.Partition, x.o.Partitions) {
		t.addTerms(ev)
	}
	ordinal := t.add(ev.ID, ev.Partition, at)
	t.lists.push(&part.list, ordinal)
	t.lists.push(&stream.list, ordinal)
	if ev.Due != 0 {
		t.addDue(ev, ordinal)
	}
	return nil
}

// nextInMemory returns the version of a stream's next event, as far as the memtables know it. stream is the stream's
// part in the active memtable, or nil.
func (x *Index) nextInMemory(key streamKey, stream *source) (next uint64, known bool) {
	if stream != nil {
		return stream.next(), true
	}
	for i := len(x.sealed) - 1; i >= 0; i-- {
		if s := x.sealed[i].stream(key); s != nil {
			return s.next(), true
		}
	}
	return 0, len(x.files) == 0 && !x.later
}

// NextSequence returns the sequence of the next event of p. Lost events count as far as they
// are known.
func (x *Index) NextSequence(p event.PartitionID) event.Sequence {
	if int(p) >= event.WithOwn(x.o.Partitions) {
		return 0
	}
	return event.Sequence(x.active.byPartition[p].next())
}

// NextVersion returns the version of the next event of a stream. With an error, which names the
// corruption, it is only the lowest that is possible. key.ID is not kept.
func (x *Index) NextVersion(p event.PartitionID, key event.StreamKey) (event.Version, error) {
	s := streamKey{p, key}
	stream := x.active.stream(s)
	next, known := x.nextInMemory(s, stream)
	if len(x.missed) > 0 {
		return event.Version(next), x.lostAfter(x.missed, p, stream)
	}
	if known {
		return event.Version(next), nil
	}
	next, err := x.nextInFiles(s)
	return event.Version(next), err
}

// nextInFiles returns the version of a stream's next event, as far as the files know it.
func (x *Index) nextInFiles(s streamKey) (uint64, error) {
	r := &x.finder
	r.want(appendStreamKey(r.spare(), &s))
	earlier, isAhead := x.ahead.streams[s]
	for _, f := range slices.Backward(x.files) {
		if isAhead && f.Entry <= x.ahead.through {
			return earlier, nil
		}
		if !r.mayHave(f.records) {
			continue
		}
		count, first, ok, err := r.holding(f, numberMax)
		if ok || err != nil {
			return first + count, err
		}
	}
	return 0, nil
}

// Find returns where the event with an id is. It looks in partition p or, if any is set, in
// all partitions of clients from p on; if several have the id, the lowest partition wins. An error says that the event
// is not found and may be there all the same.
func (x *Index) Find(id uuid.UUID, p event.PartitionID, any bool) (Location, bool, error) {
	var best Location
	var lowest event.PartitionID
	found := false
	// better takes what one part of the index has, and says whether no other can have anything better.
	better := func(at Location, q event.PartitionID, ok bool) bool {
		if ok && (!found || q < lowest) && !(any && event.IsOwn(q, x.o.Partitions)) {
			best = at
			lowest = q
			found = true
		}
		return found && (!any || lowest == p)
	}
	if better(x.active.find(id, p, any)) {
		return best, true, nil
	}
	for _, t := range slices.Backward(x.sealed) {
		if better(t.find(id, p, any)) {
			return best, true, nil
		}
	}
	if len(x.files) > 0 {
		x.finder.want(appendIDKey(x.finder.spare(), &id))
	}
	absentThrough := x.ahead.ids.absentThrough(p, id)
	for _, f := range slices.Backward(x.files) {
		if !any && f.Entry <= absentThrough {
			break
		}
		at, q, ok, err := x.finder.find(f, p, any)
		if err != nil {
			return best, false, err
		}
		if better(at, q, ok) {
			return best, true, nil
		}
	}
	if !found {
		if err := x.lostIn(p, any); err != nil {
			return best, false, fmt.Errorf("no event that can be read has this id, but a lost one may have it: %w", err)
		}
	}
	return best, found, nil
}
