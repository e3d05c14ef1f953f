package deletion

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"sync/atomic"

	"sierradb/core/event"
	"sierradb/internal/base/sorted"
	"sierradb/internal/base/varint"
	"sierradb/vfs"
)

// A table is a sorted file of trims and erasures. Its keys are in the order of a [State], and none begins with another:
//
//	e | partition u16 | sequence u64                      no value
//	t | stream id | 0 1 | key 16 | partition u16          the [bounds], as uvarints
//
// The numbers in keys are big endian, and a 0 in a stream id becomes 0 255.
const (
	erasureKey = 'e'
	trimKey    = 't'
)

// TableExt is how the names of tables end.
const TableExt = ".del"

func appendErasureKey(dst []byte, n Numbered) []byte {
	dst = binary.BigEndian.AppendUint16(append(dst, erasureKey), uint16(n.Partition))
	return binary.BigEndian.AppendUint64(dst, uint64(n.Sequence))
}

func appendTrimKey(dst []byte, p event.PartitionID, stream event.StreamKey) []byte {
	dst = append(dst, trimKey)
	for _, c := range []byte(stream.ID) {
		dst = append(dst, c)
		if c == 0 {
			dst = append(dst, 255)
		}
	}
	return binary.BigEndian.AppendUint16(append(append(dst, 0, 1), stream.Key[:]...), uint16(p))
}

// bounds are the versions below which the events of a stream are trimmed, and erased.
type bounds struct{ first, erased event.Version }

func (b bounds) max(o bounds) bounds { return bounds{max(b.first, o.first), max(b.erased, o.erased)} }

// appendTo leaves out a second number that is 0.
func (b bounds) appendTo(dst []byte) []byte {
	dst = varint.Append(dst, uint64(b.first))
	if b.erased > 0 {
		dst = varint.Append(dst, uint64(b.erased))
	}
	return dst
}

func decodeBounds(value []byte) bounds {
	r := varint.Reader{Rest: value}
	return bounds{event.Version(r.Uint()), event.Version(r.Uint())}
}

// TableInfo describes a table. It is stored beside the table, and not in it.
type TableInfo struct {
	Number uint64 // higher than those of the bucket's earlier tables
	// Seed is that of the checksums. It depends on the log and on the inputs of the table, so that the table of another
	// replica or of another history is not taken for this one.
	Seed            uint32
	Through         Mark // no later record has added to it
	Trims, Erasures uint64
}

// Name returns the name of the file.
func (t *TableInfo) Name() string { return fmt.Sprintf("%010d-%08x%s", t.Number, t.Seed, TableExt) }

func (t *TableInfo) pathIn(fs vfs.FS, dir string, cache *sorted.Cache) sorted.Path {
	return sorted.Path{FS: fs, Name: dir + "/" + t.Name(), Seed: t.Seed, Cache: cache}
}

// Check returns the check of all blocks of the table in a directory. It reads the footer.
func (t *TableInfo) Check(fs vfs.FS, dir string) (*sorted.Check, error) {
	p := t.pathIn(fs, dir, nil)
	f, _, err := sorted.Open(p)
	if err != nil {
		return nil, err
	}
	return f.Check(p), f.Close()
}

// Verify reads all blocks of the table in a directory, and returns the first corruption.
func (t *TableInfo) Verify(fs vfs.FS, dir string) error {
	check, err := t.Check(fs, dir)
	for done := false; !done && err == nil; {
		done, err = check.Step()
	}
	return err
}

// AppendTables appends the descriptions of tables, behind their count.
func AppendTables(b []byte, tables []TableInfo) []byte {
	b = varint.Append(b, uint64(len(tables)))
	for _, t := range tables {
		b = varint.Append(b, t.Number, uint64(t.Seed), uint64(t.Through), t.Trims, t.Erasures)
	}
	return b
}

// DecodeTables reads what AppendTables has written, and returns what follows. ok is false if b is cut short.
func DecodeTables(b []byte) (tables []TableInfo, rest []byte, ok bool) {
	r := varint.Reader{Rest: b}
	for range r.Count(5) {
		tables = append(tables, TableInfo{r.Uint(), uint32(r.Uint()), Mark(r.Uint()), r.Uint(), r.Uint()})
	}
	return tables, r.Rest, !r.Bad
}

// Table is an open table. Any goroutine may read it.
type Table struct {
	TableInfo
	path sorted.Path
	file *sorted.File
}

// OpenTable opens a table in a directory. It reads only the footer.
func OpenTable(info TableInfo, fs vfs.FS, dir string, cache *sorted.Cache) (_ *Table, err error) {
	t := &Table{TableInfo: info, path: info.pathIn(fs, dir, cache)}
	if t.file, _, err = sorted.Open(t.path); err != nil {
		return nil, err
	}
	return t, nil
}

