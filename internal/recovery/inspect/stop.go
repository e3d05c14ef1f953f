package inspect

import (
	"errors"
	"math"
	"slices"

	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/vfs"
)

// stop is called where no valid frame continues the log: at offset off of the segment at. s is the same segment, or nil
// if its file is missing. stop decides whether the log ends there, goes on in the next segment, or is corrupt. After
// corruption it sets l.segment and l.offset to where the log goes on. again says that a server has meanwhile written
// what was missing, so the caller reads the same place again.
func (l *Log) stop(v Visitor, s, at *Segment, off int64, flaw error) (again bool, err error) {
	inside := s != nil && off > 0
	ends := flaw == segment.ErrEnd
	if inside {
		if ok, err := l.nextContinues(ends); err != nil || ok {
			return false, err
		}
	}
	if err := l.findCommit(s, off); err != nil {
		return false, err
	}
	if l.Commit <= l.last.Index && !segment.Foreign(flaw) {
		foreign, err := l.nextIsForeign()
		l.done = !foreign // a foreign file must still be reported
		if err != nil || foreign {
			return false, err
		}
		return false, l.checkSynced(v, at, off, flaw)
	}
	// The frame that proves corruption may have been written after this place was read, so read the place once more.
	if again, err := l.isThereNow(s, at.Number, off); err != nil || again {
		return again, err
	}
	if inside {
		if ok, err := l.nextContinues(ends); err != nil || ok {
			return false, err
		}
	}
	if ended, err := l.endIfReplaced(); err != nil || ended {
		return false, err
	}
	d := l.corruptionAt(at, off, flaw)
	resume := func(number uint64, off int64, index uint64, prev uint32) {
		d.Next, d.To = number, off
		d.Last, d.NextCRC = index-1, prev
	}
	if s != nil {
		if err := l.findFrame(s, off, resume); err != nil {
			return false, err
		}
		to := s.Size
		if d.Next > 0 {
			to = d.To
		}
		if err := l.findProof(s, off, to); err != nil {
			return false, err
		}
	}
	for d.Next == 0 && len(l.files) > 0 {
		if err := l.findSegment(l.files[0], resume); err != nil {
			return false, err
		}
		if d.Next == 0 {
			l.files = l.files[1:]
		}
	}
	l.explainCleanEnd(d, flaw)
	given := d.Next > 0 && d.Missing() > 0 && l.accepted.Has(d.First, d.Last)
	l.givenUp = given && (l.givenUp || !l.corruptRanges)
	if !given {
		if err := v.Corruption(d); err != nil {
			return false, err
		}
	}
	if d.Next == 0 {
		l.done = true
		return false, nil
	}
	l.corruptRanges = l.corruptRanges || d.Missing() > 0
	l.last.Index, l.last.CRC = d.Last, d.NextCRC
	l.segment, l.offset = d.Next, d.To
	return false, nil
}

// corruptionAt returns the corruption of a log that stops at an offset of a segment, and does not go on.
func (l *Log) corruptionAt(at *Segment, off int64, flaw error) *Corruption {
	return &Corruption{CorruptionError: event.CorruptionError{File: at.Name, Offset: off, Reason: flaw.Error()},
		Segment: at.Number, From: off, First: l.last.Index + 1, PrevCRC: l.last.CRC, Last: l.Commit,
		Foreign: flaw == segment.ErrForeign}
}

// explainCleanEnd gives d a better reason than flaw if there is no trace of a frame where the log stops.
func (l *Log) explainCleanEnd(d *Corruption, flaw error) {
	ends := flaw == segment.ErrEnd
	isFull := ends && d.From > l.identity.SegmentSize*7/8
	endsCleanly := d.From > 0 && (flaw == segment.ErrZeros || ends)
	if endsCleanly && d.Next == 0 && !isFull {
		d.Reason = "the log ends, but it went on: here, or in segments that are missing"
	} else if endsCleanly && d.Next != d.Segment && d.Next != d.Segment+1 {
		// The segment ends with its last frame, as it should, and the next segment is missing.
		d.File, d.Offset = SegmentPath(l.Bucket, d.Segment+1), 0
		d.Reason = errMissing.Error()
	}
}

