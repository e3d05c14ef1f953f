// Package inspect reads the log of a bucket from its files, frame by frame, without opening the
// store: it takes no lock, changes nothing, and may run while a server appends. verify, backup
// and repair are built on it.
//
// What it reads is the log as recovery would find it: docs/internals/format.md numbers the rules. The
// entries up to the commit index, which raft.state and frames name, never change, and a place
// below it without a valid frame is corruption. Unlike recovery, a [Log] goes on after corruption, with
// the next valid frame. The first place above the commit index without a valid frame is the end
// of the log: there a server is writing now, or a crash has torn a write.
package inspect

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"

	"sierradb/core"
	"sierradb/core/bucket"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/vfs"
	"sierradb/vfs/packed"
)

// Visitor gets what a [Log] finds, in the order of the log. An error ends the walk.
type Visitor interface {
	// Segment begins a segment. The first frame follows at s.Start.
	Segment(s *Segment) error
	// Frame is a valid frame that continues the log, at an offset of the present segment. It is
	// valid until the call returns.
	Frame(off int64, f *segment.Frame) error
	// Corruption is a place where the log does not go on as it should.
	Corruption(d *Corruption) error
}

// Segment is a segment file that is part of the log.
type Segment struct {
	Name   string
	Number uint64
	Size   int64 // of the plain file in bytes
	Start  int64 // offset of the first frame
	Base   uint64
	Packed *packed.File // nil: the file is plain
	scan   *segment.Scanner
}

// Bytes returns n bytes of the file from off, or fewer at its end, as they were when the frames
// there were read. They are valid until the next call, or until the Visitor returns.
func (s *Segment) Bytes(off int64, n int) ([]byte, error) { return s.scan.Bytes(off, n) }

// Corruption says that the log stops at one place and where it goes on. Between them are the
// entries First to Last; if First is above Last, none is missing.
type Corruption struct {
	event.CorruptionError // for people: where to look, and what is wrong there

	Segment uint64 // the segment in which the log stops; 0: raft.state is corrupt
	From    int64  // and the offset after its last valid frame
	First   uint64
	PrevCRC uint32 // crc of the frame of entry First-1

	Next    uint64 // the segment in which the log goes on, 0 if it does not
	To      int64  // and the offset; 0 if it goes on with a whole segment
	Last    uint64
	NextCRC uint32 // crc of the frame of entry Last, if Next is not 0

	// Foreign says that Segment is intact, but belongs to another store, bucket or number.
	Foreign bool
	// Header is what the header and table of the segment must be, if only they are corrupt.
	Header []byte
}

// Missing returns the number of entries that are corrupt.
func (d *Corruption) Missing() uint64 {
	if d.Segment == 0 || d.Last < d.First {
		return 0
	}
	return d.Last - d.First + 1
}

// State is what raft.state holds.
type State struct {
	segment.State
	Valid  bool // a slot is valid
	Exists bool
}

// Log reads the log of one bucket. It is not safe for concurrent use.
type Log struct {
	Bucket event.BucketID
	Dir    string
	State  State
	// Commit is the highest commit index that raft.state or a frame named so far.
	Commit uint64
	// Evict makes the log read from the disk and not from the page cache.
	Evict bool
	// Lost are the events that corruption has cost, as far as entries after it tell.
	Lost []Lost
	// Grown says that the members of the Raft group have changed: it isn't that of the founding.
	Grown bool
	// Stored is the latest commit time of the transactions that were read, 0 if they have none.
	Stored int64

	fs       vfs.FS
	accepted segment.Accepted // lost entries that are given up: no visitor hears of them
	identity core.Identity
	files    []uint64 // numbers of the segment files that are not read yet, ascending
	end      place    // behind the last frame

	started  bool
	searched bool // Commit includes what all frames on the disk name
	done     bool
	checked  bool // raft.state was compared with the log

	// The log so far.
	last          uint64 // index
	lastTerm      uint64
	lastCRC       uint32
	next          []event.Sequence // by partition
	corruptRanges bool             // entries are missing, so that next may be too low
	givenUp       bool             // the last ones were given up
	segment       uint64           // where the log goes on
	offset        int64
	keys          *segment.KeyCache
}

// Open prepares to read the log of a bucket. The store may be in use.
func Open(fs vfs.FS, id core.Identity, b event.BucketID) (*Log, error) {
	l := &Log{Bucket: b, Dir: core.BucketDir(b), fs: fs, identity: id,
		next: make([]event.Sequence, event.WithOwn(id.Partitions)), keys: segment.NewGrowingKeyCache(64, 4096)}
	// First raft.state, then the files: what it names is there.
	var err error
	if l.State, err = ReadState(fs, id, b); err != nil {
		return nil, err
	}
	l.Commit = l.State.Commit
	if l.accepted, err = bucket.ReadAccepted(fs, l.Dir, segment.Seed(id.Salt, b, 0)); err != nil {
		return nil, err
	}
	l.files, err = Segments(fs, b)
	return l, err
}

// Segments returns the numbers of the segment files of a bucket, in ascending order.
func Segments(fs vfs.FS, b event.BucketID) ([]uint64, error) {
	names, err := fs.List(core.BucketDir(b))
	if err != nil && !errors.Is(err, vfs.ErrNotExist) {
		return nil, err
	}
	var numbers []uint64
	for _, name := range names {
		if n, ok := bucket.SegmentNumber(name); ok {
			numbers = append(numbers, n)
		}
	}
	slices.Sort(numbers)
	return numbers, nil
}

