package index

import (
	"bytes"
	"encoding/binary"
	"errors"

	"sierradb/internal/base/sorted"
)

// builder writes the records that a job takes from its inputs, in the order of their keys. It joins short runs and
// short parts of posting lists.
type builder struct {
	records *sorted.Writer // nil if only the terms file is written
	terms   *sorted.Writer

	run      run    // that was begun: the next records may continue it
	term     []byte // the same for a posting list
	postings []uint64
	key      []byte
	value    []byte
}

// run is a record of a partition or a stream: where some of its events are.
type run struct {
	source    []byte
	first     uint64
	at        []Location
	sequences []uint64 // of the events of a stream, unless the record is from a file before format 3
}

// decode sets r to a record. r.source refers to the key.
func (r *run) decode(key, value []byte) (err error) {
	r.source, r.first, err = splitNumber(key)
	count, size := binary.Uvarint(value)
	if err != nil || size <= 0 || count == 0 || count > runLength {
		return errRecord
	}
	if r.at, value, err = decodeLocations(r.at[:0], value[size:], count); err != nil {
		return err
	}
	r.sequences = r.sequences[:0]
	for sequence := uint64(0); len(value) > 0; value = value[size:] {
		var distance uint64
		distance, size = binary.Uvarint(value)
		if size <= 0 {
			return errRecord
		}
		sequence += distance
		r.sequences = append(r.sequences, sequence)
	}
	if len(r.sequences) > 0 && len(r.sequences) != len(r.at) {
		return errRecord
	}
	return nil
}

func (r *run) appendValue(dst []byte) []byte {
	dst = appendLocations(binary.AppendUvarint(dst, uint64(len(r.at))), r.at)
	last := uint64(0)
	for _, sequence := range r.sequences {
		dst = binary.AppendUvarint(dst, sequence-last)
		last = sequence
	}
	return dst
}

// add writes a record that is no run and no posting list.
func (b *builder) add(key, value []byte) error {
	if err := b.endPostings(); err != nil { // of a category
		return err
	}
	prefix := 0
	switch {
	case key[0] == idRecord:
		prefix = idKeySize
	case key[0] != keyedRecord:
	case bytes.Equal(key, b.records.Last()): // another file has the stream, too
		return nil
	default:
		prefix = len(nameOf(key))
	}
	return b.records.Add(key, value, prefix)
}

// addRun writes a run. Files hold the runs of a source in the order of the log, so that each one continues the last.
func (b *builder) addRun(next *run) error {
	r := &b.run
	if !bytes.Equal(next.source, r.source) || next.first != r.first+uint64(len(r.at)) ||
		len(r.at)+len(next.at) > runLength {
		if err := b.end(); err != nil {
			return err
		}
		r.source, r.first = append(r.source[:0], next.source...), next.first
	}
	r.at = append(r.at, next.at...)
	r.sequences = append(r.sequences, next.sequences...)
	return nil
}

func (b *builder) endRun() error {
	r := &b.run
	if len(r.at) == 0 {
		return nil
	}
	prefix := 0
	if r.source[0] == streamRecord {
		prefix = len(r.source)
	}
	b.key = appendNumber(append(b.key[:0], r.source...), r.first)
	b.value = r.appendValue(b.value[:0])
	r.at, r.sequences = r.at[:0], r.sequences[:0]
	return b.records.Add(b.key, b.value, prefix)
}

// addGone writes that the streams from one key to another have no events left.
func (b *builder) addGone(first, last []byte) error {
	b.key = appendGoneKey(b.key[:0], last)
	return b.terms.Add(b.key, first, 0)
}

// post adds sequences to the posting list with a key, which has no number.
func (b *builder) post(term []byte, sequences ...uint64) error {
	if len(b.postings)+len(sequences) > runLength || !bytes.Equal(term, b.term) {
		if err := b.end(); err != nil {
			return err
		}
		b.term = append(b.term[:0], term...)
	}
	b.postings = append(b.postings, sequences...)
	return nil
}

func (b *builder) endPostings() error {
	if len(b.postings) == 0 {
		return nil
	}
	to := b.terms
	if b.term[0] == categoryRecord {
		to = b.records
	}
	b.key = appendNumber(append(b.key[:0], b.term...), b.postings[len(b.postings)-1])
	b.value, b.postings = appendPostings(b.value[:0], b.postings), b.postings[:0]
	return to.Add(b.key, b.value, termKeySize)
}

// end writes the run or the posting list that was begun.
func (b *builder) end() error { return errors.Join(b.endRun(), b.endPostings()) }
