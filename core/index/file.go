package index

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"github.com/bits-and-blooms/bloom/v3"

	"sierradb/core/event"
	"sierradb/vfs"
)

// file is an index file: sorted records, which never change. Its name says which entries it covers. After the records
// come the first key of each of their blocks, a bloom filter over event ids, streams and terms, and facts. The last
// block, the footer, says where each of them is:
//
//	magic 8 "SIERRAIX" | format u32 2 | probes u32 | {block u64, bytes u64} of keys, their ends, filter, facts | seed u32
//
// The checksums of the other blocks start from that seed, which depends on the facts. A rebuilt file may have the name
// of the old one, and a copy that mixes their blocks must not pass for whole. Format 1 has no terms and no such seed.
type file struct {
	blockReader
	facts
	size   int64 // on disk
	fence  fence
	filter *bloom.BloomFilter
	nameFilter

	corrupt  bool  // see Distrust
	lost     error // why no record can be found, nil if they can
	outdated bool  // it has format 1
	doubted  bool  // see Verify
	remade   bool  // a rebuild has begun at least once, so there may be terms on the disk although it is outdated
	hopeless bool  // it could not be rebuilt, since the log is corrupt
	debt     Debt

	// What find has read last. One goroutine may use it at a time.
	have  int64 // number of the block, -1 for none
	block []byte
	at    records
	key   []byte
	value []byte
	one   [1]Location
}

const (
	fileMagic  = "SIERRAIX"
	fileFormat = 2
	seedAt     = 16 + 4*16 // in the footer
	// falseRate is how often the filter takes an unknown id or stream for one that the file has. That costs a read.
	falseRate = 0.001
)

// Ext is how the names of index files end.
const Ext = ".idx"

func fileName(first, last uint64) string { return fmt.Sprintf("%010d-%010d%s", first, last, Ext) }

// ParseName returns which entries the file with a name covers, or false if it is no index file.
func ParseName(name string) (first, last uint64, ok bool) {
	n, err := fmt.Sscanf(name, "%d-%d"+Ext, &first, &last)
	return first, last, n == 2 && err == nil && first > 0 && first <= last && name == fileName(first, last)
}

// fileSeed returns the seed of the checksum of a file's footer. No two names of a store have the same.
func fileSeed(seed uint32, first, last uint64) uint32 {
	return blockSum(seed, int64(first), binary.LittleEndian.AppendUint64(nil, last))
}

// openFile opens a file of a directory. Of its records, it reads none: see Check.
func openFile(fs vfs.FS, dir string, seed uint32, first, last uint64) (_ *file, err error) {
	name := dir + "/" + fileName(first, last)
	h, err := fs.Open(name, vfs.Read)
	if err != nil {
		return nil, err
	}
	f := &file{blockReader: blockReader{file: h, name: name, seed: fileSeed(seed, first, last)}, have: -1}
	if err := f.load(); err != nil {
		return nil, errors.Join(err, h.Close())
	}
	if f.first != first || f.Entry != last {
		return nil, errors.Join(f.corruption(0, "its name says that it covers other entries"), h.Close())
	}
	return f, nil
}

// readFooter returns the size of a file and its footer, and sets the seed to that of its other blocks.
func (r *blockReader) readFooter() (size int64, footer []byte, err error) {
	if size, err = r.file.Size(); err != nil {
		return 0, nil, err
	}
	if size < blockSize || size%blockSize != 0 {
		return 0, nil, r.corruption(0, "it does not consist of whole blocks")
	}
	if footer, err = r.section(size/blockSize-1, blockRoom); err != nil {
		return 0, nil, err
	}
	format := binary.LittleEndian.Uint32(footer[8:])
	if string(footer[:8]) != fileMagic || format < 1 || format > fileFormat {
		return 0, nil, r.corruption(size/blockSize-1, "it is no index file of this version")
	}
	if format > 1 {
		r.seed = binary.LittleEndian.Uint32(footer[seedAt:])
	}
	return size, footer, nil
}

func (f *file) load() error {
	size, footer, err := f.readFooter()
	if err != nil {
		return err
	}
	le := binary.LittleEndian
	format := le.Uint32(footer[8:])
	f.size, f.outdated = size, format == 1
	section := func(i int) ([]byte, error) {
		at, n := le.Uint64(footer[16+16*i:]), le.Uint64(footer[24+16*i:])
		if at > uint64(size/blockSize) || n > uint64(size) {
			return nil, f.corruption(size/blockSize-1, "a section is larger than the file")
		}
		return f.section(int64(at), int64(n))
	}
	b, err := section(3)
	if err != nil {
		return err
	}
	if f.facts, err = decodeFacts(b, format); err != nil {
		return f.corruption(size/blockSize-1, err.Error())
	}
	var sections [3][]byte
	for i := range sections {
		if sections[i], err = section(i); errors.Is(err, event.ErrCorrupt) {
			// What the file covers is known. So the start need not wait until it is made anew.
			f.corrupt, f.lost, f.filter = true, err, bloom.From([]uint64{math.MaxUint64}, 1)
			return nil
		} else if err != nil {
			return err
		}
	}
	f.fence.keys = sections[0]
	for b := sections[1]; len(b) >= 4; b = b[4:] {
		f.fence.ends = append(f.fence.ends, le.Uint32(b))
	}
	words := make([]uint64, len(sections[2])/8)
	for i := range words {
		words[i] = le.Uint64(sections[2][8*i:])
	}
	f.filter = bloom.From(words, uint(le.Uint32(footer[12:])))
	return nil
}