// checkSynced reports the end of a log as corruption if the next entry was synced, although it is not known to be
// committed. Recovery freezes the bucket there, because a leader may have counted on the entry.
func (l *Log) checkSynced(v Visitor, at *Segment, off int64, flaw error) error {
	if lacks, err := l.lacksSynced(); err != nil || !lacks {
		return err
	}
	d := l.corruptionAt(at, off, flaw)
	d.Last = l.State.Batch.Durable(l.Commit)
	d.Uncommitted = true
	l.explainCleanEnd(d, flaw)
	return v.Corruption(d)
}

// isThereNow reports whether a server has meanwhile written a frame that continues the log at offset off. If s is nil,
// the segment was missing, and isThereNow reports whether the file exists now.
func (l *Log) isThereNow(s *Segment, number uint64, off int64) (bool, error) {
	if s != nil && off == 0 {
		return false, nil // begin has read the header again already
	}
	f, now, err := l.open(number)
	if err != nil {
		return false, unlessMissing(err)
	}
	if s == nil {
		l.files = slices.Insert(l.files, 0, number)
		return true, f.Close()
	}
	fr, flaw, err := now.scan.Frame(off)
	return l.continues(&fr, flaw) == nil, errors.Join(err, f.Close())
}

// unlessMissing returns err unless it says that a file is missing: a server may have removed it
// since the directory was read.
func unlessMissing(err error) error {
	if errors.Is(err, vfs.ErrNotExist) {
		return nil
	}
	return err
}

// nextContinues reports whether the next segment file continues the log, even if its header is corrupt. ends says that
// the present file ends exactly behind its last frame, as a finished segment does. Any corruption then lies in the next
// segment.
func (l *Log) nextContinues(ends bool) (bool, error) {
	if len(l.files) == 0 || l.files[0] != l.segment+1 {
		return false, nil
	}
	f, s, err := l.open(l.files[0])
	if err != nil {
		return false, unlessMissing(err)
	}
	h, _, flaw, err := s.scan.Header()
	ok := flaw == nil && l.isNamedBy(&h)
	isInvalid := err == nil && flaw != nil
	isBlank := flaw == segment.ErrZeros || flaw == segment.ErrEnd
	if isInvalid && ends {
		ok = true
	} else if isInvalid && !isBlank {
		var start int64
		start, err = l.firstFrame(s)
		ok = start > 0
	}
	return ok, errors.Join(err, f.Close())
}

// nextIsForeign reports whether the next segment file belongs to another store, bucket or segment number.
func (l *Log) nextIsForeign() (bool, error) {
	if len(l.files) == 0 {
		return false, nil
	}
	f, s, err := l.open(l.files[0])
	if err != nil {
		return false, unlessMissing(err)
	}
	_, _, flaw, err := s.scan.Header()
	return segment.Foreign(flaw), errors.Join(err, f.Close())
}

// firstFrame returns the offset of the frame that continues the log in a segment whose header is corrupt. It returns 0
// if no such frame stands at an offset where the header's table of sequences can end.
func (l *Log) firstFrame(s *Segment) (start int64, err error) {
	last := segment.HeaderSize + segment.TableSize(len(l.next))
	_, err = s.scan.Search(segment.HeaderSize+segment.TableSize(0), func(off int64, index uint64) bool {
		return index == l.last.Index+1 && off <= last
	},
		func(off int64, f segment.Frame) bool {
			if l.last.IsContinuedBy(&f) {
				start = off
			}
			return start == 0
		})
	return start, err
}

