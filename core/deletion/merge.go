package deletion

import (
	"bytes"
	"errors"
	"path"
	"slices"

	"sierradb/core/event"
	"sierradb/internal/base/sorted"
	"sierradb/internal/base/varint"
	"sierradb/vfs"
)

// A Merge writes the sealed trims and erasures of a [Set] to a table, together with the newest tables. It uses nothing
// of the set that changes, so another goroutine can do it.
type Merge struct {
	kept, merged []*Table
	table        *Table
	layout       sorted.Layout

	inputs []*input // those that have a record left, once the writer exists
	writer *sorted.Writer
	key    []byte
	value  []byte
}

// MergeOptions say where and how a table is written.
type MergeOptions struct {
	FS     vfs.FS
	Dir    string
	Cache  *sorted.Cache
	Layout sorted.Layout
	Seed   uint32                 // of the bucket
	Number uint64                 // of the new table
	Last   event.Place            // of the last record that the set has
	Fits   func(bytes int64) bool // says whether the disk has room for a copy of so many bytes of tables
}

// NewMerge returns the merge for a set that is sealed. The tables combine like the digits of a binary counter: each
// one that stays has at least twice the records of the next, so that a lookup asks a logarithmic number of them.
func (s *Set) NewMerge(o MergeOptions) *Merge {
	tables := s.list.tables
	records := uint64(s.sealed.Len())
	size := int64(0)
	identity := varint.Append(nil, uint64(MarkOf(o.Last)), uint64(o.Last.CRC), records, uint64(s.sealed.Bytes()))
	m := &Merge{layout: o.Layout, inputs: []*input{{next: s.sealed.Snapshot().takeRecord}}}
	n := len(tables)
	for ; n > 0; n-- {
		t := tables[n-1]
		if t.Trims+t.Erasures >= 2*records || t.IsCorrupt() || !o.Fits(size+t.Size()) {
			break
		}
		records += t.Trims + t.Erasures
		size += t.Size()
		identity = varint.Append(identity, uint64(t.Seed))
		m.inputs = append(m.inputs, t.input())
	}
	m.kept, m.merged = tables[:n], tables[n:]
	info := TableInfo{Number: o.Number, Seed: sorted.Sum(o.Seed, int64(o.Number), identity), Through: MarkOf(o.Last)}
	m.table = &Table{TableInfo: info, path: info.pathIn(o.FS, o.Dir, o.Cache)}
	return m
}

// input is the records of a state or of a table, in order.
type input struct {
	key    []byte
	bounds bounds // of a trim
	next   func(*input) (ok bool, err error)
}

// takeRecord moves the lowest trim or erasure of a snapshot to an input.
func (s *State) takeRecord(in *input) (bool, error) {
	if n, ok := s.erased.DeleteMin(); ok {
		in.key = appendErasureKey(in.key[:0], n)
		return true, nil
	}
	t, ok := s.firsts.DeleteMin()
	in.key, in.bounds = appendTrimKey(in.key[:0], t.Partition, t.Stream), bounds{t.Version, t.erased}
	return ok, nil
}

func (t *Table) input() *input {
	scan := t.file.Scan()
	return &input{next: func(in *input) (bool, error) {
		ok, err := scan.Next()
		key, value := scan.Record()
		in.key, in.bounds = key, decodeBounds(value)
		return ok, t.failed(err)
	}}
}

// Step writes about n bytes. It returns true once the table and its name are durable.
func (m *Merge) Step(n int64) (done bool, err error) {
	p := m.table.path
	if m.writer == nil {
		if m.writer, err = sorted.Create(p, m.layout, nil); err == nil {
			err = m.advance(func(*input) bool { return true })
		}
	}
	for n > 0 && len(m.inputs) > 0 && err == nil {
		err = m.writeLowest()
		n -= int64(len(m.key) + len(m.value))
	}
	if err != nil || len(m.inputs) > 0 {
		return false, err
	}
	if m.table.file, err = m.writer.Finish(); err != nil {
		return false, err
	}
	if err := m.writer.Sync(); err != nil {
		return false, err
	}
	if err := p.FS.Rename(p.Name+vfs.TempSuffix, p.Name); err != nil {
		return false, err
	}
	return true, p.FS.SyncDir(path.Dir(p.Name))
}

// writeLowest writes the lowest key of the inputs. Of several trims of a stream, the highest versions count.
func (m *Merge) writeLowest() error {
	lowest := slices.MinFunc(m.inputs, func(a, b *input) int { return bytes.Compare(a.key, b.key) })
	m.key, m.value = append(m.key[:0], lowest.key...), m.value[:0]
	var highest bounds
	err := m.advance(func(in *input) bool {
		if !bytes.Equal(in.key, m.key) {
			return false
		}
		highest = highest.max(in.bounds)
		return true
	})
	if err != nil {
		return err
	}
	if m.key[0] == trimKey {
		m.value = highest.appendTo(m.value)
		m.table.Trims++
	} else {
		m.table.Erasures++
	}
	return m.writer.Add(m.key, m.value, len(m.key))
}

// advance moves some inputs to their next records, and drops those that have none.
func (m *Merge) advance(moves func(*input) bool) (err error) {
	m.inputs = slices.DeleteFunc(m.inputs, func(in *input) bool {
		if err != nil || !moves(in) {
			return false
		}
		var ok bool
		ok, err = in.next(in)
		return !ok
	})
	return err
}

// Tables returns the tables that the set has once it uses the merge, which must be done.
func (m *Merge) Tables() []*Table { return append(slices.Clone(m.kept), m.table) }

// Merged returns the tables that the new one replaces.
func (m *Merge) Merged() []*Table { return m.merged }

// Abandon closes the file of a merge that will not be used.
func (m *Merge) Abandon() {
	if m.writer != nil {
		_ = m.writer.Close() // nobody wants it any more
		m.writer = nil
	}
}

// GiveUp is Abandon that also removes the file. After an error, the next start removes it.
func (m *Merge) GiveUp() {
	m.Abandon()
	p := m.table.path
	if err := p.FS.Remove(p.Name + vfs.TempSuffix); errors.Is(err, vfs.ErrNotExist) {
		_ = p.FS.Remove(p.Name)
	}
}
