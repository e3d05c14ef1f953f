package index

import (
	"encoding/binary"
	"errors"
	"fmt"

	"sierradb/core/event"
	"sierradb/internal/base/sorted"

	"github.com/google/uuid"
)

// Summary says what an index file covers.
type Summary struct {
	First, Last uint64 // entries of the log
	Events      uint64
	Streams     uint64 // at most
	Terms       uint64 // posting lists, at most
	Format      int
	Level       uint64 // how often its events were merged
	Size        int64  // in bytes
}

// Record is a record of an index file: where an entry of the log is, or the event with an id, or a run of events of a
// partition or stream. One of a stream without places says that it lives under a partition key of its own. One with
// Sequences is a part of a posting list. One with GoneFrom says that the streams from there to Stream have no events.
// One with Due has the due time of the one event in Sequences, and no Term.
type Record struct {
	GoneFrom  event.StreamKey
	Entry     uint64 // 0 if it is about something else, as are the following ones
	ID        uuid.UUID
	Stream    event.StreamKey
	Partition event.PartitionID // for all but entries
	First     uint64            // the version or sequence of the first event of a run
	At        []Location        // valid until the next record
	Term      uint64            // its hash
	Sequences []uint64          // of events with the term; valid until the next record
	Due       int64
}

// ReadFile reads an index file of o.Dir from the disk, and checks every byte of it. each, if not nil, gets its records
// in order.
func ReadFile(o Options, name string, each func(*Record) error) (s Summary, err error) {
	first, last, ok := ParseName(name)
	if !ok {
		return s, fmt.Errorf("%w: %s is not the name of an index file", event.ErrInvalid, name)
	}
	var part *sorted.File
	if IsTerms(name) {
		part, _, err = sorted.Open(o.path(name))
		s = Summary{First: first, Last: last}
	} else if f, flaw := openFile(&o, first, last); flaw != nil {
		err = flaw
	} else {
		part = f.records
		s = Summary{First: first, Last: last, Events: f.events, Streams: f.streams, Terms: f.facts.terms, Level: f.level}
	}
	if err != nil {
		return Summary{}, err
	}
	defer func() { err = errors.Join(err, part.Close()) }()
	s.Format, s.Size = part.Format(), part.Size()
	if err := part.Evict(); err != nil {
		return s, err
	}
	return s, readRecords(part, each)
}

func readRecords(f *sorted.File, each func(*Record) error) error {
	var r Record
	for in := f.Scan(); ; {
		more, err := in.Next()
		if !more {
			return err
		}
		if err := r.decode(in.Record()); err != nil {
			return in.Corruption(err.Error())
		}
		if each != nil {
			if err := each(&r); err != nil {
				return err
			}
		}
	}
}

// decode sets r to a record with a key and a value.
func (r *Record) decode(key, value []byte) (err error) {
	*r = Record{At: r.At[:0], Sequences: r.Sequences[:0]}
	count := uint64(1)
	switch key[0] {
	case entryRecord:
		_, r.Entry, err = splitNumber(key)
	case idRecord:
		if len(key) != 1+16+2 {
			return errRecord
		}
		copy(r.ID[:], key[1:])
		r.Partition = event.PartitionID(binary.BigEndian.Uint16(key[17:]))
	case dueRecord:
		var k event.DueKey
		k, _, value, err = decodeDue(key, value)
		r.Due, r.Partition = k.Time, k.Partition
		r.Sequences = append(r.Sequences, uint64(k.Sequence))
	case keyedRecord:
		s, err := decodeStreamKey(key)
		r.Stream, r.Partition = s.key, s.partition
		return err
	case goneRecord:
		last, err := decodeStreamKey(key)
		first, flaw := decodeStreamKey(value)
		r.Stream, r.GoneFrom = last.key, first.key
		return errors.Join(err, flaw)
	case categoryRecord, termRecord:
		if r.Sequences, err = decodePostings(r.Sequences, key, value); err == nil {
			r.Term, r.Partition = binary.BigEndian.Uint64(key[1:]), partitionOfTerm(key)
		}
		return err
	case partitionRecord, streamRecord:
		var source []byte
		if source, r.First, err = splitNumber(key); err != nil {
			return err
		}
		size := 0
		count, size = binary.Uvarint(value)
		if size <= 0 || count > runLength {
			return errRecord
		}
		value = value[size:]
		if key[0] == partitionRecord && len(source) == 3 {
			r.Partition = event.PartitionID(binary.BigEndian.Uint16(source[1:]))
			break
		}
		var s streamKey
		s, err = decodeStreamKey(source)
		r.Stream, r.Partition = s.key, s.partition
	default:
		return errRecord
	}
	if err != nil {
		return err
	}
	r.At, _, err = decodeLocations(r.At, value, count)
	return err
}
