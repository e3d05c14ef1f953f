// Package inspect reads the log of a bucket from its files, frame by frame, without opening the store. It takes no
// lock, changes nothing, and may run while a server appends. The tools verify, backup and repair are built on this
// package.
//
// A [Log] reads the log as recovery would find it, by the numbered rules of docs/internals/format.md. Entries up to the
// commit index, which raft.state and the frames name, never change. So a missing or invalid frame up to that index is
// corruption, which the Log reports before it goes on with the next valid frame. The first missing or invalid frame
// above the commit index is the end of the log: a server is writing there now, or a crash has torn a write. But if
// raft.state notes that the entry was synced, the Log reports that end as corruption, too.
//
// Throughout the package, a result named flaw says why stored bytes are invalid, and err says that reading failed.
//
// Recovery has a log reader of its own, because it owns the files and truncates them. One reader for both would put two
// jobs into the code in which a mistake loses acknowledged events.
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
	// Frame gets a valid frame that continues the log, with its offset in the present segment. f may be used only until
	// the call returns.
	Frame(off int64, f *segment.Frame) error
	// Corruption gets a place where the log does not continue as it should.
	Corruption(c *Corruption) error
}

// Segment is a segment file that is part of the log.
type Segment struct {
	Name   string
	Number uint64
	Size   int64        // of the plain file in bytes
	Start  int64        // offset of the first frame
	Base   uint64       // index of the first entry
	Packed *packed.File // nil: the file is plain
	scan   *segment.Scanner
}

// Bytes returns n bytes of the file from off, or fewer at the end of the file, as they were when the frames there were
// read. The bytes are valid until the next call, or until the Visitor returns.
func (s *Segment) Bytes(off int64, n int) ([]byte, error) { return s.scan.Bytes(off, n) }

// Corruption says where the log stops, and where it goes on. The entries First to Last are missing in between; if First
// is above Last, no entry is missing.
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
	// Uncommitted says that the missing entries were synced, but are not known to be committed. That happens only to a
	// replica of several, and the log does not go on behind them.
	Uncommitted bool
	// Header has the right bytes of the segment's header and table of sequences, if nothing else is corrupt.
	Header []byte
}

// Missing returns the number of entries that are corrupt.
func (c *Corruption) Missing() uint64 {
	if c.Segment == 0 || c.Last < c.First {
		return 0
	}
	return c.Last - c.First + 1
}

// State is what raft.state holds.
type State struct {
	segment.State
	Valid  bool // at least one of the file's two slots, which each hold a whole state, is valid
	Exists bool
	seq    uint64 // number of the write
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
	// IgnoresSynced makes the log end without corruption if it lacks only entries that are not known to be committed.
	IgnoresSynced bool
	// Lost are the events that are lost to corruption, as far as later entries tell.
	Lost []Lost
	// Grown says that the members of the Raft group have changed since the founding.
	Grown bool
	// Stored is the stored time of the last transaction that was read and has one, else 0. The stored time is the
	// commit time as the frame has it, before any correction; see deletion.Timeline.
	Stored int64

	fs       vfs.FS
	accepted segment.Accepted // entries whose loss an operator has accepted; visitors are not told
	identity core.Identity
	files    []uint64 // numbers of the segment files that are not read yet, ascending
	end      place    // behind the last frame
	cut      *uint64  // the entry with which the walk ends; nil: it goes to the end of the log

	started  bool
	searched bool // Commit includes what all frames on the disk name
	done     bool
	checked  bool // raft.state was compared with the log

	// The log so far.
	last          segment.Tail
	next          []event.Sequence // by partition
	unsure        []bool           // by partition: next is from a row that may be too low; nil before beginAt
	corruptRanges bool             // entries are missing, so that next may be too low
	givenUp       bool             // the loss of the last missing entries was accepted
	segment       uint64           // where the log goes on
	offset        int64
	keys          *segment.KeyCache
}

// Open prepares to read the log of a bucket. The store may be in use.
func Open(fs vfs.FS, id core.Identity, b event.BucketID) (*Log, error) {
	l := &Log{Bucket: b, Dir: core.BucketDir(b), fs: fs, identity: id,
		next: make([]event.Sequence, event.WithOwn(id.Partitions)), keys: segment.NewGrowingKeyCache(64, 4096)}
	// Read raft.state before listing the segments, so that all entries that it names are in the listed files.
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

// ReadState reads the raft.state of a bucket. It reads the file at least twice, because a bad read could hide the newer
// slot and so bring back an older term and vote. A bad read can't make up a valid slot.
func ReadState(fs vfs.FS, id core.Identity, b event.BucketID) (st State, err error) {
	seed := segment.Seed(id.Salt, b, 0)
	for try := 0; try < 2 || try < stateTries && !st.Valid; try++ {
		data, err := readFile(fs, StatePath(b), segment.StateSize)
		if errors.Is(err, vfs.ErrNotExist) {
			return State{}, nil
		}
		if err != nil {
			return State{}, err
		}
		st.Exists = true
		slots := segment.DecodeSlots(seed, data)
		if i := slots.Newest(); i >= 0 && slots[i].Seq > st.seq {
			st.seq = slots[i].Seq
			st.State, st.Valid = slots[i].State, true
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
func (l *Log) Last() (index, term uint64, crc uint32) { return l.last.Index, l.last.Term, l.last.CRC }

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

// rescan drops what s has buffered, so that s reads the file again.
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
		Base: l.last.Index + 1, PrevTerm: l.last.Term, PrevCRC: l.last.CRC}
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

// EndsInReserve reports whether the log provably ended where Walk has stopped, even if raft.state is lost. The proof is
// the reserve, the preallocated zeros of a segment: some zeros follow the last frame, and nothing else does. Recovery
// decides in the same way.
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
