package segment

// Resume finds where a log goes on in the file after corruption at offset from, where entry want should
// stand: at the first whole frame whose index and offset likely accepts, and whose term is not below the
// one given. It returns the frame, without its data, and its offset, or 0 if there is none.
//
// If the head of the corrupt frame is whole, it says where the next one stands. Else the prev of the frame
// found can't be compared, and a disk may have put a write into a wrong place. Then a later run of frames
// has lower indexes, and one of the two is misplaced. If it is the later one, the space where it belongs is
// still blank, before the other.
//
// A frame that continues the one with checksum prev, and that a later term follows, is right wherever it stands: a
// server has gone on there.
func (s *Scanner) Resume(
	from int64, want, term uint64, prev uint32, likely func(off int64, index uint64) bool,
) (next Frame, at int64, err error) {
	f, off, err := s.behind(from)
	if err != nil || off > 0 && f.Entry.Index == want+1 && f.Entry.Term >= term && likely(off, want+1) {
		return f, off, err
	}
	var best run
	after := 0         // frames with higher indexes behind best
	passed := int64(0) // the end of the last run that seems misplaced
	_, searchErr := s.Search(from, func(off int64, index uint64) bool {
		if at > 0 {
			return off >= max(best.end, passed) && index >= want && (index < best.first || index > best.last)
		}
		return index >= want && likely(off, index)
	}, func(off int64, f Frame) bool {
		if f.Entry.Term < term {
			return true
		}
		if at > 0 && f.Entry.Index > best.last {
			// It seems that the log goes on after best. But this frame may be misplaced, too.
			after++
			return after < runMax
		}
		f.Entry.Data = nil
		found := run{}
		misplaced := false
		wentOn := false
		if (Tail{Index: want - 1, CRC: prev}).IsContinuedBy(&f) {
			if found, err = s.follow(off, f, 0); err != nil {
				return false
			}
			wentOn = found.term > f.Entry.Term
		}
		if found, err = s.follow(off, f, best.first); err == nil && at > 0 && !wentOn {
			earliest := from + int64(found.first-want)*FrameMin // the entries before it need room, too
			if misplaced, err = s.hasZeros(earliest, best.start, found.end-found.start); misplaced {
				misplaced, err = s.lacksRoomFor(found, best)
			}
		}
		if err != nil || misplaced { // a payload may have those zeros, so a later run can still show that best is wrong
			passed = found.end
			return err == nil
		}
		next = f
		at = off
		best = found
		after = 0
		if wentOn {
			return false
		}
		return best.last-best.first < runMax
	})
	if err == nil {
		err = searchErr
	}
	return next, at, err
}

// Proven returns up to which entry the whole frames between two offsets prove that entries were durable, if the
// log stops before them, or 0. last is the batch that was written last. Frames in corrupt bytes belong elsewhere:
// a disk has put a write into a wrong place. But what they say of others is true all the same.
func (s *Scanner) Proven(from, to int64, last Batch) (commit uint64, err error) {
	_, err = s.Search(from, func(off int64, index uint64) bool {
		return off >= to || index > commit
	}, func(off int64, f Frame) bool {
		if h, err := DecodeHead(f.Entry.Index, f.Entry.Data); err == nil && f.Entry.Kind == Transaction && off < to {
			commit = max(commit, last.Proof(f.Entry.Index, h.Commit))
		}
		return off < to
	})
	return commit, err
}

// behind returns the frame right behind the corrupt one at off, without its data, and its offset, or 0 if
// the two don't belong together: the next frame repeats the checksum that stands in this one's head.
func (s *Scanner) behind(off int64) (next Frame, at int64, err error) {
	head, err := s.Bytes(off, FrameHead)
	if err != nil || len(head) < FrameHead {
		return next, 0, err
	}
	size, flaw := frameSizeAt(head, s.limit)
	if flaw != nil {
		return next, 0, nil
	}
	crc := FrameCRC(head)
	next, flaw, err = s.Frame(off + size)
	if err != nil || flaw != nil || next.PrevCRC != crc {
		return Frame{}, 0, err
	}
	next.Entry.Data = nil
	return next, off + size, nil
}

// run is a run of frames that continue each other.
type run struct {
	first, last uint64 // indexes of its entries
	start, end  int64  // offsets in the file
	term        uint64 // of its last entry
	crc         uint32 // of its last frame
}

// runMax is how far a run is followed. The longest misplaced one is that of a single write.
const runMax = 1024

// follow follows the frames from f on, which is at off, up to the entry before the given one.
func (s *Scanner) follow(off int64, f Frame, before uint64) (run, error) {
	found := run{first: f.Entry.Index, last: f.Entry.Index, start: off, end: off + f.Size, term: f.Entry.Term, crc: f.CRC}
	for found.last-found.first < runMax && found.last+1 != before {
		next, flaw, err := s.Frame(found.end)
		if err != nil || flaw != nil || !f.Tail().IsContinuedBy(&next) {
			return found, err
		}
		found.last++
		found.term, found.crc = next.Entry.Term, next.CRC
		found.end += next.Size
		f = next
	}
	return found, nil
}

// lacksRoomFor returns false if the log shows that run b belongs right behind run a: the frame that continues b stands
// as far behind a as b is long. Zeros before b are then those of a payload, or of another lost write.
func (s *Scanner) lacksRoomFor(a, b run) (bool, error) {
	if a.last+1 != b.first {
		return true, nil
	}
	next, flaw, err := s.Frame(a.end + b.end - b.start)
	return flaw != nil || !Tail{Index: b.last, Term: b.term, CRC: b.crc}.IsContinuedBy(&next), err
}

// hasZeros says whether n zeros stand in a row between two offsets.
func (s *Scanner) hasZeros(from, to, n int64) (bool, error) {
	for zeros := int64(0); from < to; {
		b, err := s.Bytes(from, int(min(to-from, Lookahead)))
		if err != nil || len(b) == 0 {
			return false, err
		}
		for _, c := range b {
			zeros++
			if c != 0 {
				zeros = 0
			}
			if zeros == n {
				return true, nil
			}
		}
		from += int64(len(b))
	}
	return false, nil
}
