package index

import (
	"bytes"
	"encoding/binary"

	"sierradb/core/event"
	"sierradb/internal/base/sorted"
)

// finder looks up ids and runs in index files. One goroutine may use it at a time.
type finder struct {
	sorted.Reader
	// wanted is the key, without a number, of the id, partition, stream or term that is looked for.
	wanted sorted.Prefix
	probes int // of filters, so far
	key    []byte
	one    [1]Location
	open   openRun
}

// openRun is the run that was read last. The candidates of a search ascend, so the next one is often further on in it.
type openRun struct {
	file      *file
	source    []byte
	next, end uint64 // the numbers of the events that the decoder has left
	locations []byte // the memory of the decoder
	locationDecoder
}

// want sets what is looked for. key may be built in the memory of the one before.
func (r *finder) want(key []byte) { r.wanted = sorted.Prefix{Key: key} }

// spare returns the memory for the next key that is wanted.
func (r *finder) spare() []byte { return r.wanted.Key[:0] }

// mayHave says whether a file may have what is wanted. Filters know no partitions.
func (r *finder) mayHave(f *sorted.File) bool {
	r.probes++
	return r.MayHave(f, &r.wanted)
}

// run appends to dst the locations of the events of the wanted source from number from to number to, as far as they
// are in the run that has event n, which is among them. ok is false if the file has no event of the source up to n.
// Otherwise dst gets nothing if the events of the file end before n.
func (r *finder) run(dst []Location, f *file, from, n, to uint64) (_ []Location, ok bool, err error) {
	o := &r.open
	if o.file != f || from < o.next || n >= o.end || !bytes.Equal(o.source, r.wanted.Key) {
		count, first, ok, err := r.holding(f, n)
		if err != nil || !ok || n-first >= count {
			return dst, ok, err
		}
		_, size := binary.Uvarint(r.Value)
		o.file = f
		o.source = append(o.source[:0], r.wanted.Key...)
		o.next, o.end = first, first+count
		o.locations = append(o.locations[:0], r.Value[size:]...)
		o.locationDecoder = locationDecoder{rest: o.locations}
	}
	from, to = max(from, o.next), min(to, o.end-1)
	all, err := o.decode(dst, from-o.next, to-from+1)
	o.next = to + 1
	if err != nil {
		o.file = nil
		return dst, false, f.records.Corruption(err.Error())
	}
	return all, true, nil
}

// lastRun appends to dst the locations of the last run of the wanted source. first is the number of the first one.
func (r *finder) lastRun(dst []Location, f *file) (_ []Location, first uint64, err error) {
	count, first, ok, err := r.holding(f, numberMax)
	if ok {
		dst, _, err = r.run(dst, f, first, first, first+count-1)
	}
	return dst, first, err
}

// holding finds the run that has event n of the wanted source, or else the last one before it.
func (r *finder) holding(f *file, n uint64) (count, first uint64, ok bool, err error) {
	source := r.wanted.Key
	r.key = appendNumber(append(r.key[:0], source...), n)
	if found, err := r.Floor(f.records, r.key); err != nil || !found {
		return 0, 0, false, err
	}
	if !bytes.HasPrefix(r.Key, source) || len(r.Key) != len(source)+numberSize {
		return 0, 0, false, nil
	}
	_, first, _ = splitNumber(r.Key)
	count, size := binary.Uvarint(r.Value)
	if size <= 0 || count == 0 || count > runLength {
		return 0, 0, false, r.Corruption(errRecord.Error())
	}
	return count, first, true, nil
}

// find returns where the event with the wanted id is, as memtable.find does.
func (r *finder) find(
	f *file, p event.PartitionID, any bool,
) (at Location, partition event.PartitionID, ok bool, err error) {
	if f.gap.has(firstHalf(r.wanted.Key[1:])) || !r.mayHave(f.records) {
		return at, 0, false, nil
	}
	id, least := r.wanted.Key, p
	if any {
		p = maxPartition
	}
	for {
		r.key = binary.BigEndian.AppendUint16(append(r.key[:0], id...), uint16(p))
		found, err := r.Floor(f.records, r.key)
		if err != nil || !found || !bytes.HasPrefix(r.Key, id) || !any && !bytes.Equal(r.Key, r.key) {
			return at, partition, ok, err
		}
		p = event.PartitionID(binary.BigEndian.Uint16(r.Key[len(id):]))
		if p < least {
			return at, partition, ok, nil
		}
		if at, err = r.location(); err != nil {
			return at, partition, false, err
		}
		partition, ok = p, true
		if partition == least {
			return at, partition, ok, nil
		}
		p = partition - 1 // a lower one may have it, too
	}
}

// location returns the only location of the record that was found.
func (r *finder) location() (Location, error) {
	list, _, err := decodeLocations(r.one[:0], r.Value, 1)
	if err != nil {
		return Location{}, r.Corruption(err.Error())
	}
	return list[0], nil
}
