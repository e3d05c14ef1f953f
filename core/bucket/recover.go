package bucket

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/fact"
	"sierradb/core/index"
	"sierradb/core/segment"
	"sierradb/vfs"
)

// recovery turns the files that a crash left into a log that can be appended to. It first reads everything, then
// decides, and only then changes the disk. Any bytes that make it report corruption or cut the log are read twice
// (recheck.go). Section 8 of docs/internals/format.md numbers the rules.
//
// X is the first place where no valid frame continues the log. The central question is what happened at X
// (classify.go). If nothing proves that the entry at X was ever durable, a crash tore the write, and everything from X
// on is cut off. Otherwise the entry is corrupt: recovery steps over it and reads on to the next X, or freezes the
// bucket if the log can't be continued (stepover.go).
type recovery struct {
	b              *Bucket
	files          []uint64 // numbers of the existing segment files, ascending
	unfinished     []string // names of files that are not needed once the log was read
	indexFiles     []string // names
	tableFiles     []string // of deletions
	from           indexSource
	suspect        bool // the file SuspectName exists, so the index files are not used
	hasInventory   bool // the file InventoryName exists
	flushFailed    bool // no index file could be written
	savedState     segment.State
	stateFound     bool             // raft.state has a valid slot, savedState
	commitIndex    uint64           // the highest commit index that raft.state or a frame names
	uncommitted    []segment.Entry  // entries that are not known to be committed; their data is cloned
	end            logEnd           // X: the first place where no valid frame continues the log
	framesAfterEnd bool             // valid frames were found after X
	misfiled       []uint64         // segment files after X that belong to another bucket, number or store
	setAside       bool             // there is a file with misfiledSuffix
	scanner        *segment.Scanner // of the last segment of the log
	dirtyEnd       int64            // in that segment, the end of the bytes after the last frame that are not zero
	corruptRange   *logEnd          // where the corruption starts that recovery is stepping over
	bytesLater     bool             // segment files after the log hold more than zeros
	zerosAtEnd     bool             // the last frame is followed by reserved space
	stateLost      bool             // raft.state has to be rebuilt
}

// logEnd says where the log ends, and why.
type logEnd struct {
	file   string
	offset int64
	reason error
	blank  bool // only zeros or the end of the file follow: there is no trace of a frame
}

// recover runs the steps of recovery in order. It skips the remaining steps once one of them has frozen the bucket.
func (b *Bucket) recover(from indexSource) error {
	r := &recovery{b: b, from: from}
	for _, step := range []func() error{
		r.listSegments, r.loadState, r.openIndex, r.skipIndexed, r.readLog, r.recheck, r.checkState, r.noteAmnesia,
		r.keepProof, r.unpackCut, r.truncate, r.syncAll,
	} {
		err := step()
		if (b.frozen != nil || errors.Is(err, event.ErrCorrupt)) && !b.opts.ReadOnly {
			// The files must stay as they are. But the proof that entries are missing may be in the page cache only,
			// and after a power cut the next start would mistake the corruption for a torn write. So the files are
			// synced. An error of that sync must not hide the corruption.
			_ = r.syncFound()
		}
		if err != nil {
			return err
		}
		if b.frozen != nil {
			break
		}
	}
	b.recovered = r.uncommitted
	b.report.Segments, b.report.Entries = len(b.segs), b.lastIndex
	b.closeCorruptRanges()
	b.shareTerms()
	if len(b.corruptRanges) == 0 {
		b.index.AllowFiles()
	}
	if err := r.findCommitTimes(); err != nil {
		return err
	}
	return r.loadDeletions()
}

// readLog reads the log to its end, and steps over corrupt ranges.
func (r *recovery) readLog() error {
	for {
		if err := r.readSegments(); err != nil {
			return err
		}
		if err := r.rereadEnd(); err != nil {
			return err
		}
		corrupt, err := r.classifyEnd()
		if err != nil || !corrupt {
			return err
		}
		if over, err := r.stepOver(); err != nil || !over {
			return err
		}
	}
}

