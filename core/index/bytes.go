package index

import "unsafe"

// Bytes estimates the memory that the index takes beside its cache: the capacity of its slices and, for the map
// of streams, the size of an entry with its share of free slots.
func (x *Index) Bytes() int64 {
	n := x.active.bytes() + int64(cap(x.sealedTo.Segments)+cap(x.sealedTo.Terms))*int64(unsafe.Sizeof(Segment{}))
	for _, t := range x.sealed {
		n += t.bytes()
	}
	for _, f := range x.files {
		n += f.bytes()
	}
	for _, j := range x.jobs {
		if j.purge != nil {
			n += j.purge.bytes(x.shape.window)
		}
	}
	return n + int64(cap(x.ahead.ids.sorted))*idKeySize + int64(len(x.ahead.streams))*mapEntrySize
}

// Parts returns the number of tables and files.
func (x *Index) Parts() int { return 1 + len(x.sealed) + len(x.files) }

// mapEntrySize estimates the bytes of a map entry: key, value and control byte, with half of
// the slots free.
const mapEntrySize = 2 * (int64(unsafe.Sizeof(streamKey{})) + 4 + 1)

// emptyBytes is what a table takes without events.
func (t *memtable) emptyBytes() int64 {
	return int64(unsafe.Sizeof(*t)) + int64(cap(t.byPartition))*int64(unsafe.Sizeof(source{}))
}

func (t *memtable) bytes() int64 {
	n := t.emptyBytes() + int64(cap(t.offsets))*4 + int64(cap(t.items))*2 + int64(cap(t.partitions))*2 +
		int64(cap(t.ids))*16 +
		int64(cap(t.slots))*8 + int64(cap(t.lists.words))*4 + int64(cap(t.marks))*int64(unsafe.Sizeof(mark{})) +
		int64(cap(t.keyed))*4 + int64(cap(t.streams))*int64(unsafe.Sizeof(source{}))
	n += int64(len(t.streamNumbers))*mapEntrySize + t.nameBytes + int64(len(t.keyedIDs))*nameBytes
	n += int64(cap(t.terms))*int64(unsafe.Sizeof(term{})) + int64(cap(t.termTable.slots))*4 + t.dueBytes()
	if t.order != nil {
		// Nodes are two thirds full.
		n += int64(t.order.tree.Len()+cap(t.order.unsorted)) * 3 / 2 * int64(unsafe.Sizeof(namedStream{}))
	}
	return n
}

func (f *file) bytes() int64 {
	n := int64(unsafe.Sizeof(*f)) + f.records.PinnedBytes() + int64(8*cap(f.next))
	if f.names != nil {
		n += int64(f.names.Cap() / 8)
	}
	return n
}
