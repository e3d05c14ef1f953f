package bucket

import (
	"errors"
	"slices"

	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/fact"
	"sierradb/core/index"
	"sierradb/core/segment"
	"sierradb/internal/base/job"
	"sierradb/internal/base/sorted"
	"sierradb/vfs"
)

// indexSource says from what recovery builds the index. Open tries the sources in this order.
type indexSource int

const (
	indexFromFiles indexSource = iota // from the index files, and from the log after them
	indexFromLog                      // from the whole log; full memtables are written to files again
	indexInMemory                     // from the whole log, kept in memory: only such an index can tell what is lost
)

// errIndexMismatch makes Open start again with the next indexSource. Either the index files don't match the log, or the
// log is corrupt, which requires the whole index in memory.
var errIndexMismatch = errors.New("the index does not fit the log")

func (b *Bucket) indexOptions() index.Options {
	o := IndexOptions(b.fs, b.dir, b.opts.Salt, b.opts.Bucket, b.opts.Partitions)
	o.TableEvents = b.opts.TableEvents
	o.TableBytes = b.opts.TableBytes
	o.Names = b.opts.Names
	o.Cache = b.opts.Keys
	o.Fits = b.opts.Reserve.Fits
	if b.hasSmallIndex {
		o.Small, o.Cache = true, sorted.NewCache(3*sorted.BlockSize)
	}
	o.MayKeep = func() bool { return b.opts.Reserve.Allows(0) } // the file system may give the reserve no space of its own
	o.Deletions = func() *deletion.Set {
		b.opts.Hooks.Sometimes("index: a table is written without deleted terms")
		return b.deletions.state.Snapshot()
	}
	return o
}

// IndexOptions returns what it takes to read the index files of a bucket.
func IndexOptions(fs vfs.FS, dir string, salt uint64, b event.BucketID, partitions int) index.Options {
	return index.Options{FS: fs, Dir: dir, Partitions: partitions, Salt: salt, Seed: segment.Seed(salt, b, 0)}
}

// openIndex opens the index files, as far as raft.state says that their entries are committed.
func (r *recovery) openIndex() error {
	b := r.b
	if r.from != indexFromFiles {
		if r.from == indexInMemory {
			b.index.KeepWhole()
		}
		return nil
	}
	var flaws []error
	b.index, flaws = index.Open(b.indexOptions(), r.indexFiles, r.savedState.Commit)
	for _, err := range flaws {
		if vfs.IsShortage(err) {
			return err
		}
		b.opts.Hooks.Sometimes("recovery: index file unusable")
		b.report.IndexFlaws = append(b.report.IndexFlaws, err)
	}
	b.covered = b.index.Sealed().Entry
	if b.covered > 0 {
		b.opts.Hooks.Sometimes("recovery: index files used")
	}
	return nil
}

// indexedBeyondLog returns Report.IndexedTo. Such an index file is no proof of corruption, because an interrupted
// backup may leave a file of another history. A replica with other voters may index an entry before its own write of
// the entry is synced.
func (r *recovery) indexedBeyondLog() (entry uint64) {
	for _, name := range r.indexFiles {
		if _, last, ok := index.ParseName(name); ok && last > r.b.lastIndex && !r.b.replicated() {
			entry = max(entry, last)
		}
	}
	return entry
}

