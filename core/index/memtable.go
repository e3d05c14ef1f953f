package index

import (
	"encoding/binary"
	"slices"
	"sort"

	"sierradb/core/actor"
	"sierradb/core/event"

	"github.com/google/btree"
	"github.com/google/uuid"
)

// memtable is the index of the newest events, in memory. It numbers them from 0, in log order; these numbers are called
// ordinals. For each partition and stream, a list holds the ordinals of its events. Nothing has a pointer per event, so
// the garbage collector does not scan them. An event takes about 60 bytes.
//
// Once a memtable is full it is sealed: it does not change any more, but for order, which belongs to the index. A job
// reads it on another goroutine.
type memtable struct {
	salt       uint64
	segments   []segmentStart
	offsets    []uint32 // by ordinal, as are items, partitions and ids: offset of the frame, divided by 8
	items      []uint16
	partitions []event.PartitionID
	ids        []uuid.UUID
	slots      []uint64 // hash table of ids, open addressing: upper half of the hash, ordinal + 1; 0 is free

	marks         []mark
	lists         lists
	byPartition   []source
	streams       []source
	streamNumbers map[streamKey]uint32 // index in streams. Go seeds the map's hash function anew in each process
	nameBytes     int64                // of the ids of streams
	keyed         []uint32             // streams, by number, that live under a key of their own
	keyedIDs      []string             // of those, while Options.Names has them
	order         *order               // nil until somebody asks for it, and once the table is sealed
	gaps          []gap
	due           *btree.BTreeG[dueEntry] // nil until an event has a due time
	termTable

	// These belong to the index, as order does.
	stale  bool // it may have terms of deleted events
	onDisk bool // it is being written, or a failed attempt may have left a file
	debt   Debt // of what is on the disk

	first uint64     // the first entry of the log that it covers
	end   Checkpoint // of a sealed table
}

// segmentStart says that the events from an ordinal on are in a segment.
type segmentStart struct {
	ordinal uint32
	segment uint32
}

// source is a partition or stream. Its events are numbered from start on, in this table.
type source struct {
	start uint64
	list
}

func (s *source) next() uint64 { return s.start + uint64(s.count) }

// streamKey includes the partition, so that the index does not depend on the rule that a
// partition key belongs to one partition.
type streamKey struct {
	partition event.PartitionID
	key       event.StreamKey
}

func newMemtable(partitions int, salt uint64) *memtable {
	return &memtable{
		salt: salt, slots: make([]uint64, 16), byPartition: make([]source, event.WithOwn(partitions)),
		streamNumbers: make(map[streamKey]uint32),
	}
}

// events returns how many events the table has.
func (t *memtable) events() int { return len(t.ids) }

// stream returns a stream, nil if the table has none of its events.
func (t *memtable) stream(key streamKey) *source {
	if n, ok := t.streamNumbers[key]; ok {
		return &t.streams[n]
	}
	return nil
}

// beginStream adds a stream whose next event has a version. It keeps the id of key.
func (t *memtable) beginStream(key streamKey, start uint64) *source {
	n := uint32(len(t.streams))
	t.streamNumbers[key] = n
	t.nameBytes += int64(len(key.key.ID))
	t.streams = append(t.streams, source{start: start})
	if t.order != nil {
		t.order.unsorted = append(t.order.unsorted, namedStream{key, n})
	}
	return &t.streams[n]
}

// add appends an event and returns its ordinal.
func (t *memtable) add(id uuid.UUID, p event.PartitionID, at Location) uint32 {
	ordinal := uint32(len(t.ids))
	if n := len(t.segments); n == 0 || t.segments[n-1].segment != uint32(at.Segment) {
		t.segments = append(t.segments, segmentStart{ordinal, uint32(at.Segment)})
	}
	t.offsets = append(t.offsets, uint32(at.Offset/8))
	t.items = append(t.items, at.Item)
	t.partitions = append(t.partitions, p)
	t.ids = append(t.ids, id)
	if len(t.ids) > len(t.slots)/4*3 {
		t.grow()
	}
	t.insert(t.hash(&id)>>32<<32 | uint64(ordinal+1))
	return ordinal
}

// location returns where an event is.
func (t *memtable) location(ordinal uint32) Location {
	n := len(t.segments) - 1
	if t.segments[n].ordinal > ordinal {
		n = sort.Search(n, func(i int) bool { return t.segments[i].ordinal > ordinal }) - 1
	}
	return Location{Segment: int(t.segments[n].segment), Offset: int64(t.offsets[ordinal]) * 8, Item: t.items[ordinal]}
}

// hash mixes in the salt between the two halves of the id, so that clients can't find ids that
// collide.
func (t *memtable) hash(id *uuid.UUID) uint64 {
	lo := binary.LittleEndian.Uint64(id[:8])
	hi := binary.LittleEndian.Uint64(id[8:])
	return actor.Mix(actor.Mix(lo^t.salt) ^ hi)
}

// firstSlot returns where the search for a hash begins. Its highest bits decide, which a slot has, too. So grow needs
// no ids, and writes the new slots in order.
func (t *memtable) firstSlot(h uint64) uint64 { return h >> 32 * uint64(len(t.slots)) >> 32 }

func (t *memtable) insert(slot uint64) {
	mask := uint64(len(t.slots) - 1)
	i := t.firstSlot(slot)
	for t.slots[i] != 0 {
		i = (i + 1) & mask
	}
	t.slots[i] = slot
}

func (t *memtable) grow() {
	old := t.slots
	t.slots = make([]uint64, 2*len(old))
	free := slices.Index(old, 0) // from there on, equal ids keep their order
	for i := range old {
		if slot := old[(free+i)&(len(old)-1)]; slot != 0 {
			t.insert(slot)
		}
	}
}

// find returns the event with an id in partition p or, if any is set, in the lowest partition
// that has it.
func (t *memtable) find(
	id uuid.UUID, p event.PartitionID, any bool,
) (at Location, partition event.PartitionID, ok bool) {
	h := t.hash(&id)
	mask := uint64(len(t.slots) - 1)
	var ordinal uint32
	for i := t.firstSlot(h); t.slots[i] != 0; i = (i + 1) & mask {
		if (t.slots[i]^h)>>32 != 0 {
			continue
		}
		o := uint32(t.slots[i]) - 1
		if t.ids[o] != id {
			continue
		}
		switch q := t.partitions[o]; {
		case !any && q == p:
			return t.location(o), q, true
		case any && q >= p && (!ok || q < partition):
			ordinal = o
			partition = q
			ok = true
		}
	}
	if !ok {
		return at, 0, false
	}
	return t.location(ordinal), partition, true
}

// run appends to dst the locations of at most limit events of a source: those from number n on or, if reverse is set,
// from n down. s must have event n. They end before a lost event; if that is n, the gap is returned.
func (t *memtable) run(
	dst []Location, s *source, n uint64, limit int, reverse bool, scratch *[]uint32,
) ([]Location, *gap) {
	count := min(uint64(limit), s.next()-n)
	if reverse {
		count = min(uint64(limit), n-s.start+1)
	}
	*scratch = t.lists.take((*scratch)[:0], &s.list, n-s.start, min(count, runMax), reverse)
	for i, o := range *scratch {
		if o&lostBit != 0 {
			if i == 0 {
				return dst, &t.gaps[o&^lostBit]
			}
			break
		}
		dst = append(dst, t.location(o))
	}
	return dst, nil
}

// runMax is how many ordinals are looked at in one go.
const runMax = 1024