// listSegments lists the segment files, and creates the directory if it is missing.
func (r *recovery) listSegments() error {
	b := r.b
	names, err := b.fs.List(b.dir)
	if errors.Is(err, vfs.ErrNotExist) {
		if b.opts.Existing {
			return corrupt(b.dir, 0, "the directory is missing")
		}
		if b.opts.ReadOnly {
			return err
		}
		err = b.fs.MkdirAll(b.dir)
	}
	if err != nil {
		return err
	}
	for _, name := range names {
		if n, ok := segmentNumber(name); ok {
			r.files = append(r.files, n)
		} else if strings.HasSuffix(name, vfs.TempSuffix) {
			r.unfinished = append(r.unfinished, name)
		} else if strings.HasSuffix(name, index.Ext) {
			r.indexFiles = append(r.indexFiles, name)
		} else if strings.HasSuffix(name, deletion.TableExt) {
			r.tableFiles = append(r.tableFiles, name)
		} else if strings.HasSuffix(name, misfiledSuffix) {
			r.setAside = true
		} else if name == InventoryName {
			r.hasInventory = true
		} else if name == SuspectName {
			r.suspect, r.from = true, max(r.from, indexFromLog)
		}
	}
	slices.Sort(r.files)
	b.divergence = divergenceIn(names)
	b.accepted, err = ReadAccepted(b.fs, b.dir, segment.Seed(b.opts.Salt, b.opts.Bucket, 0))
	return err
}

// openFlag returns the flag with which recovery opens files.
func (r *recovery) openFlag() vfs.Flag {
	if r.b.opts.ReadOnly {
		return vfs.Read
	}
	return vfs.Write
}

// loadState reads raft.state, twice. checkState decides later what a missing or invalid file means.
func (r *recovery) loadState() error {
	b := r.b
	f := &b.state
	f.name = b.name(stateName)
	f.seed = segment.Seed(b.opts.Salt, b.opts.Bucket, 0)
	f.syncedSlot = -1
	file, err := b.fs.Open(f.name, r.openFlag())
	if errors.Is(err, vfs.ErrNotExist) {
		if b.opts.Existing && len(r.files) == 0 {
			return corrupt(f.name, 0, "the file is missing")
		}
		return nil
	}
	if err != nil {
		return err
	}
	f.file = file
	if err := file.Evict(); err != nil {
		return fmt.Errorf("evict %s: %w", f.name, err)
	}
	found, torn, err := f.load()
	if torn {
		b.opts.Hooks.Sometimes("state: slot torn")
	}
	if err == nil {
		err = f.recheck()
	}
	r.stateFound = found
	r.savedState = f.state
	r.commitIndex = f.state.Commit
	// Only a replica with other voters notes its batches in raft.state. So the note shows that there are other voters,
	// even if the entry that added them is corrupt.
	b.grown = f.state.Batch.First > 0 && f.state.Batch.Count != BackupBatch
	return err
}

// readSegments reads frames in index order, from the present end of the log up to the next X.
func (r *recovery) readSegments() error {
	b := r.b
	missing := func() logEnd {
		return logEnd{
			file: b.name(segmentName(uint64(len(b.segs)) + 1)), reason: errors.New("the file is missing"), blank: true,
		}
	}
	if n := len(b.segs); n == 0 {
		r.end = missing()
	} else if err := r.readFrames(b.segs[n-1], r.scanner); err != nil {
		return err
	}
	for _, number := range r.filesAfterLog() {
		if number != uint64(len(b.segs))+1 {
			if r.end.blank {
				r.end = missing()
			}
			return nil
		}
		s, err := b.openSegment(number, r.openFlag())
		if err != nil {
			return err
		}
		adopted, err := r.readSegment(s)
		if !adopted {
			err = errors.Join(err, s.close())
		}
		if err != nil || !adopted {
			return err
		}
	}
	return nil
}

