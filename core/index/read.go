package index

import (
	"encoding/binary"
	"errors"
	"fmt"

	"sierradb/core/event"
	"sierradb/vfs"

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
// Sequences is a part of a posting list.
type Record struct {
	Entry     uint64 // 0 if it is about something else, as are the following ones
	ID        uuid.UUID
	Stream    event.StreamKey
	Partition event.PartitionID // for all but entries
	First     uint64            // the version or sequence of the first event of a run
	At        []Location        // valid until the next record
	Term      uint64            // its hash
	Sequences []uint64          // of events with the term; valid until the next record
}

// ReadFile reads an index file of o.Dir from the disk, and checks every byte of it. each, if not nil, gets its records
// in order.
func ReadFile(o Options, name string, each func(*Record) error) (s Summary, err error) {
	first, last, ok := ParseName(name)
	if !ok {
		return s, fmt.Errorf("%w: %s is not the name of an index file", event.ErrInvalid, name)
	}
	f, err := openFile(o.FS, o.Dir, o.Seed, first, last)
	if err != nil {
		return s, err
	}
	defer func() { err = errors.Join(err, f.file.Close()) }()
	if err := f.file.Evict(); err != nil {
		return s, err
	}
	s = Summary{First: f.first, Last: f.Entry, Events: f.events, Streams: f.streams, Terms: f.terms, Level: f.level}
	s.Format = fileFormat
	if f.outdated {
		s.Format = 1
	}
	if s.Size, err = f.file.Size(); err != nil {
		return s, err
	}
	in := f.seek(nil)
	var r Record
	for {
		more, err := in.next()
		if !more || err != nil {
			return s, err
		}
		if err := r.decode(in.record()); err != nil {
			return s, f.corruption(in.from-1, err.Error())
		}
		if each != nil {
			if err := each(&r); err != nil {
				return s, err
			}
		}
	}
}

// Edition returns a number that tells index files with one name apart: a file that is rebuilt with other terms has
// another one.
func Edition(o Options, name string) (uint32, error) {
	first, last, _ := ParseName(name)
	r := blockReader{name: o.Dir + "/" + name, seed: fileSeed(o.Seed, first, last)}
	var err error
	if r.file, err = o.FS.Open(r.name, vfs.Read); err != nil {
		return 0, err
	}
	_, _, err = r.readFooter()
	return r.seed, errors.Join(err, r.file.Close())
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
	case keyedRecord:
		s, err := decodeStreamKey(key)
		r.Stream, r.Partition = s.key, s.partition
		return err
	case termRecord:
		if r.Sequences, err = decodePostings(r.Sequences, key, value); err == nil {
			r.Term, r.Partition = binary.BigEndian.Uint64(key[1:]), event.PartitionID(binary.BigEndian.Uint16(key[9:]))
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
	r.At, err = decodeLocations(r.At, value, count)
	return err
}