// skipIndexed lets recovery begin after the entries that the index files cover. Their checkpoint describes the log up
// to there; the last covered frame and the headers of the segments show that it is the same log. Corruption in the
// skipped part is found later, by a read or by the scrub.
//
// A bucket that is opened read-only is there to find corruption, so it skips nothing.
func (r *recovery) skipIndexed() error {
	b, c := r.b, r.b.index.Sealed()
	if c.Entry == 0 || b.opts.ReadOnly || b.opts.Hooks.Buggify("recovery/read-all") {
		return nil
	}
	listed := r.readInventory(c)
	if len(listed) > 0 {
		b.opts.Hooks.Sometimes("recovery: segments stay unopened")
	}
	for i, known := range c.Segments {
		if i >= len(r.files) || r.files[i] != uint64(i)+1 {
			return errIndexMismatch
		}
		if i < len(listed) {
			b.addUnopened(listed[i], c.Segments[i+1].Base)
			continue
		}
		s, err := b.openSegment(uint64(i)+1, r.openFlag())
		if err != nil {
			return err
		}
		b.segs = append(b.segs, s)
		size, err := s.file().Size()
		if err != nil {
			return err
		}
		if ok, err := s.beginsAs(known); err != nil || !ok {
			return errors.Join(err, errIndexMismatch)
		}
		s.base = known.Base
		s.start = known.Start
		s.end = size
		s.length = size
		s.known = c.Entry + 1
		if i+1 < len(c.Segments) {
			s.known = c.Segments[i+1].Base
		}
	}
	if err := b.checkEnds(); err != nil {
		return err
	}
	s := b.segs[len(b.segs)-1]
	scan, err := r.rescan(s)
	if err != nil {
		return err
	}
	f, flaw, err := scan.Frame(c.Offset)
	if err != nil {
		return err
	}
	if flaw != nil || f.Entry.Index != c.Entry || f.CRC != c.CRC {
		return errIndexMismatch
	}
	s.end = c.Offset + f.Size
	r.scanner = scan
	b.lastIndex = c.Entry
	b.lastTerm = f.Entry.Term
	b.lastCRC = c.CRC
	b.applied = c.Entry
	b.appliedSeg = len(b.segs) - 1
	b.appliedOff = c.Offset
	b.appliedCRC = c.CRC
	b.covered = 0
	for p := range b.nextSequences {
		b.nextSequences[p] = b.index.NextSequence(event.PartitionID(p))
	}
	for _, t := range c.Terms {
		b.terms = append(b.terms, segment.TermRun{First: t.First, Term: t.Term})
	}
	for _, e := range c.Changes {
		change := segment.Entry{Kind: segment.ConfChange, Term: e.Term, Index: e.Index, Data: e.Data}
		b.changes = append(b.changes, change)
		b.grown = b.grown || b.isGrowth(&change)
	}
	b.report.Events = b.index.Events()
	b.skipped = true
	b.opts.Hooks.Observe(&fact.Skipped{Bucket: b.opts.Bucket, Last: c.Entry})
	b.opts.Hooks.Sometimes("recovery: begins behind the index")
	return nil
}

// checkEnds compares the last entry of each index file with the log, since an interrupted backup may leave a file of
// another history. A corrupt entry proves nothing either way.
func (b *Bucket) checkEnds() error {
	ends, segments := b.index.Ends()
	for i, end := range ends {
		crc, err := b.segs[segments[i]].reader().CRC(end.Offset)
		if err == nil && crc != end.CRC {
			return errIndexMismatch
		}
		if err != nil && !errors.Is(err, event.ErrCorrupt) {
			return err
		}
	}
	return nil
}

// beginsAs says whether the header of a segment is whole and says what the index knows of it. So files that were
// exchanged, cut to nothing or brought from elsewhere are found at once. It notes how many events come before it.
func (s *logFile) beginsAs(known index.Segment) (bool, error) {
	h, flaw, err := readHeader(s.file(), s.seed, s.number, known)
	s.before = eventsBefore(h)
	return err == nil && flaw == nil && h.Base == known.Base, err
}

// endIndexed is called after each applied entry. If the entry is the last that the index files cover, it compares the
// files with the log. It also seals the memtable when that is full.
func (b *Bucket) endIndexed() error {
	if b.applied == b.covered && !b.isAsIndexed() {
		return errIndexMismatch
	}
	if b.index.IsFull(b.unsealed > unsealedMax || b.opts.Hooks.Buggify("bucket/early-seal")) {
		b.sealIndex()
	}
	return nil
}

// Finish prepares for an orderly end, so that the next start has little to read: events that are only in memory are
// written to index files, unless another goroutine is writing one, and the space reserved behind the log is given back.
func (b *Bucket) Finish() error {
	if b.failed != nil || b.opts.ReadOnly {
		return nil
	}
	defer func(defers bool) { b.defers = defers }(b.defers)
	b.defers = false
	if b.index.IsFull(true) {
		b.sealIndex()
	}
	err := errors.Join(b.flushSealed(), b.releaseReserved())
	if j := b.inventory.nextSaving(1); j != nil && b.compactor.running == nil {
		_ = j.Run(job.Unpaced()) // it has no error
	}
	return err
}

// sealedMax is how many sealed memtables may wait while recovery reads a log that has no index files. Those that still
// wait at the end are written while clients are served.
const sealedMax = 2

func (b *Bucket) flushSealed() error {
	for j := b.index.NextFlush(); j != nil; j = b.index.NextFlush() {
		if err := errors.Join(j.Run(job.Unpaced()), b.IndexJobDone(j)); err != nil {
			return err
		}
	}
	return nil
}

