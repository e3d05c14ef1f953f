package index

import (
	"slices"

	"sierradb/core/deletion"
	"sierradb/core/event"
)

// purged returns a table that has only the posting lists of a sealed one, as they would be if the events that a state
// has deleted had been added without their names and tags. It reads nothing but the table.
func (t *memtable) purged(state *deletion.State, partitions int) *memtable {
	deleted := t.deleted(state, partitions)
	out := &memtable{byPartition: t.byPartition}
	deletedHash := TermHash(t.salt, NameTerm, DeletedName)
	var postings []uint32
	for i := range t.terms {
		old := &t.terms[i]
		postings = t.lists.take(postings[:0], &old.list, 0, uint64(old.count), false)
		for _, n := range postings {
			if flag := &deleted[old.partition][n]; old.hash == deletedHash {
				*flag = true
			} else if old.kind == CategoryTerm || !*flag {
				out.lists.push(out.listOf(old.kind, old.hash, old.partition), n)
			}
		}
	}
	for p := range deleted {
		for n, is := range deleted[p] {
			if is {
				out.lists.push(out.listOf(NameTerm, deletedHash, event.PartitionID(p)), uint32(n))
			}
		}
	}
	return out
}

// deleted says which events of clients a state has deleted: by partition, and from the first one in the table on.
func (t *memtable) deleted(state *deletion.State, partitions int) [][]bool {
	deleted, nth := make([][]bool, partitions), make([]uint32, t.events()) // nth: in its partition, by ordinal
	for ordinal, p := range t.partitions {
		if int(p) < partitions {
			nth[ordinal], deleted[p] = uint32(len(deleted[p])), append(deleted[p], false)
		}
	}
	var ordinals []uint32
	isOwn := func(s namedStream) bool { return int(s.partition) >= partitions }
	for _, s := range slices.DeleteFunc(t.sortedStreams(), isOwn) {
		source, ev := &t.streams[s.number], event.Event{Partition: s.partition, Key: s.key.Key, Stream: s.key.ID}
		ordinals = t.lists.take(ordinals[:0], &source.list, 0, uint64(source.count), false)
		for i, ordinal := range ordinals {
			ev.Version = event.Version(source.start + uint64(i))
			ev.Sequence = event.Sequence(t.byPartition[s.partition].start + uint64(nth[ordinal]))
			at := t.location(ordinal)
			fate := state.Fate(&ev, event.Place{Segment: uint64(at.Segment) + 1, Offset: at.Offset})
			deleted[s.partition][nth[ordinal]] = fate != event.Kept
		}
	}
	return deleted
}
