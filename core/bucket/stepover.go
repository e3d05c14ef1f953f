package bucket

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"sierradb/core/event"
	"sierradb/core/fact"
	"sierradb/core/segment"
	"sierradb/vfs"
)

// stepOver moves the end of the log past the corruption at X: to the next valid frame of the segment, or else to the
// next segment file. over says that reading can continue.
//
// Entries are declared lost only if they are known to be committed, since nobody may be told later that they never
// were. If the log can't be continued, stepOver freezes the bucket.
func (r *recovery) stepOver() (over bool, err error) {
	b := r.b
	if !b.index.KeepWhole() {
		return false, errIndexMismatch
	}
	if err := r.applyCommitted(); err != nil {
		return false, err
	}
	if r.corruptRange == nil {
		r.corruptRange = &logEnd{file: r.end.file, offset: r.end.offset, reason: r.end.reason}
	}
	if r.commitIndex <= b.lastIndex {
		return false, r.freezeAtEnd() // a leader may have counted on the entry, and it may be committed by now
	}
	if n := len(b.segs); n > 0 {
		s := b.segs[n-1]
		f, off, err := r.nextFrame(s)
		if err != nil {
			return false, err
		}
		proven, err := r.provenBefore(s, off)
		if err != nil {
			return false, err
		}
		// Read again: a bad read must not enlarge the corrupt range, nor hide what the corrupt bytes prove.
		if r.scanner, err = r.rescan(s); err != nil {
			return false, err
		}
		if _, again, err := r.nextFrame(s); err != nil || again != off {
			return false, errors.Join(err, unstableRead(s.name(), max(off, again)))
		}
		again, err := r.provenBefore(s, off)
		if err != nil {
			return false, err
		}
		proven = max(proven, again)
		if proven > r.commitIndex {
			r.commitIndex = proven // more frames qualify now, so the search begins again
			return true, nil
		}
		s.moved = s.moved || off > s.end && f.Entry.Index == b.lastIndex+1
		if s.moved && b.replicated() {
			// No entry is lost, but the frame stands later in the file than it should. All frames from here on would
			// have other offsets than on the other nodes.
			b.opts.Hooks.Sometimes("recovery: entry out of place")
			return false, r.freezeAtEnd()
		}
		if off > 0 && f.Entry.Index == b.lastIndex+1 && f.PrevCRC != b.lastCRC && b.replicated() {
			// No entry is missing, so the frames before this one are not those that it continues: see segment.Terms.
			return false, r.freezeAtEnd()
		}
		if off > 0 {
			if s.headerIsCorrupt && len(s.offsets) == 0 {
				b.report.Derived = append(b.report.Derived, s.name())
			}
			s.end = off
			r.lose(f.Entry.Index-1, f.PrevCRC, f.Entry.Term, off)
			return true, nil
		}
	}
	for rest := r.filesAfterLog(); len(rest) > 0; rest = r.filesAfterLog() {
		foreign, err := r.isMisfiled(rest[0])
		if err != nil {
			return false, err
		}
		if !foreign {
			return r.skipToSegment(rest[0])
		}
		// A misfiled segment counts as missing: the file stays as it is, and the entries that belong in its place are
		// lost.
		at := len(r.files) - len(rest)
		r.files = slices.Delete(r.files, at, at+1)
	}
	return false, r.freezeAtEnd()
}

// isMisfiled says whether a segment file belongs to another bucket, segment number or store. It reads twice, since a
// bad read must not enlarge the corrupt range.
func (r *recovery) isMisfiled(number uint64) (foreign bool, err error) {
	s, err := r.b.openSegment(number, vfs.Read)
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, s.close()) }()
	for i := range 2 {
		scan, err := r.rescan(s)
		if err != nil {
			return false, err
		}
		_, _, flaw, err := scan.Header()
		if err != nil {
			return false, err
		}
		again := flaw == segment.ErrForeign
		if i > 0 && again != foreign {
			return false, unstableRead(s.name(), 0)
		}
		foreign = again
	}
	return foreign, nil
}

