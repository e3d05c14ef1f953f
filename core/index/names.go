package index

import (
	"strings"
	"sync"
	"sync/atomic"

	"github.com/google/uuid"
)

// Names are the streams of a store that live under a partition key which was given for them, by their ids. Who names
// such a stream without its key can be told so. All buckets add to them before an append is answered. It is safe for
// concurrent use.
type Names struct {
	some atomic.Bool // most stores have none
	mu   sync.RWMutex
	keys map[string]uuid.UUID
}

// nameBytes is about how much memory a name takes, beside its bytes.
const nameBytes = 64

// Find returns a key under which a stream with an id lives. It allocates nothing.
func (n *Names) Find(id string) (key uuid.UUID, ok bool) {
	if n == nil || !n.some.Load() {
		return key, false
	}
	n.mu.RLock()
	defer n.mu.RUnlock()
	key, ok = n.keys[id]
	return key, ok
}

// add notes a stream and returns how much memory that takes. Of several keys, the first one stays.
func (n *Names) add(id string, key uuid.UUID) int64 {
	if n == nil {
		return 0
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if _, known := n.keys[id]; known {
		return 0
	}
	if n.keys == nil {
		n.keys = make(map[string]uuid.UUID)
	}
	n.keys[strings.Clone(id)] = key
	n.some.Store(true)
	return nameBytes + int64(len(id))
}
