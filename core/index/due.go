package index

import (
	"cmp"
	"encoding/binary"
	"unsafe"

	"github.com/google/btree"

	"sierradb/core/event"
	"sierradb/core/route"
)

// The index has a record for each event with a due time, in the order of [event.DueKey]. The records are in the terms
// file, behind the posting lists, so that a purge removes those of deleted events. due_search.go reads them.

const (
	dueKeySize   = 1 + numberSize + 2 + numberSize
	dueTermsSize = 4
	// dueBatch is how many entries a dueInput takes from its table at a time.
	dueBatch = 64
)

// dueTerms are short hashes of an event's name and category. They let a group pass over most events of other groups
// without reading them.
type dueTerms struct{ name, category uint16 }

// dueEntry is an event with a due time in a memtable.
type dueEntry struct {
	order    uint64 // the due time, and then 16 bits for the partition
	sequence event.Sequence
	ordinal  uint32
	dueTerms
}

func dueEntryOf(k event.DueKey) dueEntry {
	return dueEntry{order: uint64(k.Time)<<16 | uint64(k.Partition), sequence: k.Sequence}
}

func (e dueEntry) key() event.DueKey {
	ref := event.Ref{Partition: event.PartitionID(e.order), Sequence: e.sequence}
	return event.DueKey{Time: int64(e.order >> 16), Ref: ref}
}

func (e dueEntry) isBefore(o dueEntry) bool {
	return e.order < o.order || e.order == o.order && e.sequence < o.sequence
}

func shortHash(salt uint64, kind TermKind, text string) uint16 {
	return uint16(TermHash(salt, kind, text))
}

func (t *memtable) addDue(ev *event.Event, ordinal uint32) {
	if t.due == nil {
		t.due = btree.NewG(orderDegree, dueEntry.isBefore)
	}
	e := dueEntryOf(ev.DueKey())
	e.ordinal = ordinal
	e.name = shortHash(t.salt, NameTerm, ev.Name)
	e.category = shortHash(t.salt, CategoryTerm, route.CategoryOf(ev.Stream))
	t.due.ReplaceOrInsert(e)
}

func (t *memtable) dueCount() int {
	if t.due == nil {
		return 0
	}
	return t.due.Len()
}

// dueBytes estimates the memory of the entries. The nodes of their tree are half full if due times ascend.
func (t *memtable) dueBytes() int64 {
	return int64(t.dueCount()) * 2 * int64(unsafe.Sizeof(dueEntry{}))
}

func appendDueKey(dst []byte, k event.DueKey) []byte {
	dst = appendNumber(append(dst, dueRecord), uint64(k.Time))
	return appendNumber(binary.BigEndian.AppendUint16(dst, uint16(k.Partition)), uint64(k.Sequence))
}

// decodeDue returns the parts of a record. location is still encoded.
func decodeDue(key, value []byte) (k event.DueKey, terms dueTerms, location []byte, _ error) {
	if len(key) != dueKeySize || key[0] != dueRecord || len(value) < dueTermsSize {
		return k, terms, nil, errRecord
	}
	be := binary.BigEndian
	_, time, _ := splitNumber(key[:1+numberSize])
	_, sequence, _ := splitNumber(key)
	k.Time = int64(time)
	k.Ref = event.Ref{Partition: event.PartitionID(be.Uint16(key[1+numberSize:])), Sequence: event.Sequence(sequence)}
	return k, dueTerms{be.Uint16(value), be.Uint16(value[2:])}, value[dueTermsSize:], nil
}

// dueInput makes the records of a table's due times, from a key on.
type dueInput struct {
	t          *memtable
	from       event.DueKey // of the entries behind batch
	batch      []dueEntry
	next       int // index in batch
	key, value []byte
}

func (in *dueInput) Record() (key, value []byte) { return in.key, in.value }

func (in *dueInput) Next() (bool, error) {
	if in.next == len(in.batch) && !in.takeBatch() {
		return false, nil
	}
	e := in.batch[in.next]
	in.next++
	in.key = appendDueKey(in.key[:0], e.key())
	in.value = binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint16(in.value[:0], e.name), e.category)
	in.value = appendLocations(in.value, []Location{in.t.location(e.ordinal)})
	return true, nil
}

// takeBatch takes the next entries of the table, and reports whether there are any.
func (in *dueInput) takeBatch() bool {
	in.batch, in.next = in.batch[:0], 0
	if in.t.due == nil {
		return false
	}
	in.t.due.AscendGreaterOrEqual(dueEntryOf(in.from), func(e dueEntry) bool {
		in.batch = append(in.batch, e)
		in.from = e.key().Next()
		return len(in.batch) < dueBatch
	})
	return len(in.batch) > 0
}

// takeDue writes the record of a due time, unless the purge has found its event deleted.
func (j *Job) takeDue(key, value []byte) error {
	k, _, _, err := decodeDue(key, value)
	if err != nil {
		return err
	}
	if j.purge != nil {
		n, err := j.purge.numberOf(k.Partition, uint64(k.Sequence))
		if err = cmp.Or(err, j.endStreams(), j.purge.postDeleted(&j.out)); err != nil || j.purge.isDeleted(n) {
			return err
		}
	}
	if err := j.out.end(); err != nil {
		return err
	}
	return j.out.terms.Add(key, value, 0)
}