// nextFrame returns the valid frame with which the log continues after the corruption in the last segment, and the
// frame's offset. The offset is 0 if there is no such frame.
func (r *recovery) nextFrame(s *logFile) (next segment.Frame, at int64, err error) {
	want := r.b.lastIndex + 1
	resume := func(commit uint64) (segment.Frame, int64, error) {
		return r.scanner.Resume(s.end, want, r.b.lastTerm, r.b.lastCRC, func(off int64, index uint64) bool {
			fits := s.headerIsCorrupt || index-want <= uint64((off-s.start)/segment.FrameMin)
			return index-1 <= commit && fits
		})
	}
	if next, at, err = resume(r.commitIndex); err != nil || at == 0 || next.Entry.Index == want {
		return next, at, err
	}
	// A later start will know a higher commit index. If that made it continue at another frame, it would cut off what
	// is appended from now on. So the frame counts only if every commit index leads to it.
	if _, later, err := resume(math.MaxUint64); err != nil || later != at {
		return segment.Frame{}, 0, err
	}
	return next, at, nil
}

// provenBefore returns the highest entry that valid frames among the corrupt bytes prove to have been durable: the disk
// may have misdirected the last writes of the log to that place. The corrupt bytes end at offset next of the last
// segment, or at the end of the file if next is 0.
func (r *recovery) provenBefore(s *logFile, next int64) (uint64, error) {
	from := s.end
	if len(s.offsets) == 0 {
		from = 0 // the header is corrupt, too
	}
	if next == 0 {
		next = r.scanner.Size()
	}
	return r.scanner.Proven(from, next, r.savedState.Batch)
}

// lose records the entries after the end of the log, up to last, as a corrupt range, and moves the end past them. The
// entry after last has the given term, and names crc as the checksum of its predecessor. The lost frames stood before
// offset end of the last segment.
func (r *recovery) lose(last uint64, crc uint32, term uint64, end int64) {
	b := r.b
	first := b.lastIndex + 1
	if last >= first {
		s := b.segs[len(b.segs)-1]
		b.addCorruptRange(event.CorruptRange{Bucket: b.opts.Bucket, File: r.corruptRange.file, Offset: r.corruptRange.offset,
			Reason: r.corruptRange.reason.Error(), First: first, Last: last,
			Behind: beforeFrame(s, end&^(segment.FrameAlign-1)), Accepted: b.accepted.Has(first, last)})
		b.opts.Hooks.Observe(&fact.EntriesLost{Bucket: b.opts.Bucket, First: first, Last: last})
		b.opts.Hooks.Sometimes("recovery: stepped over corruption")
		for range last - b.lastIndex {
			s.offsets = append(s.offsets, uint32(s.end/segment.FrameAlign))
		}
		b.appliedSeg, b.appliedOff = len(b.segs)-1, s.end
		if len(b.terms) == 0 {
			b.terms = append(b.terms, segment.TermRun{First: first, Term: term})
			b.lastTerm = term
		}
	}
	b.lastIndex, b.applied = last, last
	b.lastCRC, b.appliedCRC = crc, crc
	r.corruptRange = nil
}

// skipToSegment continues the log in a later segment file, whose header says how many entries come before it.
func (r *recovery) skipToSegment(number uint64) (over bool, err error) {
	b := r.b
	s, err := b.openSegment(number, r.openFlag())
	if err != nil {
		return false, err
	}
	scan, err := r.rescan(s)
	if err != nil {
		return false, errors.Join(err, s.close())
	}
	h, size, flaw, err := scan.Header()
	if err != nil {
		return false, errors.Join(err, s.close())
	}
	s.length = scan.Size()
	goesBack := h.Base <= b.lastIndex || h.PrevTerm < b.lastTerm
	skipsUncommitted := h.Base-1 > r.commitIndex
	if flaw == nil && (goesBack || skipsUncommitted) {
		return false, errors.Join(r.freezeAtEnd(), s.close())
	}
	if n := len(b.segs); n > 0 {
		b.segs[n-1].end = b.segs[n-1].length // what is corrupt there stays as it is
	}
	for len(b.segs) < int(number)-1 {
		b.addMissingSegment()
	}
	if flaw != nil {
		whole, err := r.headerIsDerivable(s, scan)
		if err != nil {
			return false, errors.Join(err, s.close())
		}
		if !whole && segment.Foreign(flaw) {
			return false, errors.Join(corrupt(s.name(), 0, flaw.Error()), s.close())
		}
		size = s.start
		if whole {
			b.report.Derived = append(b.report.Derived, s.name())
		} else {
			size = segment.HeaderSize + segment.TableSize(0)
			s.headerIsCorrupt = true
		}
	} else {
		if h.Base > b.lastIndex+1 {
			// The previous file may be truncated or gone, and readers may hold positions in its missing part.
			r.lose(h.Base-1, h.PrevCRC, h.PrevTerm, size+b.opts.SegmentSize)
			if b.terms[len(b.terms)-1].Term < h.PrevTerm { // no frame shows that term if the next one is lost, too
				b.terms = append(b.terms, segment.TermRun{First: h.Base - 1, Term: h.PrevTerm})
			}
		}
		if !b.sequencesContinue(h.NextSequences, false) {
			return false, errors.Join(corrupt(s.name(), 0, "the segment's table of sequences does not continue the log"),
				s.close())
		}
		b.sequencesContinue(h.NextSequences, true)
		r.corruptRange, b.lastTerm = nil, h.PrevTerm
	}
	s.begin(b.lastIndex + 1)
	s.start, s.end = size, size
	b.segs = append(b.segs, s)
	r.scanner = scan
	return true, nil
}

