// Package bucket stores one bucket: a Raft log in segment files, an index of its committed
// events, and the Raft state in raft.state.
//
// An entry is written by Append, becomes durable with a sync of the files that Unsynced
// returns, is committed by Raft, and becomes visible with Apply. Open recovers the bucket
// after a crash. It cuts off a write that the crash tore. Corruption to acknowledged bytes is a corrupt range:
// it stays on the disk, and everything else is served. docs/internals/format.md specifies the files and
// the rules of recovery.
//
// A Bucket belongs to one replica and is used only in its Step and Flush. The positions that
// it returns can be read by any goroutine at any time.
package bucket

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"path"
	"slices"
	"sort"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/index"
	"sierradb/core/segment"
	"sierradb/internal/reserve"
	"sierradb/vfs"
	"sierradb/vfs/packed"
)

// Options are the settings of a bucket. Partitions, SegmentSize and Salt are fixed when the
// store is created.
type Options struct {
	Bucket      event.BucketID
	Partitions  int   // number of partitions in the whole store
	SegmentSize int64 // in bytes, without the table; segment.SizeMin to segment.SizeMax
	Salt        uint64
	// Voters is the number of voters in the bucket's Raft group; 0 is 1. Of several, a replica has
	// promised to others what it synced, and how it voted: recovery then takes no loss of that for
	// a crash, and freezes the bucket instead.
	Voters int
	Marks  Marks // with several voters
	// TableEvents is how many events the index keeps in memory before it writes them to a file. 0: all
	TableEvents int
	TableBytes  int64        // it writes them earlier if they take so much memory; 0: it does not
	QueueBytes  int64        // its share of memory for appends, of which it keeps no more between two batches; 0: any
	RestoredAt  uint64       // changes of members in this term or before don't count: they are of a cluster that is lost
	Names       *index.Names // gets the streams that live under a key of their own; nil: nobody wants to know
	// DeletionMemory counts the memory of deletions, together with that of the other buckets; it may be nil.
	DeletionMemory *deletion.Memory
	Hooks          actor.Hooks // nil: none

	// Reserve is the disk space for deletions that all buckets share; it may be nil.
	Reserve *reserve.Reserve

	Outlines *segment.Outlines // of the store; nil: large transactions are always read whole

	// Format is what the store allows of frames. RaiseFormat raises it, durably, before the first frame is written that
	// needs more; nil: there is no store.
	Format      segment.StoreFormat
	RaiseFormat func(segment.StoreFormat) error
	// CurrentFormat returns the format of the store, which any bucket may have raised since; it may be nil.
	CurrentFormat func() segment.StoreFormat

	// Existing says that the bucket was completely created before. A missing raft.state is
	// then corruption, not a new bucket.
	Existing bool
	// ReadOnly changes nothing on disk: bytes that recovery would cut are only ignored, and
	// nothing can be appended.
	ReadOnly   bool
	Journalled bool // its barriers may go through a journal
}

