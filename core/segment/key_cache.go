package segment

import (
	"bytes"
	"hash/crc32"

	"sierradb/core/event"
	"sierradb/core/route"

	"github.com/google/uuid"
)

// isDerivedKey reports whether key is the partition key that route.KeyOf derives from the
// stream id. Such keys are version 5 UUIDs. keys may be nil.
func isDerivedKey(stream string, key uuid.UUID, keys *KeyCache) bool {
	switch {
	case key[6]>>4 != 5 || len(stream) > event.StreamMax:
		return false
	case keys == nil:
		return route.KeyOf(stream) == key
	}
	keys.text = append(keys.text[:0], stream...)
	return keys.keyOf(keys.text) == key
}

// KeyCache caches the partition keys derived from stream ids. A log names the same streams
// again and again, and the SHA-1 of a stream id costs more than decoding the rest of the
// event. It is a hash table in which a stream replaces one of those that have its slots. Not safe for
// concurrent use.
type KeyCache struct {
	entries    []keyEntry
	entriesMax int       // the number of entries to which it may grow
	misses     int       // since it last grew
	last       *keyEntry // that was found last: the events of a scan often have the same stream
	text       []byte    // scratch of isDerivedKey
}

type keyEntry struct {
	stream []byte
	sum    uint32 // of stream
	key    uuid.UUID
}

// NewKeyCache returns an empty cache for n streams.
func NewKeyCache(n int) *KeyCache { return &KeyCache{entries: make([]keyEntry, n)} }

// NewGrowingKeyCache returns an empty cache for n streams, which grows up to most streams if
// it misses too often.
func NewGrowingKeyCache(n, most int) *KeyCache {
	return &KeyCache{entries: make([]keyEntry, n), entriesMax: most}
}

const (
	// missesMax is how many misses for each of its entries make a cache grow.
	missesMax = 8
	// slotsEach is how many neighbouring slots a stream may have. With one, a cache that is half full would miss two
	// of five streams.
	slotsEach = 8
)

func (c *KeyCache) keyOf(stream []byte) uuid.UUID {
	if c.last != nil && bytes.Equal(c.last.stream, stream) {
		return c.last.key
	}
	sum := crc32.Checksum(stream, castagnoli)
	e, isFound := c.slotOf(sum, stream)
	if !isFound {
		c.misses++
		if c.misses > missesMax*len(c.entries) && len(c.entries) < c.entriesMax {
			c.grow()
			return c.keyOf(stream)
		}
		*e = keyEntry{stream: append(e.stream[:0], stream...), sum: sum, key: route.KeyOf(stream)}
	}
	c.last = e
	return e.key
}

// slotOf returns the entry of a stream, or else the one that the stream has to replace.
func (c *KeyCache) slotOf(sum uint32, stream []byte) (_ *keyEntry, isFound bool) {
	// The multiplication spreads the checksums of ids that differ only in a few digits.
	first := int(uint64(sum*0x9e3779b1) * uint64(len(c.entries)) >> 32)
	slots := c.entries[first:min(first+slotsEach, len(c.entries))]
	for i := range slots {
		if e := &slots[i]; len(e.stream) == 0 {
			return e, false
		} else if e.sum == sum && bytes.Equal(e.stream, stream) {
			return e, true
		}
	}
	return &slots[c.misses%len(slots)], false
}

func (c *KeyCache) grow() {
	old := c.entries
	*c = KeyCache{entries: make([]keyEntry, min(4*len(old), c.entriesMax)), entriesMax: c.entriesMax}
	for _, e := range old {
		if len(e.stream) > 0 {
			slot, _ := c.slotOf(e.sum, e.stream)
			*slot = e
		}
	}
}