// unsealedMax is the most bytes of entries that a memtable covers. It bounds what a start has to read again.
const unsealedMax = 256 << 20

// sealIndex seals the memtable: it takes no more events, and waits to be written to an index file.
func (b *Bucket) sealIndex() {
	b.unsealed = 0
	have := b.index.Sealed()
	c := index.Checkpoint{Entry: b.applied, Offset: b.appliedOff, CRC: b.appliedCRC}
	for _, s := range b.segs[len(have.Segments) : b.appliedSeg+1] {
		c.Segments = append(c.Segments, index.Segment{Base: s.base, Start: s.start})
	}
	for _, t := range b.terms[len(have.Terms):] {
		if t.First <= b.applied {
			c.Terms = append(c.Terms, index.Term{First: t.First, Term: t.Term})
		}
	}
	for _, e := range b.changes[len(have.Changes):] {
		c.Changes = append(c.Changes, index.Change{Index: e.Index, Term: e.Term, Data: e.Data})
	}
	b.index.Seal(c)
}

// isAsIndexed says whether the log up to the last applied entry is the log from which the index files were made. The
// frames are chained, so equal checksums mean equal frames; their offsets are equal if the segments begin as they did.
func (b *Bucket) isAsIndexed() bool {
	c := b.index.Sealed()
	return b.appliedCRC == c.CRC &&
		slices.EqualFunc(b.segs[:b.appliedSeg+1], c.Segments, func(s *logFile, known index.Segment) bool {
			return s.base == known.Base && s.start == known.Start
		})
}

// NextIndexJob returns the next work on index files, or nil. merges allows work that can wait: merging files, and
// rebuilding a corrupt file. Another goroutine can do the job, which must then be given back with IndexJobDone.
func (b *Bucket) NextIndexJob(merges bool) *index.Job {
	if b.failed != nil || b.opts.ReadOnly {
		return nil
	}
	if j := b.index.NextFlush(); j != nil || !merges {
		return j
	}
	if before, found := b.index.Corrupt(); found && b.suspected {
		b.index.BlockRebuilds()
	} else if found {
		b.opts.Hooks.Sometimes("index: a corrupt file is made anew")
		j := b.index.Remake(b.suspectIfCorrupt(b.reread(before)))
		if flaw := j.Flaw(); flaw != nil { // its finder may have gone on without a word
			b.opts.Hooks.Observe(&fact.Unreadable{Err: flaw})
		}
		return j
	}
	return b.index.NextMerge()
}

// reread returns a function that adds the entries after a checkpoint to an index again, with all deletions so far.
func (b *Bucket) reread(before index.Checkpoint) index.Reread {
	behind := before.Entry
	log := b.walkBehind(before, b.appliedSeg)
	var state *deletion.Set
	if b.deletions.state.Any() {
		state = b.deletions.state.Snapshot()
	}
	keys := segment.NewKeyCache(keyCacheSize(b.opts))
	return func(x *index.Index) (index.Checkpoint, error) {
		for {
			f, at, err := log.next()
			if err == nil && f.Entry.Index <= behind {
				continue
			}
			if err == nil {
				err = indexEntry(x, f.Entry, at, keys, state)
			}
			return index.Checkpoint{Entry: f.Entry.Index, Offset: at.Offset, CRC: f.CRC}, err
		}
	}
}

// IndexJobDone takes a job back, done or not. The index uses the new file from then on, and at the next start if
// raft.state says that its entries are committed.
func (b *Bucket) IndexJobDone(j *index.Job) error {
	err := b.endIndexJob(j)
	if j.Hopeless() && b.remakeSuspected != nil {
		b.suspected = *b.remakeSuspected
	}
	written := b.index.Written()
	for i := b.located + 1; i <= b.appliedSeg && b.segs[i].base <= written+1; i++ {
		b.located = i
		if s := b.segs[i-1]; len(s.offsets) > 0 {
			s.known, s.offsets = b.segs[i].base, nil // the index can find them
		}
	}
	return err
}

// endIndexJob gives a job back to the index, and reports the end of its corruption.
func (b *Bucket) endIndexJob(j *index.Job) error {
	wasCorrupt := b.index.IsCorrupt()
	err := b.index.Done(j)
	if wasCorrupt && !b.index.IsCorrupt() {
		b.opts.Hooks.Observe(&Rebuilt{Bucket: b.opts.Bucket, What: "the corrupt index files were rebuilt from the log"})
	}
	return err
}