// Bucket is an open bucket. It implements the replica's log.
//
// What the comments of the fields promise holds between two calls, as long as failed is nil; the tests check it.
type Bucket struct {
	fs     vfs.FS
	dir    string
	opts   Options
	state  stateFile
	failed error // why the log takes no more appends
	frozen error // why nothing may be written until the files are repaired
	report Report

	unmarked bool // see WasUnmarked

	// The files of the log. segs[i] has number i+1, and prepared goes on behind the last one. Each segment but the last
	// ends with its last frame; only the last one is written.
	segs       []*logFile // in order
	prepared   []*logFile // empty segments that Reserve has created
	doomed     []*logFile // segments that are to be deleted before anything else is written, see removeDoomed
	replacing  bool       // entries were cut off to be replaced, and that is not synced yet
	lowOnSpace bool       // see LowOnSpace
	spending   bool       // space may come from the reserve
	dirDirty   bool       // a file was created or removed since the last call of Unsynced
	unsynced   uint64     // index of the first entry written since the last call of Unsynced, 0 for none

	// The end of the log. applied <= lastIndex, and unapplied has what is between them, from unappliedFrom on.
	lastIndex     uint64           // index of the last entry
	lastTerm      uint64           // of the last entry; that of the last run in terms
	lastCRC       uint32           // of the last frame; the next frame refers to it
	stored        int64            // the commit time of the last applied entry that has one
	tick          int64            // the highest tick of any entry that was appended
	terms         []termRun        // in the order of the log; a term begins where the one before it ends
	nextSequences []event.Sequence // by partition, counting all appended entries: never below that of index
	unapplied     []unappliedEntry
	unappliedFrom int
	recovered     []segment.Entry // entries that recovery read but did not apply; nil once all of them are applied

	// What is visible: entries up to applied. The last one is in segs[appliedSeg], at appliedOff.
	applied    uint64
	appliedSeg int
	appliedOff int64
	appliedCRC uint32
	changes    []segment.Entry // changes of members among the applied entries
	grown      bool            // the log changes the members of the Raft group

	index     *index.Index
	deletions deletions
	// covered is the last entry that index files had when the bucket was opened, if the log is read again all the same.
	covered  uint64
	unsealed int64 // bytes of the entries whose events the table in memory has

	// What is corrupt. Without corrupt ranges, indexCorruptRanges and suspects are nil.
	accepted           segment.Accepted     // lost entries that an operator has given up
	corruptRanges      []event.CorruptRange // entries that recovery stepped over, in the order of the log
	indexCorruptRanges []int                // by corrupt range: its number in index
	// by partition: number + 1 of the corrupt range that may have taken its latest events, 0 for none
	suspects    []int32
	scrub       *scrub      // nil if recovery has read everything
	suspected   bool        // see SuspectName
	repairRange repairRange // see FindRepairRange

	// Memory that is used again.
	buf         []byte // of Append
	locations   []index.Location
	behind      place // the entry after the last one that was read and whose place memory does not have
	keys        *segment.KeyCache
	appliedFact event.Applied // of Apply, for the hooks
}

// unappliedEntry is what is needed to remove an entry that is not applied yet from the log.
type unappliedEntry struct {
	crc           uint32
	partition     event.PartitionID
	isTransaction bool           // partition and first are set
	first         event.Sequence // of the transaction
	stored        int64          // its commit time, 0 if it has none
}

// termRun says that the entries from index first on have a term.
type termRun struct{ first, term uint64 }

// Report says what recovery found and did.
type Report struct {
	Segments int    // segments that hold entries
	Entries  uint64 // entries in the log
	Events   uint64 // committed events
	Bytes    int64  // size of the frames that were read
	Cut      int64  // bytes cut off after the last frame, because a crash tore them
	Removed  int    // segment files removed, because they held no valid frame

	CorruptRanges []event.CorruptRange // committed entries that can't be read, in the order of the log
	Derived       []string             // segment files whose header is corrupt; the log before them says the same
	StateRebuilt  bool                 // raft.state was lost or corrupt, and the log proved what it has to say
	IndexFlaws    []error              // why index files could not be used: what they had was read from the log
	// IndexedTo is the last entry of an index file that goes beyond the log of an only copy, or 0. Only committed entries
	// are indexed, so the disk has probably lost synced writes.
	IndexedTo uint64
}

// Open opens and recovers the bucket in a directory, which is created if it is missing. Corruption
// that leaves something to read is listed in Report. If nothing can be served, it is returned as
// a *event.CorruptionError; nothing on disk has changed then.
func Open(fs vfs.FS, dir string, o Options) (*Bucket, error) {
	if o.SegmentSize < segment.SizeMin || o.SegmentSize > segment.SizeMax {
		return nil, fmt.Errorf("%w: segment size must be %d to %d bytes, got %d",
			event.ErrInvalid, segment.SizeMin, int64(segment.SizeMax), o.SegmentSize)
	}
	if o.Partitions < 1 || o.Partitions > 1<<16 {
		return nil, fmt.Errorf("%w: partition count must be 1 to 65536, got %d", event.ErrInvalid, o.Partitions)
	}
	if o.Hooks == nil {
		o.Hooks = actor.NoHooks{}
	}
	b, err := open(fs, dir, o, indexFromFiles)
	for how := indexFromLog; errors.Is(err, errIndexUnfit); how++ {
		o.Hooks.Sometimes("recovery: index made anew")
		o.Hooks.Observe(&event.Reopened{Bucket: o.Bucket})
		b, err = open(fs, dir, o, how)
	}
	return b, err
}

// keyCacheSize returns for how many streams keys are cached. A transaction takes at least 64 bytes.
func keyCacheSize(o Options) int { return int(min(4096, o.SegmentSize/64)) }

