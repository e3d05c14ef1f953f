// Package sorted writes and reads files of sorted records, which never change: the files of the index and the tables
// of deletions.
//
// A file is a B+ tree that is written from left to right. Each of its lowest key blocks, the leaves, also has a bloom
// filter for the range of records below it. So neither a writer nor a reader needs memory that grows with the file, and
// keys that are close to each other share their blocks. Readers keep key blocks in a [Cache] of bounded size.
//
// Any number of goroutines may read a [File], each with a [Reader] or a [Scanner] of its own.
package sorted

import (
	"encoding/binary"
	"errors"
	"sync/atomic"

	"sierradb/core/event"
	"sierradb/vfs"
)

// The last block of a file, the footer, says where its sections are:
//
//	magic 8 "SIERRAIX" | format u32 | probes u32 | {block u64, bytes u64} of four sections | seed u32
//
// The last section has the facts, which are the caller's bytes. In format 3 the first section is the root of the tree,
// and the other two are empty. flat.go has those of the older formats. The checksums of the other blocks start from the
// seed in the footer, which depends on the facts. A new file may have the name of an old one, and a copy that mixes
// their blocks must not pass for whole.
const (
	magic        = "SIERRAIX"
	sectionsAt   = 16
	factsSection = 3
	seedAt       = sectionsAt + 4*16
)

// Format is that of a file with a tree. Formats 1 and 2 are flat.
const Format = 3

// Path says where a file is and how it is read.
type Path struct {
	FS   vfs.FS
	Name string
	// Seed is that of the footer's checksum. No two names of a store may have the same.
	Seed  uint32
	Cache *Cache // nil: each lookup reads all of its blocks
}

// File is an open file.
type File struct {
	blocks blockReader
	format uint32
	size   int64
	end    int64 // the records are in the blocks before this one
	cache  *Cache

	rootAt   int64 // the number of the root's block; -1 if the file has no records
	root     atomic.Pointer[node]
	isClosed bool // guarded by the lock of the cache

	flat *flatKeys // nil in format 3
	lost error
}

// section is a part of a file that the footer names.
type section struct{ block, bytes int64 }

// footer is the last block of a file.
type footer struct {
	format, probes uint32
	sections       [4]section
}

// Open opens a file and returns its facts. It reads no record and, in format 3, no key block.
func Open(p Path) (_ *File, facts []byte, err error) {
	f, foot, err := openFooter(p)
	if err != nil {
		return nil, nil, err
	}
	facts, err = f.readSection(foot.sections[factsSection])
	if err == nil && f.format < Format {
		err = f.loadFlat(&foot)
	}
	if err != nil {
		return nil, nil, errors.Join(err, f.Close())
	}
	return f, facts, nil
}

func openFooter(p Path) (*File, footer, error) {
	h, err := p.FS.Open(p.Name, vfs.Read)
	if err != nil {
		return nil, footer{}, err
	}
	f := &File{blocks: blockReader{file: h, name: p.Name, seed: p.Seed, health: new(health)}, cache: p.Cache}
	foot, err := f.readFooter()
	if err != nil {
		return nil, foot, errors.Join(err, h.Close())
	}
	return f, foot, nil
}

// readFooter also sets the seed to that of the other blocks.
func (f *File) readFooter() (foot footer, err error) {
	if f.size, err = f.blocks.file.Size(); err != nil {
		return foot, err
	}
	if f.size < BlockSize || f.size%BlockSize != 0 {
		return foot, f.blocks.corruption(0, "it does not consist of whole blocks")
	}
	last := f.size/BlockSize - 1
	b, err := f.blocks.section(last, blockRoom)
	if err != nil {
		return foot, err
	}
	le := binary.LittleEndian
	foot.format, foot.probes = le.Uint32(b[8:]), le.Uint32(b[12:])
	if string(b[:8]) != magic || foot.format < 1 || foot.format > Format {
		return foot, f.blocks.corruption(last, "it is no index file of this version")
	}
	for i := range foot.sections {
		block, bytes := le.Uint64(b[sectionsAt+16*i:]), le.Uint64(b[sectionsAt+16*i+8:])
		if block > uint64(last) || bytes > uint64(f.size) {
			return foot, f.blocks.corruption(last, "a section is larger than the file")
		}
		foot.sections[i] = section{int64(block), int64(bytes)}
	}
	if foot.format > 1 {
		f.blocks.seed = le.Uint32(b[seedAt:])
	}
	f.takeFooter(&foot)
	return foot, nil
}

