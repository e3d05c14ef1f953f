package bucket

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"sierradb/core/event"
	"sierradb/core/segment"
)

// End returns the place behind the last applied entry.
func (b *Bucket) End() event.Place {
	switch n := len(b.corruptRanges); {
	case b.applied == 0:
		return event.Place{}
	case n > 0 && b.corruptRanges[n-1].Last == b.applied:
		return b.corruptRanges[n-1].Behind
	}
	return event.Place{Segment: b.segs[b.appliedSeg].number, Offset: b.appliedOff, Item: math.MaxUint16, CRC: b.appliedCRC}
}

// beforeFrame returns the place behind everything that stands before the frame at an offset.
func beforeFrame(s *logFile, off int64) event.Place {
	return event.Place{Segment: s.number, Offset: max(0, off-segment.FrameAlign), Item: math.MaxUint16}
}

// Behind returns the place behind the lost entries that an error is about, or false if it is about something else.
// Events that are not lost come before that place if they come before those entries. If nobody knows in which of
// several corrupt ranges an event was lost, it is the first one that ends behind a reader's place.
func (b *Bucket) Behind(lost error, reader event.Place) (event.Place, bool) {
	var corruption *event.CorruptionError
	if len(b.corruptRanges) == 0 || !errors.As(lost, &corruption) {
		return event.Place{}, false
	}
	i := slices.IndexFunc(b.corruptRanges, func(cr event.CorruptRange) bool {
		// Several ranges may begin at the same place.
		return cr.File == corruption.File && cr.Offset == corruption.Offset && *cr.Corruption() == *corruption
	})
	if i < 0 {
		return event.Place{}, false
	}
	if several := (*severalCorruptRanges)(nil); errors.As(lost, &several) {
		for i < several.last && b.corruptRanges[i].Behind.Compare(reader) <= 0 {
			i++
		}
	}
	return b.corruptRanges[i].Behind, true
}

// CheckPlace returns an error that wraps [event.ErrWrongPosition] if a reader's place comes from another history of the
// log, for example from before a restore.
func (b *Bucket) CheckPlace(p event.Place) error {
	if p.Segment == 0 {
		return nil
	}
	if end := b.End(); p.Segment < end.Segment || p.Segment == end.Segment && p.Offset <= end.Offset {
		same, err := b.hasFrame(p)
		if same || err != nil {
			return err
		}
	} else if b.frozen != nil {
		return nil // nothing comes behind it before the log is repaired
	}
	return fmt.Errorf("%w: events before this position are not in this store, which was restored from an older "+
		"backup or has given them up: EPREAD or EREAD with RESUME says which are lost and continues with the new ones; "+
		"or begin with FROM 0", event.ErrWrongPosition)
}

// hasFrame says whether the frame at a place has the place's checksum. A corrupt frame can't be compared, and counts as
// a match.
func (b *Bucket) hasFrame(p event.Place) (bool, error) {
	s := b.segs[p.Segment-1]
	if s.isLost() {
		return true, nil
	}
	if p.CRC == 0 {
		return true, b.checkSkipping(s, p)
	}
	if crc, err := s.reader().With(b.attempt).CRC(p.Offset); err == nil && crc == p.CRC {
		return true, b.checkNotPassed(s, p)
	} else if err != nil && !errors.Is(err, event.ErrCorrupt) {
		return false, err
	}
	if s.moved {
		return false, misplaced(s, p)
	}
	if p.Offset >= s.end { // the log went on there before it was lost, or in another history
		isHere := func(cr event.CorruptRange) bool { return cr.Behind.Segment == p.Segment }
		endsHere := func(cr event.CorruptRange) bool { return isHere(cr) && cr.Last >= s.nextIndex()-1 }
		if slices.ContainsFunc(b.corruptRanges, isHere) && !slices.ContainsFunc(b.corruptRanges, endsHere) {
			return false, misplaced(s, p) // the last frames of the segment may have moved forward
		}
		return slices.ContainsFunc(b.corruptRanges, endsHere), nil
	}
	entry, off, err := b.lastBefore(int(p.Segment)-1, p.Offset+1)
	if err != nil || off > p.Offset {
		return off >= s.start && p.Offset >= s.start, err // among lost entries
	}
	same, err := b.leadsTo(p, entry, off)
	if errors.Is(err, event.ErrCorrupt) { // a bad read must not let a position of another history pass
		same, err = b.leadsTo(p, entry, off)
	}
	var flaw *unreadableEntry
	if errors.As(err, &flaw) {
		return b.passesFlaw(s, p, flaw)
	} else if errors.Is(err, event.ErrCorrupt) {
		return true, nil
	}
	return same, err
}