func open(fs vfs.FS, dir string, o Options, from indexSource) (*Bucket, error) {
	b := &Bucket{
		fs: fs, dir: dir, opts: o,
		nextSequences: make([]event.Sequence, event.WithOwn(o.Partitions)),
		keys:          segment.NewKeyCache(keyCacheSize(o)),
	}
	b.index = index.New(b.indexOptions())
	b.deletions = deletions{state: deletion.NewState(o.Partitions), current: new(deletion.Current)}
	if err := b.recover(from); err != nil {
		b.Close()
		if errors.Is(err, event.ErrCorrupt) {
			o.Hooks.Sometimes("recovery: damage found")
		}
		return nil, fmt.Errorf("open bucket %d: %w", o.Bucket, err)
	}
	return b, nil
}

// Close closes the files. It does not sync: everything that was acknowledged has been synced. So it does not matter if
// there is no space for the rest.
func (b *Bucket) Close() error {
	var errs []error
	add := func(err error) {
		if !vfs.IsShortage(err) {
			errs = append(errs, err)
		}
	}
	if w := b.deletions.work; w != nil {
		w.Abandon()
	}
	b.returnReserve()
	for _, s := range slices.Concat(b.segs, b.prepared, b.doomed) {
		if s.file != nil {
			add(s.file.Close())
		}
	}
	b.segs, b.prepared, b.doomed = nil, nil, nil
	b.noteClosed()
	b.countDeletions(0)
	add(b.index.Close())
	add(b.state.close())
	b.poison(event.ErrClosed)
	return errors.Join(errs...)
}

// Report returns what recovery found when the bucket was opened.
func (b *Bucket) Report() Report { return b.report }

// IndexBytes estimates the memory that the index takes.
func (b *Bucket) IndexBytes() int64 { return b.index.Bytes() }

// Bytes returns the size of the log.
func (b *Bucket) Bytes() (n int64) {
	for _, s := range b.segs {
		n += s.end
	}
	return n
}

// StoredBytes returns the bytes on disk of the segments and index files, without space that is only reserved.
func (b *Bucket) StoredBytes() int64 {
	n := b.index.StoredBytes()
	for _, s := range b.segs {
		if p, ok := s.file.(*packed.File); ok {
			n += p.Stored()
		} else {
			n += s.end
		}
	}
	return n
}

// IndexParts returns of how many tables and files the index consists.
func (b *Bucket) IndexParts() int { return b.index.Parts() }

// RemakesIndex says whether a corrupt file of the index is being made anew.
func (b *Bucket) RemakesIndex() bool { return b.index.Remakes() }

// IndexCorrupt says whether a file of the index can't be used until it is made anew.
func (b *Bucket) IndexCorrupt() bool { return b.index.IsCorrupt() }

// LastIndex returns the index of the last appended entry, or 0 if there is none.
func (b *Bucket) LastIndex() uint64 { return b.lastIndex }

// Applied returns the index of the last applied entry.
func (b *Bucket) Applied() uint64 { return b.applied }

// Changes returns the changes of members of the Raft group among the applied entries, in order.
func (b *Bucket) Changes() []segment.Entry { return b.changes }

// isGrowth says whether an entry shows that the log is one of several.
func (b *Bucket) isGrowth(e *segment.Entry) bool {
	return e.Kind == segment.ConfChange && e.Term > b.opts.RestoredAt
}

// HadOthers says whether the log was ever written as one of several, so that other nodes may have all of it.
func (b *Bucket) HadOthers() bool { return b.grown }

// Unapplied returns the entries that recovery read but did not apply, in order. Applying or
// replacing an entry removes it. The slice belongs to the bucket.
func (b *Bucket) Unapplied() []segment.Entry { return b.recovered }

// Term returns the term of entry i, which is 0 for i = 0. It returns false if i is above LastIndex, or if nobody can
// tell: the entry is lost, and the term changed somewhere in the corrupt range. A leader that guessed could take a
// follower's old entry for the one that is committed.
func (b *Bucket) Term(i uint64) (uint64, bool) {
	if i == 0 || i > b.lastIndex {
		return 0, i == 0
	}
	if h := b.corruptRangeAt(i); h != nil && i < b.lastIndex {
		before, after := b.termOf(h.First-1), b.lastTerm
		if h.Last < b.lastIndex {
			after = b.termOf(h.Last + 1)
		}
		return after, before == after
	}
	return b.termOf(i), true
}