// addMissingSegment adds a segment whose file is lost.
func (b *Bucket) addMissingSegment() {
	s := b.newLogFile(nil, uint64(len(b.segs))+1)
	s.begin(b.lastIndex + 1)
	b.segs = append(b.segs, s)
}

// freezeAtEnd freezes the bucket because its log can't be continued safely: acknowledged entries may be missing at the
// end, and their number is unknown. If no entry can be served at all, it returns the corruption as an error.
func (r *recovery) freezeAtEnd() error {
	b := r.b
	if !b.index.KeepWhole() {
		return errIndexMismatch
	}
	cr := event.CorruptRange{
		Bucket: b.opts.Bucket, File: r.corruptRange.file, Offset: r.corruptRange.offset,
		Reason: r.corruptRange.reason.Error(),
		First:  b.lastIndex + 1, Behind: b.End(),
	}
	if b.applied == 0 {
		return cr.Corruption() // there is nothing to serve
	}
	b.addCorruptRange(cr)
	b.state.state.Commit = b.applied
	b.freeze(errFrozen(&cr))
	return nil
}

// checkState decides what to do if raft.state is lost, or is older than the log.
//
// A replica with other voters can't continue without raft.state, because it could vote twice in one term. The vote of a
// single voter binds nobody, and the log supplies the rest: the term of the last frame, and a commit index. But
// raft.state is also a witness of where the log ends. So it is rebuilt only if the log ends with reserved space, which
// proves that no later segment is missing: all segments but the last end with their last frame.
func (r *recovery) checkState() error {
	b := r.b
	f := &b.state
	var why string
	switch {
	case !r.stateFound && b.lastIndex == 0 && !r.framesAfterEnd:
		if b.replicated() && b.opts.Existing {
			return corrupt(f.name, 0, "no slot is valid, and the replica may have voted")
		}
		return nil // a new bucket
	case b.replicated() && len(b.segs) > 0 && b.segs[len(b.segs)-1].headerIsCorrupt:
		// The next segment would begin early, and all later frames would have other places than on the other replicas.
		r.corruptRange = &logEnd{
			file:   b.segs[len(b.segs)-1].name(),
			reason: errors.New("header and first frame are corrupt, and nobody knows how much room is left in the segment"),
		}
		return r.freezeAtEnd()
	case !r.stateFound:
		why = "no slot is valid, but the log has entries"
	case r.savedState.Term < b.lastTerm:
		why = fmt.Sprintf("its term %d is below the log's %d", r.savedState.Term, b.lastTerm)
	default:
		f.state.Commit = min(max(r.savedState.Commit, r.commitIndex), b.lastIndex)
		return nil
	}
	if b.replicated() {
		r.corruptRange = &logEnd{file: f.name, reason: fmt.Errorf("%s, and the replica must not vote again", why)}
		return r.freezeAtEnd()
	}
	if r.zerosAtEnd && !r.framesAfterEnd && r.dirtyEnd <= b.segs[len(b.segs)-1].end {
		r.stateLost = true
		f.state = segment.State{Term: max(b.lastTerm, b.opts.RestoredAt), Commit: min(r.commitIndex, b.lastIndex)}
		b.opts.Hooks.Sometimes("recovery: raft.state rebuilt")
		return nil
	}
	r.corruptRange = &logEnd{file: f.name, reason: fmt.Errorf("%s, and nothing else proves where the log ends", why)}
	return r.freezeAtEnd()
}
