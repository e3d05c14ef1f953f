package index

import (
	"bytes"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/bits-and-blooms/bloom/v3"
	"github.com/google/uuid"

	"sierradb/internal/base/sorted"
	"sierradb/vfs"
)

// Names finds the streams of a store that have an explicit partition key, by their ids, so that a client that omits the
// key can be told so. All buckets add to it before an append is answered. It is safe for concurrent use.
//
// It holds only the ids that are in the tables in memory. All others are looked up in the index files.
type Names struct {
	some   atomic.Bool // most stores have none
	mu     sync.RWMutex
	recent map[string]recentName

	// Lookups hold this lock while they read the disk, so it is not the one that appends need.
	filesMu sync.RWMutex
	files   []*file   // those that list any such stream
	readers sync.Pool // of *sorted.Reader
}

// recentName is a stream id that tables in memory have.
type recentName struct {
	key     uuid.UUID // one of those that it was used with
	streams int       // with this id, counted in each table
}

const (
	// nameBytes is about how much memory a recent name takes. It shares the bytes of its id with the table.
	nameBytes = 96
	// One lookup asks the filters of all buckets, so each has to be wrong less often than others: once in 10,000.
	nameBits, nameProbes = 20, 13
)

// Find returns a key under which a stream with an id lives. An error says that a file which probably lists the stream
// cannot be read. If that file is corrupt, its index makes it anew. a may be nil.
func (n *Names) Find(a *vfs.Attempt, id string) (key uuid.UUID, ok bool, failed error) {
	if n == nil || !n.some.Load() {
		return key, false, nil
	}
	n.mu.RLock()
	name, ok := n.recent[id]
	n.mu.RUnlock()
	if ok {
		return name.key, true, nil
	}
	n.filesMu.RLock()
	defer n.filesMu.RUnlock()
	if len(n.files) == 0 {
		return key, false, nil
	}
	prefix := sorted.Prefix{Key: append(appendEscaped(append(make([]byte, 0, 64), keyedRecord), id), 0, 1)}
	var probes []uint64
	r, _ := n.readers.Get().(*sorted.Reader)
	if r == nil {
		r = new(sorted.Reader)
	}
	defer n.readers.Put(r)
	r.Attempt = a
	r.Reset() // the pool is not deterministic, so no read may depend on which reader it returns
	for _, f := range n.files {
		if f.names != nil && probes == nil {
			probes = bloom.Locations(prefix.Key, nameProbes)
		}
		if f.names != nil && !f.names.TestLocations(probes) || f.names == nil && !r.MayHave(f.records, &prefix) {
			continue
		}
		switch key, ok, err := f.keyOf(r, prefix.Key); {
		case ok:
			return key, true, nil
		case err != nil:
			failed = err
		}
	}
	return key, false, failed
}

// keyOf returns the partition key in the first record that begins with prefix. Any goroutine may call it.
func (f *file) keyOf(r *sorted.Reader, prefix []byte) (key uuid.UUID, ok bool, err error) {
	if found, err := r.Ceiling(f.records, prefix); !found {
		return key, false, err
	}
	rest, ok := bytes.CutPrefix(r.Key, prefix)
	return key, ok && copy(key[:], rest) == len(key), nil
}

// readNames makes the filter of a file before format 3, whose own filter lacks these ids. After an error, the filter
// has what came before it.
func (f *file) readNames() error {
	if f.hasTermsFile() {
		return nil
	}
	var r sorted.Reader
	for in := r.Seek(f.records, []byte{keyedRecord}); ; {
		more, err := in.Next()
		key, _ := in.Record()
		if !more || key[0] != keyedRecord {
			return err
		}
		if f.names == nil {
			f.names = bloom.New(uint(f.streams)*nameBits+64, nameProbes)
			f.keyed = f.streams
		}
		f.names.Add(nameOf(key))
	}
}

// add notes a stream that begins in a table.
func (n *Names) add(id string, key uuid.UUID) {
	if n == nil {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.recent == nil {
		n.recent = make(map[string]recentName)
	}
	n.recent[id] = recentName{key, n.recent[id].streams + 1}
	n.some.Store(true)
}

// addFile makes the streams of a file known. It has to come before the removal of what the file was made from.
func (n *Names) addFile(f *file) {
	if n == nil || f.keyed == 0 {
		return
	}
	n.filesMu.Lock()
	defer n.filesMu.Unlock()
	n.files = append(n.files, f)
	n.some.Store(true)
}

// removeTable drops the streams of a memtable from memory.
func (n *Names) removeTable(t *memtable) {
	if n == nil {
		return
	}
	for ids := range slices.Chunk(t.keyedIDs, 1024) { // other buckets append in between
		n.mu.Lock()
		for _, id := range ids {
			if name := n.recent[id]; name.streams > 1 {
				n.recent[id] = recentName{name.key, name.streams - 1}
			} else {
				delete(n.recent, id)
			}
		}
		n.mu.Unlock()
	}
	t.keyedIDs = nil
}

// removeFile returns once no lookup reads a file any more.
func (n *Names) removeFile(f *file) {
	if n != nil && f.keyed > 0 {
		n.filesMu.Lock()
		n.files = slices.DeleteFunc(n.files, func(other *file) bool { return other == f })
		n.filesMu.Unlock()
	}
}

// closeFile closes a file once no lookup reads it any more.
func (n *Names) closeFile(f *file) error {
	n.removeFile(f)
	return f.close()
}