// Size returns the bytes of the file.
func (t *Table) Size() int64 { return t.file.Size() }

// Close closes the file. Lookups that need the disk fail from then on.
func (t *Table) Close() error { return t.file.Close() }

// IsCorrupt says whether a lookup, a merge or a check has found the table corrupt, or unreadable again and again.
func (t *Table) IsCorrupt() bool { return t.file.Flaw() != nil }

// SetRebuildBlocked says whether corruption of the log keeps the table from being rebuilt.
func (t *Table) SetRebuildBlocked(isBlocked bool) { t.file.SetRebuildBlocked(isBlocked) }

// Scrub returns the steps that read all blocks of the table. Each step reads [sorted.CheckBytes].
func (t *Table) Scrub() func() (done bool, err error) {
	check := t.file.Check(t.path)
	return func() (bool, error) {
		done, err := check.Step()
		return done, t.failed(err)
	}
}

// failed returns the error of a read. It reports corruption as a failed read, since a caller that is told of corruption
// concludes that events are lost.
func (*Table) failed(err error) error {
	switch {
	case errors.Is(err, sorted.ErrRebuildable):
		return unreadableError{err.Error()}
	case errors.Is(err, event.ErrCorrupt):
		return fmt.Errorf("%w: a table of deletions can't be rebuilt until the log is repaired: %v", vfs.ErrIO, err)
	}
	return err
}

// unreadableError is the corruption of a table that will be rebuilt.
type unreadableError struct{ text string }

func (e unreadableError) Error() string { return e.text }

func (unreadableError) Unwrap() []error { return []error{vfs.ErrIO, sorted.ErrRebuildable} }

// tableList is the tables of a [Set], by ascending Through. The list never changes.
type tableList struct {
	tables []*Table
	spare  atomic.Pointer[lookup] // nil while a goroutine uses it
}

// lookup is the memory of a search in the tables.
type lookup struct {
	reader sorted.Reader
	key    []byte

	// The events of a stream are often read one after another. So a lookup remembers the last trim that it has searched
	// for, in tables[from:].
	trim  []byte
	from  int
	found bounds
}

func (l *tableList) take(a *vfs.Attempt) *lookup {
	k := l.spare.Swap(nil)
	if k == nil {
		k = new(lookup)
	}
	k.reader.Attempt = a
	return k
}

// behind returns the index of the first table that may concern a frame: no record deletes events that follow it.
func (l *tableList) behind(frame Mark) (i int) {
	for i < len(l.tables) && l.tables[i].Through < frame {
		i++
	}
	return i
}

// bounds returns the highest bounds of a stream in the tables that may concern a frame.
func (l *tableList) bounds(
	a *vfs.Attempt, p event.PartitionID, stream event.StreamKey, frame Mark,
) (b bounds, _ error) {
	from := l.behind(frame)
	if from == len(l.tables) {
		return bounds{}, nil
	}
	k := l.take(a)
	defer l.spare.Store(k)
	k.key = appendTrimKey(k.key[:0], p, stream)
	if k.from <= from && bytes.Equal(k.key, k.trim) {
		return k.found, nil
	}
	key := sorted.Prefix{Key: k.key}
	for _, t := range l.tables[from:] {
		if t.Trims == 0 {
			continue
		}
		found, err := k.find(t, &key)
		if err != nil {
			return bounds{}, err
		}
		if found {
			b = b.max(decodeBounds(k.reader.Value))
		}
	}
	k.key, k.trim, k.from, k.found = k.trim, k.key, from, b
	return b, nil
}

// isErased says whether a table that may concern a frame has the erasure of an event.
func (l *tableList) isErased(a *vfs.Attempt, n Numbered, frame Mark) (found bool, err error) {
	var k *lookup
	var key sorted.Prefix
	for _, t := range l.tables[l.behind(frame):] {
		if t.Erasures == 0 || found || err != nil {
			continue
		}
		if k == nil {
			k = l.take(a)
			k.key = appendErasureKey(k.key[:0], n)
			key.Key = k.key
		}
		found, err = k.find(t, &key)
	}
	if k != nil {
		l.spare.Store(k)
	}
	return found, err
}

// find moves the reader to the record with a key, or returns false if a table has none.
func (k *lookup) find(t *Table, key *sorted.Prefix) (bool, error) {
	if !k.reader.MayHave(t.file, key) {
		return false, nil
	}
	found, err := k.reader.Floor(t.file, key.Key)
	return found && bytes.Equal(k.reader.Key, key.Key), t.failed(err)
}
