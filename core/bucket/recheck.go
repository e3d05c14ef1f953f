package bucket

import (
	"errors"
	"fmt"

	"sierradb/core/event"
	"sierradb/core/segment"
)

// rereadEnd reads the bytes at X (see recovery) again, from the medium. A read can return wrong bytes although the
// right bytes are stored. Reporting corruption then would make an operator restore a backup for nothing, and cutting
// the log would lose acknowledged entries.
func (r *recovery) rereadEnd() error {
	b := r.b
	if n := len(b.segs); n > 0 {
		s := b.segs[n-1]
		scan, err := r.rescan(s)
		if err != nil {
			return err
		}
		f, flaw, err := scan.Frame(s.end)
		if err != nil {
			return err
		}
		if r.continues(s, f, flaw) == nil {
			return unstableRead(s.name(), s.end)
		}
		r.scanner = scan
	}
	if rest := r.filesAfterLog(); len(rest) > 0 && rest[0] == uint64(len(b.segs))+1 {
		return r.recheckNextSegment(rest[0])
	}
	return nil
}

// recheck searches a second time for frames after X that prove corruption, before anything is cut:
// a bad read may have hidden them.
func (r *recovery) recheck() error {
	if n := len(r.b.segs); n > 0 {
		scan, err := r.rescan(r.b.segs[n-1])
		if err != nil {
			return err
		}
		r.scanner = scan
	}
	if err := r.findCommitIndex(); err != nil {
		return err
	}
	if r.commitIndex > r.b.lastIndex || r.nextIsMisfiled() {
		return unstableRead(r.end.file, r.end.offset) // the first search saw no proof
	}
	return nil
}

// recheckNextSegment reads the start of the next segment file again. Its header and first
// frame must still not continue the log.
func (r *recovery) recheckNextSegment(number uint64) (err error) {
	b := r.b
	s, err := b.openSegment(number, r.openFlag())
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.close()) }()
	scan, err := r.rescan(s)
	if err != nil {
		return err
	}
	h, size, flaw, err := scan.Header()
	if err != nil || flaw != nil {
		return err
	}
	if !b.tail().IsNamedBy(&h) || !b.sequencesContinue(h.NextSequences, false) {
		return nil
	}
	s.start, s.end = size, size
	f, flaw, err := scan.Frame(size)
	if err == nil && r.continues(s, f, flaw) == nil {
		err = unstableRead(s.name(), size)
	}
	return err
}

// rescan returns a scanner that reads a file again from the medium.
func (r *recovery) rescan(s *logFile) (*segment.Scanner, error) {
	if err := s.file().Evict(); err != nil {
		return nil, fmt.Errorf("evict %s: %w", s.name(), err)
	}
	return segment.NewScanner(s.reader(), int64(segment.FrameHead+r.b.DataMax()))
}

// unstableRead returns the error for bytes that differ between two reads.
func unstableRead(file string, off int64) error {
	return fmt.Errorf("%w: %s reads differently twice at offset %d: the disk, its cable or the memory is failing",
		event.ErrUnavailable, file, off)
}