// readSegment reads one segment file. The segment is adopted, which means that it becomes part of the log, if its
// header and its first frame continue the log.
func (r *recovery) readSegment(s *logFile) (adopted bool, err error) {
	b, name := r.b, s.name()
	scan, err := r.rescan(s)
	if err != nil {
		return false, err
	}
	h, size, flaw, err := scan.Header()
	if err != nil {
		return false, err
	}
	if flaw == nil && !b.tail().IsNamedBy(&h) {
		flaw = errors.New("the segment's header does not continue the log")
	}
	if flaw == nil && !b.sequencesContinue(h.NextSequences, false) {
		flaw = errors.New("the segment's table of sequences does not continue the log")
	}
	derived := false
	if flaw != nil && r.wasDurable(b.lastIndex+1) { // else it may be a torn write
		if derived, err = r.headerIsDerivable(s, scan); err != nil {
			return false, err
		}
	}
	if derived {
		size = s.start
		if scan, err = r.rescan(s); err != nil {
			return false, err
		}
		if _, _, again, err := scan.Header(); err != nil || again == nil {
			return false, errors.Join(err, unstableRead(name, 0))
		}
		proven, err := scan.Proven(0, size, r.savedState.Batch)
		if err != nil {
			return false, err
		}
		r.commitIndex = max(r.commitIndex, proven)
	}
	if flaw != nil && !derived {
		if segment.Foreign(flaw) && flaw != segment.ErrForeign {
			return false, corrupt(name, 0, flaw.Error()) // written by a newer release
		}
		if r.end.blank || flaw == segment.ErrForeign {
			r.end = logEnd{file: name, reason: flaw}
		}
		return false, nil
	}
	s.begin(b.lastIndex + 1)
	s.start = size
	s.end = size
	s.length = scan.Size()
	f, flaw, err := scan.Frame(s.end)
	if err != nil {
		return false, err
	}
	flaw = r.continues(s, f, flaw)
	if flaw != nil {
		r.end = logEnd{file: name, offset: s.end, reason: flaw, blank: isBlank(flaw)}
		return false, nil
	}
	if derived {
		b.report.Derived = append(b.report.Derived, name)
	} else {
		b.sequencesContinue(h.NextSequences, true)
	}
	s.before = eventsBefore(b.header(s))
	b.segs = append(b.segs, s)
	r.scanner = scan
	return true, r.readFrames(s, scan)
}

// tail returns the last entry of the log.
func (b *Bucket) tail() segment.Tail {
	return segment.Tail{Index: b.lastIndex, Term: b.lastTerm, CRC: b.lastCRC}
}

// readFrames adds the frames from s.end on to the log, as long as they continue it. s is the last segment.
func (r *recovery) readFrames(s *logFile, scan *segment.Scanner) error {
	for {
		f, flaw, err := scan.Frame(s.end)
		if err != nil {
			return err
		}
		flaw = r.continues(s, f, flaw)
		if flaw != nil {
			r.end = logEnd{file: s.name(), offset: s.end, reason: flaw, blank: isBlank(flaw)}
			r.zerosAtEnd = flaw == segment.ErrZeros
			return nil
		}
		if err := r.adoptFrame(s, f); err != nil {
			return err
		}
	}
}

// isBlank says whether a flaw is just zeros or the end of the file, without any trace of a frame.
func isBlank(flaw error) bool { return flaw == segment.ErrZeros || flaw == segment.ErrEnd }

// headerIsDerivable says whether a segment with a corrupt header continues the log nevertheless: its first frame stands
// where the correct header would end. The header can be derived, because it only repeats what the log before it says.
func (r *recovery) headerIsDerivable(s *logFile, scan *segment.Scanner) (bool, error) {
	size := r.b.headerSize(s)
	f, flaw, err := scan.Frame(size)
	if err != nil {
		return false, err
	}
	s.start, s.end = size, size
	return r.continues(s, f, flaw) == nil, nil
}

// headerSize returns the size of the header and table of a segment that continues the log.
func (b *Bucket) headerSize(s *logFile) int64 {
	return segment.HeaderSize + segment.TableSize(len(b.header(s).NextSequences))
}

// continues returns the reason why a frame does not continue the log, or nil if it does.
func (r *recovery) continues(s *logFile, f segment.Frame, flaw error) error {
	if flaw == nil {
		flaw = r.b.tail().Check(&f)
	}
	if flaw == nil && !s.headerIsCorrupt && !s.fits(s.end, f.Size, r.b.opts.SegmentSize) {
		flaw = errors.New("a frame reaches over the end of its segment")
	}
	return flaw
}

// readingEvery is the number of bytes between two reports of recovery's progress.
const readingEvery = 1 << 30