// termOf returns the term of an entry that is not lost, or the last one.
func (b *Bucket) termOf(i uint64) uint64 {
	if i == 0 {
		return 0
	}
	if i == b.lastIndex {
		return b.lastTerm
	}
	n := sort.Search(len(b.terms), func(n int) bool { return b.terms[n].first > i })
	return b.terms[n-1].term
}

// segmentOf returns the index in segs of the segment that holds entry i, which must exist.
func (b *Bucket) segmentOf(i uint64) int {
	return sort.Search(len(b.segs), func(n int) bool { return b.segs[n].base > i }) - 1
}

// Apply makes the next entry visible by indexing its events. An error names a broken
// invariant; the bucket must not be used after it.
func (b *Bucket) Apply(e segment.Entry) error {
	if e.Index != b.applied+1 || e.Index > b.lastIndex {
		return fmt.Errorf("apply entry %d: the next one is %d and the log ends at %d", e.Index, b.applied+1, b.lastIndex)
	}
	if term, _ := b.Term(e.Index); term != e.Term {
		return fmt.Errorf("apply entry %d: its term is %d, in the log it is %d", e.Index, e.Term, term)
	}
	if err := b.addEvents(e); err != nil {
		return fmt.Errorf("apply entry %d: %w", e.Index, err)
	}
	b.appliedFact = event.Applied{Bucket: b.opts.Bucket, Index: e.Index, Term: e.Term, Kind: uint8(e.Kind), Data: e.Data}
	b.opts.Hooks.Observe(&b.appliedFact)
	b.appliedFact.Data = nil
	b.applied = e.Index
	b.unsealed += segment.FrameSize(len(e.Data))
	if e.Kind == segment.ConfChange {
		e.Data = bytes.Clone(e.Data)
		b.changes = append(b.changes, e)
	}
	b.appliedCRC, b.stored = b.unapplied[b.unappliedFrom].crc, cmp.Or(b.unapplied[b.unappliedFrom].stored, b.stored)
	b.unappliedFrom++
	if b.unappliedFrom == len(b.unapplied) {
		b.unapplied, b.unappliedFrom, b.recovered = b.unapplied[:0], 0, nil
	}
	b.applyRecord(&e)
	return b.endIndexed()
}

// addEvents adds the events of an appended entry to the index.
func (b *Bucket) addEvents(e segment.Entry) error {
	for b.appliedSeg+1 < len(b.segs) && b.segs[b.appliedSeg+1].base <= e.Index {
		b.appliedSeg++
	}
	b.appliedOff = b.segs[b.appliedSeg].offset(e.Index)
	if e.Index <= b.covered {
		return nil
	}
	at := index.Location{Segment: b.appliedSeg, Offset: b.appliedOff}
	return indexEntry(b.index, e, at, b.keys, nil)
}

// indexEntry adds the events of an entry of the log to an index. Those that are deleted by a state, which may be nil,
// get no terms for their names and tags.
func indexEntry(
	x *index.Index, e segment.Entry, at index.Location, keys *segment.KeyCache, state *deletion.State,
) error {
	x.Note(e.Index, at)
	if e.Kind != segment.Transaction {
		return nil
	}
	body, err := segment.DecodeBodyWith(e.Index, e.Data, keys)
	if err != nil {
		return err
	}
	var ev event.Event
	for ; body.Next(&ev); at.Item++ {
		if state != nil {
			ev.Meet(state.Fate(&ev, event.Place{Segment: uint64(at.Segment) + 1, Offset: at.Offset}))
		}
		if err := x.Add(&ev, at); err != nil {
			return err
		}
	}
	return nil
}

// poison makes all later appends fail with err, or with the error of the first call. It
// returns err.
func (b *Bucket) poison(err error) error {
	if b.failed == nil {
		b.failed = err
	}
	return err
}

// writable returns an error if the bucket can't be written. doing names the operation.
func (b *Bucket) writable(doing string) error {
	switch {
	case b.failed != nil:
		return fmt.Errorf("%s of bucket %d: %w after: %w", doing, b.opts.Bucket, event.ErrReadOnly, b.failed)
	case b.opts.ReadOnly:
		return fmt.Errorf("%s of bucket %d: %w: it was opened for reading", doing, b.opts.Bucket, event.ErrReadOnly)
	}
	return nil
}

func (b *Bucket) name(file string) string { return path.Join(b.dir, file) }