// SegmentPath returns the name of a segment file below the data directory.
func SegmentPath(b event.BucketID, number uint64) string {
	return path.Join(core.BucketDir(b), bucket.SegmentName(number))
}

// StatePath returns the name of a bucket's raft.state below the data directory.
func StatePath(b event.BucketID) string { return path.Join(core.BucketDir(b), bucket.StateName) }

// stateTries is how often raft.state is read while no slot is valid: a server may be writing it.
const stateTries = 3

// ReadState reads the raft.state of a bucket: twice at least, since a bad read must not bring back an older term and
// vote. It can hide a slot, but not make one up.
func ReadState(fs vfs.FS, id core.Identity, b event.BucketID) (st State, err error) {
	seed, newest := segment.Seed(id.Salt, b, 0), uint64(0)
	for try := 0; try < 2 || try < stateTries && !st.Valid; try++ {
		data, err := readFile(fs, StatePath(b), segment.StateSize)
		if errors.Is(err, vfs.ErrNotExist) {
			return State{}, nil
		}
		if err != nil {
			return State{}, err
		}
		st.Exists = true
		for off := 0; off+segment.SlotUsed <= len(data); off += segment.SlotSize {
			if seq, s, ok := segment.DecodeSlot(seed, data[off:]); ok && seq > newest {
				newest, st.State, st.Valid = seq, s, true
			}
		}
	}
	return st, nil
}

// readFile returns at most limit bytes of a file, and drops them from the page cache.
func readFile(fs vfs.FS, name string, limit int) ([]byte, error) {
	f, err := fs.Open(name, vfs.Read)
	if err != nil {
		return nil, err
	}
	b := make([]byte, limit)
	n, err := f.ReadAt(b, 0)
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return b[:n], errors.Join(err, f.Evict(), f.Close())
}

// Last returns the index of the last entry that was read, its term and the crc of its frame.
func (l *Log) Last() (index, term uint64, crc uint32) { return l.last, l.lastTerm, l.lastCRC }

// NextFile returns the number of the segment file that Step reads next, 0 at the end.
func (l *Log) NextFile() uint64 {
	if l.done || len(l.files) == 0 {
		return 0
	}
	return l.files[0]
}

// NextSequence returns the sequence of the next event of a partition, as far as the log was
// read.
func (l *Log) NextSequence(p event.PartitionID) event.Sequence { return l.next[p] }

// Walk reads the whole log.
func (l *Log) Walk(v Visitor) error {
	for {
		if more, err := l.Step(v); err != nil || !more {
			return err
		}
	}
}

// open opens a segment file for reading.
func (l *Log) open(number uint64) (vfs.File, *Segment, error) {
	name := SegmentPath(l.Bucket, number)
	f, err := packed.Open(l.fs, name, vfs.Read)
	if err != nil {
		return nil, nil, err
	}
	s := &Segment{Name: name, Number: number}
	s.Packed, _ = f.(*packed.File)
	if err := l.rescan(f, s); err != nil {
		return nil, nil, errors.Join(err, f.Close())
	}
	return f, s, nil
}

// rescan makes s read the file again.
func (l *Log) rescan(f vfs.File, s *Segment) error {
	if l.Evict {
		if err := f.Evict(); err != nil {
			return fmt.Errorf("evict %s: %w", s.Name, err)
		}
	}
	r := segment.NewReader(f, s.Name, s.Number, segment.Seed(l.identity.Salt, l.Bucket, s.Number))
	scan, err := segment.NewScanner(r, l.identity.SegmentSize-segment.HeaderSize)
	if err != nil {
		return err
	}
	s.scan, s.Size = scan, scan.Size()
	return nil
}

// header returns the header of a segment that starts at the present end of the log.
func (l *Log) header(number uint64) segment.Header {
	h := segment.Header{Seed: segment.Seed(l.identity.Salt, l.Bucket, number), Number: number,
		Base: l.last + 1, PrevTerm: l.lastTerm, PrevCRC: l.lastCRC}
	for p, n := range l.next {
		if n > 0 {
			h.NextSequences = append(h.NextSequences, segment.NextSequence{Partition: event.PartitionID(p), Sequence: n})
		}
	}
	return h
}

// place is an offset in a segment file.
type place struct {
	segment uint64
	off     int64
}

// EndsInReserve says whether the log ended where Walk has stopped, also if raft.state is lost: nothing but reserved
// space follows the last frame, and there is some. A server decides in the same way.
func (l *Log) EndsInReserve() (bool, error) {
	numbers, err := Segments(l.fs, l.Bucket)
	reserved := false
	for _, number := range numbers {
		from := int64(0)
		if number < l.end.segment {
			continue
		} else if number == l.end.segment {
			from = l.end.off
		}
		size, err := zerosFrom(l.fs, SegmentPath(l.Bucket, number), from)
		if err != nil || size < 0 {
			return false, err
		}
		reserved = reserved || number == l.end.segment && size > 0
	}
	return reserved, err
}

// zerosFrom returns how many bytes a file has from an offset on, or -1 if not all of them are zero.
func zerosFrom(fs vfs.FS, name string, off int64) (n int64, err error) {
	f, err := packed.Open(fs, name, vfs.Read)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	b := make([]byte, 1<<20)
	for {
		got, err := f.ReadAt(b, off+n)
		if len(bytes.Trim(b[:got], "\x00")) > 0 {
			return -1, nil
		}
		n += int64(got)
		if errors.Is(err, io.EOF) || got == 0 {
			return n, nil
		}
		if err != nil {
			return 0, err
		}
	}
}