// adoptFrame adds a frame to the log and applies the entries that are known to be committed. A frame names the commit
// index of the leader that wrote it. Because the frames are chained by their checksums, the entries up to that index
// are the very entries that this leader saw committed.
func (r *recovery) adoptFrame(s *logFile, f segment.Frame) error {
	b, e := r.b, f.Entry
	if err := b.noteAppended(s, e, s.end, f.CRC); err != nil {
		return corrupt(s.name(), s.end, err.Error())
	}
	s.end += f.Size
	s.allocated = s.end
	b.report.Bytes += f.Size
	if b.report.Bytes/readingEvery > (b.report.Bytes-f.Size)/readingEvery {
		b.opts.Hooks.Observe(&fact.Reading{Bucket: b.opts.Bucket, Bytes: b.report.Bytes})
	}
	if e.Kind == segment.Transaction {
		if h, err := segment.DecodeHead(e.Index, e.Data); err == nil {
			r.commitIndex = max(r.commitIndex, h.Commit)
		}
	}
	if err := r.applyCommitted(); err != nil {
		return err
	}
	if e.Index <= r.commitIndex {
		return r.apply(e)
	}
	e.Data = bytes.Clone(e.Data)
	r.uncommitted = append(r.uncommitted, e)
	return nil
}

// applyCommitted applies the entries that have become known to be committed.
func (r *recovery) applyCommitted() error {
	for len(r.uncommitted) > 0 && r.uncommitted[0].Index <= r.commitIndex {
		if err := r.apply(r.uncommitted[0]); err != nil {
			return err
		}
		r.uncommitted = r.uncommitted[1:]
	}
	return nil
}

// apply applies a committed entry, and writes index files when too many sealed memtables wait.
func (r *recovery) apply(e segment.Entry) error {
	b := r.b
	if err := b.Apply(e); errors.Is(err, errIndexMismatch) {
		return err
	} else if err != nil {
		s := b.segs[b.segmentOf(e.Index)]
		return corrupt(s.name(), s.offset(e.Index), err.Error())
	}
	if h, err := segment.DecodeHead(e.Index, e.Data); err == nil && e.Kind == segment.Transaction &&
		!event.IsOwn(h.Partition, b.opts.Partitions) {
		b.report.Events += uint64(h.Count)
	}
	if b.index.Waiting() > sealedMax && !b.opts.ReadOnly && !r.flushFailed {
		r.flushFailed = b.flushSealed() != nil // after a failure the memtables stay in memory
	}
	return nil
}

// cutsBytes says whether bytes other than zeros follow the log, which truncate will cut off.
func (r *recovery) cutsBytes() bool {
	segs := r.b.segs
	return len(segs) > 0 && r.dirtyEnd > segs[len(segs)-1].end || r.bytesLater
}

// truncate removes what a crash tore, and files that are no longer needed. Another crash may interrupt it at any step;
// the next recovery then comes to the same decision.
func (r *recovery) truncate() error {
	b := r.b
	rest := r.filesAfterLog()
	if n := len(b.segs); n > 0 && r.dirtyEnd > b.segs[n-1].end {
		b.report.Cut = r.dirtyEnd - b.segs[n-1].end
	}
	b.report.Removed = len(rest)
	b.report.IndexedTo = r.indexedBeyondLog()
	if b.opts.ReadOnly {
		return nil
	}
	if r.hasInventory && b.inventory.listed == 0 {
		r.unfinished = append(r.unfinished, InventoryName)
	}
	for _, name := range append(r.unfinished, b.index.Unused(r.indexFiles)...) {
		// An index file that was begun earlier may have been finished meanwhile.
		if err := b.fs.Remove(b.name(name)); err != nil && !errors.Is(err, vfs.ErrNotExist) {
			return err
		}
	}
	for i := len(rest) - 1; i >= 0; i-- {
		name := b.name(segmentName(rest[i]))
		if slices.Contains(r.misfiled, rest[i]) { // it may be the only file with the events of another log
			if err := b.fs.Rename(name, name+misfiledSuffix); err != nil {
				return err
			}
			b.opts.Hooks.Sometimes("recovery: misfiled segment set aside")
			r.setAside = true
			continue
		}
		if err := b.fs.Remove(name); err != nil {
			return err
		}
		b.opts.Hooks.Sometimes("recovery: later segment removed")
	}
	for i, s := range b.segs {
		last := i == len(b.segs)-1
		if s.length == s.end || last && r.dirtyEnd <= s.end {
			continue // nothing follows the frames, or only reserved space
		}
		if err := s.resize(s.end); err != nil {
			return err
		}
		if last {
			b.opts.Hooks.Sometimes("recovery: torn tail cut")
		}
	}
	return nil
}
