package bucket

import (
	"errors"
	"slices"

	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/vfs"
)

// classifyEnd decides why the log ends at X (see recovery): because a crash tore what follows, or because acknowledged
// bytes are corrupt.
func (r *recovery) classifyEnd() (corrupt bool, err error) {
	next := r.b.lastIndex + 1
	r.misfiled, r.dirtyEnd, r.bytesLater = nil, 0, false // what followed an earlier X may be part of the log by now
	if r.commitIndex < next {
		err = r.findCommitIndex()
	}
	return r.wasDurable(next) || r.nextIsMisfiled(), err
}

// nextIsMisfiled says whether the first segment file after the log belongs to another bucket, segment number or store.
// No crash puts such a file there, so it is a sign of corruption, with two exceptions.
//
// A misfiled segment further on does not count: the file before it holds only reserved space, so the log never reached
// the misfiled file. And no misfiled segment counts once raft.state records that the end of the log is lost, because
// the other replicas then supply the missing entries.
func (r *recovery) nextIsMisfiled() bool {
	noted := r.b.replicated() && r.savedState.Lost && r.savedState.Amnesia == r.savedState.Term
	return len(r.misfiled) > 0 && r.misfiled[0] == r.filesAfterLog()[0] && !noted
}

// wasDurable says whether entry i is known to have been durable on this node: the entry is committed, or the batch note
// in raft.state says that all entries up to a later one were synced.
func (r *recovery) wasDurable(i uint64) bool {
	return i <= r.savedState.Batch.Durable(r.commitIndex)
}

// findCommitIndex searches after X for valid frames that name a commit index of at least X's index. Such a frame proves
// that the entry at X was committed, and that the entry was durable on this node unless both were written in the same
// batch. A frame counts only if there is room for all entries between X and the frame. The search ends when all entries
// between X and the first valid frame are known to be committed.
func (r *recovery) findCommitIndex() error {
	b := r.b
	next := b.lastIndex + 1
	framesIn := func(bytes int64) uint64 { return uint64(bytes / segment.FrameMin) }
	var first uint64 // index of the first frame after X
	done := func() bool { return first > 0 && r.commitIndex >= max(next, first-1) }
	search := func(scan *segment.Scanner, from int64, entriesBefore uint64) (int64, error) {
		return scan.Search(from, func(off int64, index uint64) bool {
			return index > next && index-next <= entriesBefore+framesIn(off-from)
		}, func(off int64, f segment.Frame) bool {
			r.framesAfterEnd = true
			if first == 0 {
				first = f.Entry.Index
			}
			h, err := segment.DecodeHead(f.Entry.Index, f.Entry.Data)
			proof := r.savedState.Batch.Proof(f.Entry.Index, h.Commit)
			if f.Entry.Kind == segment.Transaction && err == nil && proof >= next {
				r.commitIndex = max(r.commitIndex, proof)
			}
			return !done()
		})
	}
	var entriesBefore uint64
	if n := len(b.segs); n > 0 {
		s := b.segs[n-1]
		end, err := search(r.scanner, s.end, 0)
		if err != nil || done() {
			return err
		}
		r.dirtyEnd = max(r.dirtyEnd, end) // the second search may see less
		entriesBefore = framesIn(b.opts.SegmentSize + s.start - s.end)
	}
	for _, number := range r.filesAfterLog() {
		s, err := b.openSegment(number, vfs.Read)
		if err != nil {
			return err
		}
		err = r.searchSegment(s, func(scan *segment.Scanner) error {
			end, err := search(scan, 0, entriesBefore+framesIn(b.opts.SegmentSize)*(number-uint64(len(b.segs))-1))
			r.bytesLater = r.bytesLater || end > 0
			return err
		})
		if err != nil || done() {
			return err
		}
	}
	return nil
}

// searchSegment runs search on a segment file that is not part of the log, and closes the file. A misfiled segment is
// added to r.misfiled instead.
func (r *recovery) searchSegment(s *logFile, search func(*segment.Scanner) error) error {
	err := s.file().Evict()
	if err == nil {
		var scan *segment.Scanner
		if scan, err = segment.NewScanner(s.reader(), int64(segment.FrameHead+r.b.DataMax())); err == nil {
			_, _, flaw, headerErr := scan.Header()
			switch err = headerErr; {
			case err != nil:
			case flaw == segment.ErrForeign:
				r.misfiled = append(r.misfiled, s.number)
			case segment.Foreign(flaw):
				err = corrupt(s.name(), 0, flaw.Error())
			default:
				err = search(scan)
			}
		}
	}
	return errors.Join(err, s.close())
}

// filesAfterLog returns the numbers of the segment files that are not, or not yet, part of the log.
func (r *recovery) filesAfterLog() []uint64 {
	i, _ := slices.BinarySearch(r.files, uint64(len(r.b.segs))+1)
	return r.files[i:]
}

func corrupt(file string, off int64, reason string) error {
	return &event.CorruptionError{File: file, Offset: off, Reason: reason}
}
