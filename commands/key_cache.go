package commands

import (
	"bytes"
	"hash/crc32"
	"sync"

	"github.com/google/uuid"

	"sierradb/core/route"
)

// recentKeys spares all sessions the SHA-1 of the streams that were named lately, since the connections of an
// application tend to name the same streams. It takes 384 KiB, whatever clients send.
var recentKeys keyCache

// keyCache is a hash table of partition keys, in which a key in braces replaces the one that had its slot. It changes
// no result. It is safe for concurrent use, and nobody waits for it.
type keyCache [4096]struct {
	mu   sync.Mutex
	key  uuid.UUID
	size uint8
	tag  [cachedTagMax]byte
}

// cachedTagMax is the length of the longest key in braces that is cached. It has room for a category and a UUID.
const cachedTagMax = 71

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// keyOf returns the [route.KeyOf] a key in braces.
func (c *keyCache) keyOf(tag []byte) uuid.UUID {
	slot := &c[crc32.Checksum(tag, castagnoli)%uint32(len(c))]
	if len(tag) == 0 || len(tag) > cachedTagMax || !slot.mu.TryLock() {
		return route.KeyOf(tag)
	}
	defer slot.mu.Unlock()
	if !bytes.Equal(tag, slot.tag[:slot.size]) {
		slot.key = route.KeyOf(tag)
		slot.size = uint8(copy(slot.tag[:], tag))
	}
	return slot.key
}