// findFrame searches a segment for the next valid frame, and passes it to resume. stop is the offset at which the log
// has stopped, or 0 if the log has stopped in an earlier segment.
func (l *Log) findFrame(s *Segment, stop int64, resume func(uint64, int64, uint64, uint32)) error {
	next := l.last.Index + 1
	earliest := segment.HeaderSize + segment.TableSize(0)
	f, off, err := s.scan.Resume(max(stop, earliest), next, l.last.Term, l.last.CRC,
		func(off int64, index uint64) bool {
			if index-1 > l.Commit {
				return false
			}
			return stop == 0 || off > stop && index-next <= uint64((off-s.Start)/segment.FrameMin)
		})
	if off > 0 {
		resume(s.Number, off, f.Entry.Index, f.PrevCRC)
	}
	return err
}

// findSegment calls resume if the log goes on in the segment with the given number.
func (l *Log) findSegment(number uint64, resume func(uint64, int64, uint64, uint32)) error {
	f, s, err := l.open(number)
	if err != nil {
		return unlessMissing(err)
	}
	h, _, flaw, err := s.scan.Header()
	switch {
	case err != nil:
	case flaw == nil && h.Base > l.last.Index:
		resume(number, 0, h.Base, h.PrevCRC)
	case flaw != nil:
		err = l.findFrame(s, 0, resume)
	}
	return errors.Join(err, f.Close())
}

// findCommit searches behind the apparent end of the log for frames that name a higher commit index. Such a frame
// proves that the log is corrupt and does not end here. s is the segment in which the log stops, or nil if the file is
// missing.
func (l *Log) findCommit(s *Segment, off int64) error {
	if l.Commit > l.last.Index || l.searched {
		return nil
	}
	l.searched = true
	known := l.Commit
	if err := l.searchBehind(s, off); err != nil {
		return err
	}
	return l.confirmCommit(known)
}

// searchBehind calls findProof for the rest of the segment s, if that is not nil, and for all later segments.
func (l *Log) searchBehind(s *Segment, off int64) error {
	if s != nil {
		if err := l.findProof(s, off, s.Size); err != nil {
			return err
		}
	}
	for _, number := range l.files {
		f, later, err := l.open(number)
		if errors.Is(err, vfs.ErrNotExist) {
			continue
		}
		if err != nil {
			return err
		}
		if err := errors.Join(l.findProof(later, 0, later.Size), f.Close()); err != nil {
			return err
		}
	}
	return nil
}

// findProof looks for frames between two offsets of a segment that name a higher commit index.
func (l *Log) findProof(s *Segment, from, to int64) error {
	proven, err := s.scan.Proven(from, to, l.State.Batch)
	l.Commit = max(l.Commit, proven)
	return err
}

// checkState compares raft.state with the log, after the whole log was read.
func (l *Log) checkState(v Visitor) error {
	if l.checked {
		return nil
	}
	l.checked = true
	st, err := ReadState(l.fs, l.identity, l.Bucket) // a server may have written it meanwhile
	if err != nil {
		return err
	}
	last := l.last.Index
	if !st.Valid && last == 0 { // the first frame may be corrupt, too
		if last, _, err = LastFrame(l.fs, l.identity, l.Bucket, math.MaxUint64); unlessMissing(err) != nil {
			return err
		}
	}
	d := &Corruption{CorruptionError: event.CorruptionError{File: StatePath(l.Bucket)}}
	switch {
	case !st.Exists && (l.identity.Complete || last > 0):
		d.Reason = "the file is missing"
	case !st.Valid && last > 0:
		d.Reason = "no slot is valid, but the log has entries"
	case !st.Valid && l.identity.Complete && l.identity.HasPeers():
		d.Reason = "no slot is valid, and the replica may have voted"
	case st.Valid && st.Term < l.last.Term:
		d.Reason = "its term is below that of the log"
	default:
		l.State = st
		return nil
	}
	return v.Corruption(d)
}