// mayHave says whether the file may have an id, a stream or a term, by its key without a number.
func (f *file) mayHave(key []byte) bool { return f.filter.Test(key) }

// floor returns the last record whose key is not above the one given, or false if there is none. It stays valid up to
// the next call.
func (f *file) floor(key []byte) (found bool, err error) {
	if f.lost != nil {
		return false, f.lost
	}
	n := f.fence.blockOf(key)
	if n < 0 {
		return false, nil
	}
	if err := f.beginBlock(n); err != nil {
		return false, err
	}
	for {
		ok, err := f.at.next()
		if err != nil {
			return false, f.corruption(int64(n), err.Error())
		}
		if !ok || bytes.Compare(f.at.key, key) > 0 {
			return found, nil
		}
		f.key, f.value, found = append(f.key[:0], f.at.key...), f.at.value, true
	}
}

// ceiling moves f.at to the first record whose key is not below the one given, or returns false if there is none.
func (f *file) ceiling(key []byte) (found bool, err error) {
	if f.lost != nil {
		return false, f.lost
	}
	for n := max(0, f.fence.blockOf(key)); n < len(f.fence.ends); n++ {
		if err := f.beginBlock(n); err != nil {
			return false, err
		}
		for more := true; more; {
			if more, err = f.at.next(); err != nil {
				return false, f.corruption(int64(n), err.Error())
			}
			if more && bytes.Compare(f.at.key, key) >= 0 {
				return true, nil
			}
		}
	}
	return false, nil
}

// beginBlock moves f.at to the beginning of a block.
func (f *file) beginBlock(n int) error {
	if f.have != int64(n) {
		if f.block == nil {
			f.block = make([]byte, blockSize)
		}
		f.have = -1
		if err := f.read(f.block, int64(n)); err != nil {
			return err
		}
		f.have = int64(n)
	}
	f.at.begin(f.block)
	return nil
}

// seek returns the records of the file from the block on that may have a key.
func (f *file) seek(key []byte) *fileInput {
	return &fileInput{
		f: &f.blockReader, lost: f.lost, from: int64(max(0, f.fence.blockOf(key))), end: int64(len(f.fence.ends)),
	}
}

// run finds the run of a source that has event n, and appends its locations to dst. first is the number of the first
// one. It returns false if the file has no event of the source up to n.
func (f *file) run(
	dst []Location, source []byte, n uint64, key *[]byte,
) (_ []Location, first uint64, ok bool, err error) {
	count, first, ok, err := f.holding(source, n, key)
	if err != nil || !ok {
		return dst, 0, false, err
	}
	_, size := binary.Uvarint(f.value)
	if dst, err = decodeLocations(dst, f.value[size:], count); err != nil {
		err = f.corruption(f.have, err.Error())
	}
	return dst, first, err == nil, err
}

// holding finds the run that has event n of a source, or else the last one before it. key is scratch.
func (f *file) holding(source []byte, n uint64, key *[]byte) (count, first uint64, ok bool, err error) {
	*key = appendNumber(append((*key)[:0], source...), n)
	if found, err := f.floor(*key); err != nil || !found {
		return 0, 0, false, err
	}
	if !bytes.HasPrefix(f.key, source) || len(f.key) != len(source)+numberSize {
		return 0, 0, false, nil
	}
	_, first, _ = splitNumber(f.key)
	count, size := binary.Uvarint(f.value)
	if size <= 0 || count == 0 || count > runLength {
		return 0, 0, false, f.corruption(f.have, errRecord.Error())
	}
	return count, first, true, nil
}

// find returns where the event with an id is, as memtable.find does. id is the key of its records without partition.
func (f *file) find(
	id []byte, p event.PartitionID, any bool, key *[]byte,
) (at Location, partition event.PartitionID, ok bool, err error) {
	if !f.mayHave(id) {
		return at, 0, false, nil
	}
	least := p
	if any {
		p = maxPartition
	}
	for {
		*key = binary.BigEndian.AppendUint16(append((*key)[:0], id...), uint16(p))
		found, err := f.floor(*key)
		if err != nil || !found || !bytes.HasPrefix(f.key, id) || !any && !bytes.Equal(f.key, *key) {
			return at, partition, ok, err
		}
		p = event.PartitionID(binary.BigEndian.Uint16(f.key[len(id):]))
		if p < least {
			return at, partition, ok, nil
		}
		list, err := decodeLocations(f.one[:0], f.value, 1)
		if err != nil {
			return at, partition, false, f.corruption(f.have, err.Error())
		}
		at, partition, ok = list[0], p, true
		if partition == least {
			return at, partition, ok, nil
		}
		p = partition - 1 // a lower one may have it, too
	}
}
