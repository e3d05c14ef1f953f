package core

import (
	"encoding/binary"
	"hash/crc32"
	"hash/fnv"

	"sierradb/core/bucket"
)

// A replica notes the start and end of each batch in raft.state, without syncing that note. A mark, stored with
// the note, tells the next start whether it can rely on the note: whether the store was closed in order, or the machine
// has not rebooted since (core/bucket/amnesia.go). An older release confirms entries without such notes, so running it
// must invalidate all marks. Each mark is therefore derived from a series: a number that stays the same over the starts
// of a node, until an older release rewrites store.state without it.

// marks returns the marks that are valid in this run.
func (s *Store) marks() bucket.Marks {
	if s.series == 0 {
		return bucket.Marks{}
	}
	mark := func(text string) uint64 {
		h := fnv.New64a()
		h.Write(append(binary.LittleEndian.AppendUint64(nil, s.series), text...))
		return h.Sum64() | 1
	}
	marks := bucket.Marks{Closed: mark("closed")}
	if s.o.Boot != "" {
		marks.Running = mark("running " + s.o.Boot)
	}
	return marks
}

// seriesSize is the size of what follows the founding record in a slot of store.state: the series as a u64, and its
// crc, which is seeded with the crc of the slot. So when an older release rewrites the slot, the series becomes
// invalid.
const seriesSize = 12

func appendSeries(slot []byte, series uint64) []byte {
	if series == 0 {
		return slot
	}
	le := binary.LittleEndian
	slot = le.AppendUint64(slot, series)
	return le.AppendUint32(slot, crc32.Update(le.Uint32(slot[92:]), castagnoli, slot[len(slot)-8:]))
}

// decodeSeries returns 0 if a valid slot has no series.
func decodeSeries(slot []byte) uint64 {
	le := binary.LittleEndian
	b := slot[min(len(slot), slotHead+int(le.Uint32(slot[80:]))):]
	if len(b) < seriesSize || le.Uint32(b[8:]) != crc32.Update(le.Uint32(slot[92:]), castagnoli, b[:8]) {
		return 0
	}
	return le.Uint64(b)
}
