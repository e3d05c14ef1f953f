package sorted

import (
	"encoding/binary"

	"github.com/bits-and-blooms/bloom/v3"
)

// A file of format 1 or 2 is flat: it has no key blocks. Its first three sections are the first key of each block of
// records, where each of these keys ends, and one filter for the whole file. All three stay in memory. Such files
// are only read. In format 1 all blocks have the seed of the footer.

type flatKeys struct {
	firsts keyList
	filter *bloom.BloomFilter
}

func (f *File) loadFlat(foot *footer) (err error) {
	var sections [3][]byte
	for i := range sections {
		if sections[i], err = f.readSection(foot.sections[i]); isCorrupt(err) {
			f.lost = f.Flaw() // the facts are known, so that the caller need not wait until the file is made anew
			return nil
		} else if err != nil {
			return err
		}
	}
	filter := bloom.From(decodeWords(nil, sections[2]), uint(foot.probes))
	f.flat = &flatKeys{firsts: keyList{keys: sections[0]}, filter: filter}
	for b := sections[1]; len(b) >= 4; b = b[4:] {
		f.flat.firsts.ends = append(f.flat.firsts.ends, binary.LittleEndian.Uint32(b))
	}
	return nil
}

// Lost returns why no record of a flat file can be found, or nil.
func (f *File) Lost() error {
	if f.lost == nil {
		return nil
	}
	return f.blocks.health.errorFor(f.lost)
}

// PinnedBytes returns the memory that the file takes outside the cache. It is 0 in format 3.
func (f *File) PinnedBytes() int64 {
	if f.flat == nil {
		return 0
	}
	return int64(8*cap(f.flat.filter.BitSet().Words()) + cap(f.flat.firsts.keys) + 4*cap(f.flat.firsts.ends))
}
