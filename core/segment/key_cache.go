package segment

import (
	"bytes"
	"hash/crc32"

	"sierradb/core/event"
	"sierradb/core/route"

	"github.com/google/uuid"
)

// isDerivedKey reports whether key is the partition key that route.KeyOf derives from the
// stream id. Such keys are version 5 UUIDs.
func isDerivedKey(stream string, key uuid.UUID) bool {
	if key[6]>>4 != 5 || len(stream) > event.StreamMax {
		return false
	}
	return route.KeyOf(stream) == key
}

// KeyCache caches the partition keys derived from stream ids. A log names the same streams
// again and again, and the SHA-1 of a stream id costs more than decoding the rest of the
// event. It is a hash table in which a stream replaces the one that had its slot. Not safe for
// concurrent use.
type KeyCache struct {
	entries    []keyEntry
	entriesMax int // the number of entries to which it may grow
	misses     int // since it last grew
}

type keyEntry struct {
	stream []byte
	key    uuid.UUID
}

// NewKeyCache returns an empty cache for n streams.
func NewKeyCache(n int) *KeyCache { return &KeyCache{entries: make([]keyEntry, n)} }

// NewGrowingKeyCache returns an empty cache for n streams, which grows up to most streams if
// it misses too often.
func NewGrowingKeyCache(n, most int) *KeyCache {
	return &KeyCache{entries: make([]keyEntry, n), entriesMax: most}
}

// missesMax is how many misses for each of its entries make a cache grow.
const missesMax = 8

func (c *KeyCache) keyOf(stream []byte) uuid.UUID {
	e := &c.entries[crc32.Checksum(stream, castagnoli)%uint32(len(c.entries))]
	if len(e.stream) == 0 || !bytes.Equal(e.stream, stream) {
		c.misses++
		if c.misses > missesMax*len(c.entries) && len(c.entries) < c.entriesMax {
			c.grow()
			return c.keyOf(stream)
		}
		e.stream = append(e.stream[:0], stream...)
		e.key = route.KeyOf(stream)
	}
	return e.key
}

func (c *KeyCache) grow() {
	old := c.entries
	c.entries, c.misses = make([]keyEntry, min(4*len(old), c.entriesMax)), 0
	for _, e := range old {
		if len(e.stream) > 0 {
			c.entries[crc32.Checksum(e.stream, castagnoli)%uint32(len(c.entries))] = e
		}
	}
}
