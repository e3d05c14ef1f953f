package index

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/bits-and-blooms/bloom/v3"

	"sierradb/core/event"
	"sierradb/internal/base/sorted"
)

// file is the index of a range of entries on the disk. Its name says which entries it covers.
//
// In format 3 it consists of two sorted files. The posting lists of names and tags are in a file of their own, the
// terms file, so that a deletion leaves the much larger rest as it is. In format 2 they are in the same file, and
// format 1 has no posting lists. Files of these two formats are only read, until they are rebuilt.
type file struct {
	facts
	name    string
	format  int
	records *sorted.File
	terms   *sorted.File       // the same as records before format 3; nil if the terms file can't be used
	names   *bloom.BloomFilter // before format 3, over the ids of its streams with a key of their own

	job        *Job // that merges, purges or rebuilds it
	distrusted bool // see Distrust and NeedTerms
	doubted    bool // see Verify
	remade     bool // a rebuild has begun at least once, so there may be terms on the disk although it has none
	hopeless   bool // it could not be rebuilt, since the log is corrupt
	lacksSpace bool // see LacksSpace
	debt       Debt
	gap        idGap
	// passedGone counts the streams without events that lists have walked over, and that a purge would let them skip.
	passedGone uint64
}

// Ext is how the names of index files end, also those of terms files.
const Ext = ".idx"

const termsExt = ".terms" + Ext

func fileName(first, last uint64) string { return fmt.Sprintf("%010d-%010d%s", first, last, Ext) }

// termsName returns the name of the terms file that belongs to an index file.
func termsName(name string) string { return strings.TrimSuffix(name, Ext) + termsExt }

// IsTerms says whether the index file with a name is a terms file.
func IsTerms(name string) bool { return strings.HasSuffix(name, termsExt) }

// ParseName returns which entries the file with a name covers, or false if it is no index file.
func ParseName(name string) (first, last uint64, ok bool) {
	if !strings.HasSuffix(name, Ext) { // most names are those of segments
		return 0, 0, false
	}
	if IsTerms(name) {
		name = strings.TrimSuffix(name, termsExt) + Ext
	}
	n, err := fmt.Sscanf(name, "%d-%d"+Ext, &first, &last)
	return first, last, n == 2 && err == nil && first > 0 && first <= last && name == fileName(first, last)
}

// IsName says whether a name is that of an index file. The extension does not tell: macOS, for example, adds a file
// "._NAME" beside each file that it puts into an archive or on a foreign disk.
func IsName(name string) bool {
	_, _, ok := ParseName(name)
	return ok
}

// path returns that of the index file with a name in o.Dir. No two names of a store get the same seed.
func (o *Options) path(name string) sorted.Path {
	name = strings.TrimPrefix(name, o.Dir+"/")
	first, last, _ := ParseName(name)
	identity := binary.LittleEndian.AppendUint64(nil, last)
	if IsTerms(name) {
		identity = append(identity, termRecord)
	}
	seed := sorted.Sum(o.Seed, int64(first), identity)
	return sorted.Path{FS: o.FS, Name: o.Dir + "/" + name, Seed: seed, Cache: o.Cache}
}

// openFile opens an index file without its terms file. Of its records, it reads none: see Checks.
func openFile(o *Options, first, last uint64) (*file, error) {
	records, b, err := sorted.Open(o.path(fileName(first, last)))
	if err != nil {
		return nil, err
	}
	f := newFile(records)
	if f.facts, err = decodeFacts(b, f.format); err != nil {
		return nil, errors.Join(records.Corruption(err.Error()), records.Close())
	}
	if f.first != first || f.Entry != last {
		return nil, errors.Join(records.Corruption("its name says that it covers other entries"), records.Close())
	}
	return f, nil
}

func newFile(records *sorted.File) *file {
	f := &file{name: records.Name(), format: records.Format(), records: records}
	if !f.hasTermsFile() {
		f.terms = records
	}
	return f
}

func (f *file) hasTermsFile() bool { return f.format >= sorted.Format }

// isOutdated says whether the file is to be rebuilt in the present format.
func (f *file) isOutdated() bool { return f.format < sorted.Format }

// flaw returns the corruption that some reader has found in one of its parts, or nil.
func (f *file) flaw() error {
	if flaw := f.records.Flaw(); flaw != nil || f.terms == nil {
		return flaw
	}
	return f.terms.Flaw()
}

// isCorrupt says whether lookups fail until the file is rebuilt.
func (f *file) isCorrupt() bool { return f.distrusted || f.flaw() != nil }

// openTerms opens the terms file. After an error the file is doubted.
func (f *file) openTerms(o *Options) error {
	f.doubted = true
	terms, b, err := sorted.Open(o.path(termsName(f.name)))
	if err != nil {
		return err
	}
	t, err := decodeTermsFacts(b)
	if err != nil || t.crc != f.CRC { // an interrupted backup may leave a file of another history
		return errors.Join(terms.Corruption("it was made from other entries than its index file"), terms.Close())
	}
	f.terms = terms
	f.clean = t.clean
	f.learned = t.learned
	f.doubted = false
	return nil
}

// parts returns the sorted files of which f consists.
func (f *file) parts() []*sorted.File {
	if f.terms == nil || f.terms == f.records {
		return []*sorted.File{f.records}
	}
	return []*sorted.File{f.records, f.terms}
}

// uses says whether one of its parts has a name, with the directory.
func (f *file) uses(name string) bool {
	return slices.ContainsFunc(f.parts(), func(part *sorted.File) bool { return part.Name() == name })
}

// size returns its bytes on the disk.
func (f *file) size() (n int64) {
	for _, part := range f.parts() {
		n += part.Size()
	}
	return n
}

func (f *file) close() (err error) {
	for _, part := range f.parts() {
		err = errors.Join(err, part.Close())
	}
	return err
}

// remove closes a file and removes its parts.
func (x *Index) remove(f *file) (err error) {
	for _, part := range f.parts() {
		err = errors.Join(err, x.o.FS.Remove(part.Name()))
	}
	return errors.Join(err, x.retire(f))
}

// retire closes a file that has lost its name. The file system frees its blocks then, which may take seconds for a
// large one. So a job closes that, unless it has terms, for whose removal a deletion may wait.
func (x *Index) retire(f *file) error {
	x.o.Names.removeFile(f)
	clear(x.postings[:]) // or they would keep the file in memory
	x.finder.open.file = nil
	if !f.hasTermsFile() || f.records.Size() < x.shape.largeBytes {
		return f.close()
	}
	x.retired = append(x.retired, f.records)
	if f.terms == nil {
		return nil
	}
	return f.terms.Close()
}

// Check reads all blocks of an index file to find corruption, in steps. Any goroutine can do it.
type Check = sorted.Check

// CheckBytes is how many bytes a step of a Check reads.
const CheckBytes = sorted.CheckBytes

// Checks returns one for each file that the index has now.
func (x *Index) Checks() (list []*Check) {
	for _, f := range x.files {
		for _, part := range f.parts() {
			list = append(list, part.Check(x.o.path(part.Name())))
		}
	}
	return list
}

// Edition returns a number that tells index files with one name apart: a file that is rebuilt with other terms has
// another one.
func Edition(o Options, name string) (uint32, error) { return sorted.Edition(o.path(name)) }

// checkPartitions returns an error unless the file is one of a store with so many partitions.
func (f *file) checkPartitions(partitions int) error {
	if len(f.next) != partitions && len(f.next) != event.WithOwn(partitions) {
		return f.records.Corruption("it has another number of partitions")
	}
	return nil
}