func (f *File) takeFooter(foot *footer) {
	f.format = foot.format
	f.end = foot.sections[0].block
	f.rootAt = -1
	if foot.format == Format && foot.sections[0].bytes > 0 {
		f.rootAt = f.end
	}
}

func (foot *footer) encode(seed uint32) []byte {
	le := binary.LittleEndian
	b := le.AppendUint32(le.AppendUint32([]byte(magic), foot.format), foot.probes)
	for _, s := range foot.sections {
		b = le.AppendUint64(le.AppendUint64(b, uint64(s.block)), uint64(s.bytes))
	}
	return le.AppendUint32(b, seed)
}

func (f *File) readSection(s section) ([]byte, error) { return f.blocks.section(s.block, s.bytes) }

// Name returns that of the file, with its directory.
func (f *File) Name() string { return f.blocks.name }

// Format returns that of the file.
func (f *File) Format() int { return int(f.format) }

// Size returns the bytes of the file on the disk.
func (f *File) Size() int64 { return f.size }

// RecordBytes returns about how much of that a merge writes again.
func (f *File) RecordBytes() int64 { return f.end * BlockSize }

// Evict lets the next reads of records come from the disk.
func (f *File) Evict() error { return f.blocks.file.Evict() }

// Corruption returns the error for a file whose facts make no sense.
func (f *File) Corruption(reason string) error {
	return f.blocks.corruption(f.size/BlockSize-1, reason)
}

// Close closes the file, and frees its blocks in the cache.
func (f *File) Close() error {
	f.cache.drop(f)
	return f.blocks.file.Close()
}

// Edition returns a number that tells files with one name and different facts apart.
func Edition(p Path) (uint32, error) {
	f, _, err := openFooter(p)
	if err != nil {
		return 0, err
	}
	return f.blocks.seed, f.Close()
}

// Check reads all blocks of a file to find corruption, in steps. It opens the file for each step, so that it does not
// keep a file alive that was replaced to get rid of its content.
type Check struct {
	path    Path
	edition uint32
	health  *health // of the open file
	next    int64   // block
	buf     []byte
	disk    vfs.DiskReader
}

// checkedFile is the file of a Check, during one step.
type checkedFile struct {
	vfs.File
	disk *vfs.DiskReader
}

func (f checkedFile) ReadAt(p []byte, off int64) (int, error) { return f.disk.ReadAt(f.File, p, off) }
func (f checkedFile) Evict() error                            { return f.disk.Evict(f.File) }

// CheckBytes is how many bytes a step of a Check reads.
const CheckBytes = 32 * BlockSize

// Check returns the check of a file that was opened or created with a path.
func (f *File) Check(p Path) *Check {
	return &Check{path: p, edition: f.blocks.seed, health: f.blocks.health}
}

// Step reads some blocks. It returns true once the file was read, or if it is gone or replaced.
func (c *Check) Step() (done bool, err error) {
	h, err := c.path.FS.Open(c.path.Name, vfs.Read)
	if errors.Is(err, vfs.ErrNotExist) {
		return true, nil
	} else if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, h.Close()) }()
	if c.buf == nil {
		c.buf = make([]byte, CheckBytes)
	}
	f := File{blocks: blockReader{file: checkedFile{h, &c.disk}, name: c.path.Name, seed: c.path.Seed, health: c.health}}
	if _, err := f.readFooter(); err != nil || f.blocks.seed != c.edition {
		return err == nil, err
	}
	left := max(0, f.size/BlockSize-1-c.next)
	n := min(CheckBytes/BlockSize, left)
	if err := f.blocks.read(nil, c.buf[:n*BlockSize], c.next); err != nil {
		return false, err
	}
	c.next += n
	return n == left, nil
}

// isCorrupt says whether an error is about the content of a file, and not about a failed read.
func isCorrupt(err error) bool { return errors.Is(err, event.ErrCorrupt) }
