package wire

import (
	"encoding/binary"
	"slices"

	"sierradb/core/segment"
)

// Entries that follow each other are encoded as the index of the first one, 8 bytes, and of each
//
//	kind  u8   never 0: a zero stands before what a later version adds
//	term  u64
//	size  u32  of the data, which follows
const entryHead = 1 + 8 + 4

// EntriesBytesMax is how much of the log may be asked for at once: both nodes have it in memory, and do nothing else
// meanwhile.
const EntriesBytesMax = 1 << 20

// AppendEntries appends at least one entry to dst.
func AppendEntries(dst []byte, entries []segment.Entry) []byte {
	size := 8
	for _, e := range entries {
		size += entryHead + len(e.Data)
	}
	le := binary.LittleEndian
	dst = le.AppendUint64(slices.Grow(dst, size), entries[0].Index)
	for _, e := range entries {
		dst = le.AppendUint64(append(dst, byte(e.Kind)), e.Term)
		dst = append(le.AppendUint32(dst, uint32(len(e.Data))), e.Data...)
	}
	return dst
}

// DecodeEntries decodes what AppendEntries has appended.
func DecodeEntries(b []byte) ([]segment.Entry, error) {
	r := readerOf(b)
	var entries []segment.Entry
	for next := r.fixed64(); len(r.Rest) > 0 && r.Rest[0] != 0; next++ {
		if len(entries) > EntriesBytesMax/segment.FrameMin {
			r.Fail()
			break
		}
		e := segment.Entry{Kind: segment.EntryKind(r.byte()), Term: r.fixed64(), Index: next}
		e.Data = r.Take(uint64(r.fixed32()))
		entries = append(entries, e)
	}
	if r.Bad || len(entries) == 0 {
		return nil, ErrMalformed
	}
	return entries, nil
}