// unreadableEntry says that an entry is not at the offset where the one before it ends.
type unreadableEntry struct {
	entry  uint64
	offset int64
	error
}

func (e *unreadableEntry) Unwrap() error { return e.error }

// passesFlaw lets a place behind an unreadable entry count as a match, unless the log goes on with that very entry at a
// later offset. A start that relies on the index has not seen that frames stand in wrong places.
func (b *Bucket) passesFlaw(s *logFile, p event.Place, flaw *unreadableEntry) (bool, error) {
	scan, err := segment.NewScanner(s.reader(), int64(segment.FrameHead+b.DataMax()))
	if err != nil {
		return false, err
	}
	hasMoved := false
	isLater := func(_ int64, index uint64) bool { return index >= flaw.entry && index <= b.lastIndex }
	_, err = scan.Search(flaw.offset+segment.FrameAlign, isLater, func(off int64, f segment.Frame) bool {
		hasMoved = off < s.end && f.Entry.Index == flaw.entry
		return false
	})
	if hasMoved {
		return false, misplaced(s, p)
	} else if err != nil && !errors.Is(err, event.ErrCorrupt) {
		return false, err
	}
	return true, nil
}

// misplaced refuses a place from which a reader would miss events, or get them again.
func misplaced(s *logFile, p event.Place) error {
	return corrupt(s.name(), p.Offset, "frames stand in wrong places, so the position is not found")
}

// checkSkipping checks a place that skips corruption, and so has no checksum. Where frames have moved, it refuses the
// places that the log would not offer now.
func (b *Bucket) checkSkipping(s *logFile, p event.Place) error {
	if !s.moved || slices.ContainsFunc(b.corruptRanges, func(cr event.CorruptRange) bool { return cr.Behind == p }) {
		return nil
	}
	_, off, err := b.lastBefore(int(p.Segment)-1, p.Offset+1)
	if err == nil && off < p.Offset {
		return misplaced(s, p)
	}
	return err
}

// checkNotPassed refuses the place of an intact frame that recovery counts as lost, because the disk has put later
// entries before that frame.
func (b *Bucket) checkNotPassed(s *logFile, p event.Place) error {
	var lost uint64 // the last entry that is lost before p in this segment
	for _, cr := range b.corruptRanges {
		if cr.Behind.Segment == p.Segment && cr.Behind.Offset < p.Offset {
			lost = cr.Last
		}
	}
	if lost == 0 {
		return nil
	}
	scan, err := segment.NewScanner(s.reader(), int64(segment.FrameHead+b.DataMax()))
	if err != nil {
		return err
	}
	f, flaw, err := scan.Frame(p.Offset)
	if err == nil && flaw == nil && f.Entry.Index <= lost {
		return misplaced(s, p)
	}
	return err
}

// leadsTo reads frames from the medium, beginning with that of entry at off. It says whether a frame begins at p and
// has the checksum of p.
func (b *Bucket) leadsTo(p event.Place, entry uint64, off int64) (bool, error) {
	s := b.segs[p.Segment-1]
	if err := s.file().Evict(); err != nil {
		return false, err
	}
	scan, err := segment.NewScanner(s.reader(), int64(segment.FrameHead+b.DataMax()))
	if err != nil {
		return false, err
	}
	for ; off <= p.Offset; entry++ {
		f, flaw, err := scan.Frame(off)
		if err != nil {
			return false, err
		}
		if flaw != nil || f.Entry.Index != entry {
			why := corrupt(s.name(), off, fmt.Sprintf("entry %d can't be read", entry))
			return false, &unreadableEntry{entry, off, why}
		}
		if off == p.Offset {
			return f.CRC == p.CRC, nil
		}
		off += f.Size
	}
	return false, nil // no frame begins there
}
