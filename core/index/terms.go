package index

import (
	"cmp"
	"encoding/binary"
	"slices"
	"sort"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/route"
)

// A term is something that a filter can ask for: an event name, a tag, or the category of a stream. The index knows a
// term only by a salted hash. For each term and partition it has a posting list: the sequences of the events with it.

// TermKind says what the text of a term is.
type TermKind byte

// The kinds of terms.
const (
	CategoryTerm TermKind = 'c'
	NameTerm     TermKind = 'n'
	TagTerm      TermKind = 't'
)

// DeletedName is the name under which the index has the events that were deleted before they were indexed. No event
// can have that name.
const DeletedName = ""

// TermHash returns the hash of a term in a store with a salt.
func TermHash(salt uint64, kind TermKind, text string) uint64 {
	h := actor.Mix(salt ^ uint64(len(text))<<8 ^ uint64(kind))
	for ; len(text) >= 8; text = text[8:] {
		h = actor.Mix(h ^ binary.LittleEndian.Uint64([]byte(text[:8])))
	}
	var rest [8]byte
	copy(rest[:], text)
	return actor.Mix(h ^ binary.LittleEndian.Uint64(rest[:]))
}

// termTable holds the posting lists of a table in memory.
type termTable struct {
	terms    []term
	slots    []uint32 // hash table with open addressing: index in terms + 1; 0 is free
	postings uint64
}

// term is a posting list in memory. Its sequences are counted from the start of the partition in that table.
type term struct {
	hash uint64
	list
	partition event.PartitionID
	kind      TermKind
}

// slot returns the slot that has a term, or the free one that would.
func (m *termTable) slot(hash uint64, p event.PartitionID) *uint32 {
	mask := uint64(len(m.slots) - 1)
	for i := hash + uint64(p)*0x9e3779b1; ; i++ {
		slot := &m.slots[i&mask]
		if *slot == 0 || m.terms[*slot-1].hash == hash && m.terms[*slot-1].partition == p {
			return slot
		}
	}
}

// find returns the list of a term, or nil.
func (m *termTable) find(hash uint64, p event.PartitionID) *list {
	if len(m.terms) == 0 {
		return nil
	}
	if n := *m.slot(hash, p); n > 0 {
		return &m.terms[n-1].list
	}
	return nil
}

// listOf returns the list of a term, which it adds if it is new.
func (m *termTable) listOf(kind TermKind, hash uint64, p event.PartitionID) *list {
	if 2*len(m.terms) >= len(m.slots) {
		m.slots = make([]uint32, max(8, 2*len(m.slots)))
		for i := range m.terms {
			*m.slot(m.terms[i].hash, m.terms[i].partition) = uint32(i + 1)
		}
	}
	slot := m.slot(hash, p)
	if *slot == 0 {
		m.terms = append(m.terms, term{hash: hash, partition: p, kind: kind})
		*slot = uint32(len(m.terms))
	}
	return &m.terms[*slot-1].list
}

// addTerms adds an event to the posting lists of its terms. A deleted event keeps its stream id, and so its category.
func (t *memtable) addTerms(ev *event.Event) {
	if category := route.CategoryOf(ev.Stream); category != "" {
		t.post(ev, CategoryTerm, category)
	}
	if ev.Fate != event.Kept {
		t.post(ev, NameTerm, DeletedName)
		return
	}
	t.post(ev, NameTerm, ev.Name)
	for tag := range ev.Tags.All() {
		t.post(ev, TagTerm, tag)
	}
}

func (t *memtable) post(ev *event.Event, kind TermKind, text string) {
	l := t.listOf(kind, TermHash(t.salt, kind, text), ev.Partition)
	// Two terms of one event may have the same hash.
	if n := uint32(uint64(ev.Sequence) - t.byPartition[ev.Partition].start); l.count == 0 || t.lists.last(l) != n {
		t.lists.push(l, n)
		t.postings++
	}
}

// postingsFrom appends to dst up to runLength sequences of a list, from one on. start is that of its partition.
func (t *memtable) postingsFrom(dst []uint64, l *list, start, from uint64, scratch *[]uint32) []uint64 {
	at := sort.Search(int(l.count), func(i int) bool { return start+uint64(t.lists.at(l, uint64(i))) >= from })
	if at == int(l.count) {
		return dst
	}
	*scratch = t.lists.take((*scratch)[:0], l, uint64(at), uint64(min(runLength, int(l.count)-at)), false)
	for _, n := range *scratch {
		dst = append(dst, start+uint64(n))
	}
	return dst
}

// recordOf returns how the keys of a kind of terms begin.
func recordOf(kind TermKind) byte {
	if kind == CategoryTerm {
		return categoryRecord
	}
	return termRecord
}

// sortedTerms returns the terms in the order of their keys.
func (t *memtable) sortedTerms() []term {
	list := slices.Clone(t.terms)
	slices.SortFunc(list, func(a, b term) int {
		if first, second := recordOf(a.kind), recordOf(b.kind); first != second {
			return cmp.Compare(first, second)
		}
		if a.hash != b.hash {
			return cmp.Compare(a.hash, b.hash)
		}
		return cmp.Compare(a.partition, b.partition)
	})
	return list
}

// nextPostings makes the next record of a posting list, and returns false unless there is one of a kind.
func (in *tableInput) nextPostings(record byte) bool {
	if len(in.terms) == 0 || recordOf(in.terms[0].kind) != record {
		return false
	}
	t, next := in.t, &in.terms[0]
	start := t.byPartition[next.partition].start
	in.postings = t.postingsFrom(in.postings[:0], &next.list, start, in.posted, &in.ordinals)
	last := in.postings[len(in.postings)-1]
	in.key = appendNumber(appendTermKey(in.key[:0], record, next.hash, next.partition), last)
	in.value = appendPostings(in.value[:0], in.postings)
	in.posted = last + 1
	if last == start+uint64(t.lists.last(&next.list)) {
		in.terms, in.posted = in.terms[1:], 0
	}
	return true
}

// termKeySize is the length of a term's key without a number.
const termKeySize = 1 + 8 + 2

func appendTermKey(dst []byte, record byte, hash uint64, p event.PartitionID) []byte {
	return binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint64(append(dst, record), hash), uint16(p))
}

func partitionOfTerm(key []byte) event.PartitionID {
	return event.PartitionID(binary.BigEndian.Uint16(key[termKeySize-2:]))
}

// appendPostings appends the value of a record: the distances between its sequences, from the last one backwards.
func appendPostings(dst []byte, sequences []uint64) []byte {
	for i := len(sequences) - 1; i > 0; i-- {
		dst = binary.AppendUvarint(dst, sequences[i]-sequences[i-1])
	}
	return dst
}

// decodePostings appends the sequences of a record to dst, in ascending order.
func decodePostings(dst []uint64, key, value []byte) ([]uint64, error) {
	if len(key) != termKeySize+numberSize {
		return dst, errRecord
	}
	_, n, _ := splitNumber(key)
	had := len(dst)
	for dst = append(dst, n); len(value) > 0; dst = append(dst, n) {
		distance, size := binary.Uvarint(value)
		if size <= 0 || distance == 0 || distance > n || len(dst)-had == runLength {
			return dst[:had], errRecord
		}
		n, value = n-distance, value[size:]
	}
	slices.Reverse(dst[had:])
	return dst, nil
}
