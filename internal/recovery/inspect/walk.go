package inspect

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/vfs"
)

// Lost is a range of sequences of a partition whose events are lost to corruption.
type Lost struct {
	Partition   event.PartitionID
	First, Last event.Sequence
}

// Step reads the next segment. It returns false at the end of the log. Every call opens and
// closes its file.
func (l *Log) Step(v Visitor) (more bool, err error) {
	if l.endAtCut() {
		return false, l.checkState(v)
	}
	if !l.started {
		l.started, l.segment = true, 1
		if len(l.files) == 0 || l.files[0] != 1 {
			missing := &Segment{Name: SegmentPath(l.Bucket, 1), Number: 1}
			if _, err := l.stop(v, nil, missing, 0, errMissing); err != nil {
				return false, err
			}
		}
	}
	if l.done || len(l.files) == 0 {
		return false, l.checkState(v)
	}
	number := l.files[0]
	f, s, err := l.open(number)
	l.files = l.files[1:]
	if errors.Is(err, vfs.ErrNotExist) {
		// A server has removed the file since it was listed: it was only preallocated, or a crash had torn it.
		_, err := l.stop(v, nil, &Segment{Name: SegmentPath(l.Bucket, number), Number: number}, 0, errMissing)
		return true, err
	}
	if err != nil {
		return false, err
	}
	err = errors.Join(l.read(v, f, s), f.Close())
	return err == nil, err
}

var errMissing = errors.New("the file is missing")

// read reads the frames of a segment.
func (l *Log) read(v Visitor, f vfs.File, s *Segment) error {
	if l.segment != s.Number {
		l.segment, l.offset = s.Number, 0
	}
	if ok, err := l.begin(v, f, s); err != nil || !ok {
		return err
	}
	l.offset = s.Start
	for {
		if l.endAtCut() {
			return nil
		}
		fr, flaw, err := s.scan.Frame(l.offset)
		if err != nil {
			return err
		}
		flaw = l.continues(&fr, flaw)
		if flaw != nil {
			if err := l.rescan(f, s); err != nil {
				return err
			}
			if fr, flaw, err = s.scan.Frame(l.offset); err != nil {
				return err
			}
			flaw = l.continues(&fr, flaw) // a server may have written it meanwhile
		}
		if flaw == nil {
			if err := l.take(v, s, &fr); err != nil {
				return err
			}
			continue
		}
		from := l.offset
		again, err := l.stop(v, s, s, from, flaw)
		if err != nil {
			return err
		}
		if again {
			continue
		}
		if l.done || l.segment != s.Number || l.offset == from {
			return nil
		}
	}
}

// begin reads the header of a segment. It returns false if the segment is not part of the log,
// or if all of it is corrupt.
func (l *Log) begin(v Visitor, f vfs.File, s *Segment) (bool, error) {
	flaw, err := l.readHeader(s)
	if err == nil && flaw != nil {
		if err = l.rescan(f, s); err == nil {
			flaw, err = l.readHeader(s)
		}
	}
	if err != nil {
		return false, err
	}
	if flaw == nil {
		return true, v.Segment(s)
	}
	if l.offset > 0 { // the start of the file was reported as corrupt
		s.Base, s.Start = l.last.Index+1, l.offset
		return true, v.Segment(s)
	}
	next := l.last.Index + 1
	if err := l.findCommit(s, 0); err != nil {
		return false, err
	}
	if l.Commit < next && !segment.Foreign(flaw) {
		if lacks, err := l.lacksSynced(); err != nil || !lacks {
			l.done = true
			return false, err
		}
	}
	// The frame that proves corruption may have been written after the header was read, so read the header once more.
	if err := l.rescan(f, s); err != nil {
		return false, err
	}
	if flaw, err = l.readHeader(s); err != nil {
		return false, err
	}
	if flaw == nil {
		return true, v.Segment(s)
	}
	if ended, err := l.endIfReplaced(); err != nil || ended {
		return false, err
	}
	// If the first frame is where it should be, only the header or the table is corrupt.
	right := segment.AppendHeader(nil, l.header(s.Number))
	s.Base, s.Start = next, int64(len(right))
	if fr, bad, err := s.scan.Frame(s.Start); err != nil {
		return false, err
	} else if l.corruptRanges || l.continues(&fr, bad) != nil {
		right = nil
		if s.Start, err = l.firstFrame(s); err != nil {
			return false, err
		}
	}
	if err := v.Segment(s); err != nil {
		return false, err
	}
	if s.Start == 0 {
		if _, err := l.stop(v, s, s, 0, flaw); err != nil {
			return false, err
		}
		s.Start = l.offset
		return !l.done && l.segment == s.Number && l.offset > 0, nil
	}
	if err := l.findProof(s, 0, s.Start); err != nil {
		return false, err
	}
	return true, v.Corruption(&Corruption{CorruptionError: event.CorruptionError{File: s.Name, Reason: flaw.Error()},
		Segment: s.Number, First: next, PrevCRC: l.last.CRC, Next: s.Number, To: s.Start, Last: l.last.Index,
		NextCRC: l.last.CRC, Header: right})
}

// readHeader reads a segment's header and its table of sequences, and checks that both continue the log.
func (l *Log) readHeader(s *Segment) (flaw, err error) {
	h, size, flaw, err := s.scan.Header()
	if err != nil || flaw != nil {
		return flaw, err
	}
	if !l.isNamedBy(&h) {
		return errors.New("the segment's header does not continue the log"), nil
	}
	for _, n := range h.NextSequences {
		l.correctUnsure(n)
	}
	if l.corruptRanges { // the table shows which sequences the missing entries had
		for _, n := range h.NextSequences {
			if int(n.Partition) < len(l.next) && n.Sequence > l.next[n.Partition] {
				l.lose(n.Partition, n.Sequence)
			}
		}
		l.last.Term = h.PrevTerm
		// A row that is Unsure may be too low, so only the partition's next frame shows what it has lost.
		l.corruptRanges = slices.ContainsFunc(h.NextSequences, func(n segment.NextSequence) bool { return n.Unsure })
	} else if !l.fitsTable(h.NextSequences) {
		return errors.New("the segment's table of sequences does not continue the log"), nil
	}
	s.Base, s.Start = h.Base, size
	return nil, nil
}

// correctUnsure takes what a frame or a table says of a partition, if beginAt could not know its next sequence.
func (l *Log) correctUnsure(n segment.NextSequence) {
	if int(n.Partition) >= len(l.unsure) || !l.unsure[n.Partition] {
		return
	}
	l.unsure[n.Partition] = n.Unsure
	if !l.corruptRanges {
		l.next[n.Partition] = max(l.next[n.Partition], n.Sequence)
	}
}

// learnSequences takes the next sequences that beginAt could not know from another source, so that no gap in the later
// frames goes unnoticed. In a log that lacks entries, that source may not know them either.
func (l *Log) learnSequences(next func(event.PartitionID) event.Sequence) {
	for i, isUnsure := range l.unsure {
		if p := event.PartitionID(i); isUnsure && len(l.accepted) == 0 {
			l.correctUnsure(segment.NextSequence{Partition: p, Sequence: next(p)})
		}
	}
}

// isNamedBy reports whether a header names the last entry of the log. The term of a missing entry is unknown.
func (l *Log) isNamedBy(h *segment.Header) bool {
	last := l.last
	if l.corruptRanges {
		last.Term = 0
	}
	return last.IsNamedBy(h)
}

// fitsTable reports whether a segment's table of sequences agrees with the log before the segment. A row is Unsure if
// the log was corrupt when the segment was begun. The log may have been repaired since, so that partition may have more
// events than the row says.
func (l *Log) fitsTable(table []segment.NextSequence) bool {
	said := 0 // rows for partitions that have events
	for _, n := range table {
		if int(n.Partition) >= len(l.next) {
			return false
		}
		if next := l.next[n.Partition]; n.Sequence > next || !n.Unsure && n.Sequence != next {
			return false
		}
		if l.next[n.Partition] > 0 {
			said++
		}
	}
	for _, next := range l.next {
		if next > 0 {
			said--
		}
	}
	return said == 0
}

// lose notes that the events of a partition up to sequence next are missing.
func (l *Log) lose(p event.PartitionID, next event.Sequence) {
	if !l.givenUp {
		l.Lost = append(l.Lost, Lost{Partition: p, First: l.next[p], Last: next - 1})
	}
	l.next[p] = next
}

// continues returns why a frame does not continue the log, or nil if it does.
func (l *Log) continues(f *segment.Frame, flaw error) error {
	if flaw != nil {
		return flaw
	}
	return l.last.Check(f)
}

// take adds a frame to the log.
func (l *Log) take(v Visitor, s *Segment, f *segment.Frame) error {
	e := f.Entry
	var flaw error
	if e.Kind == segment.Transaction {
		flaw = l.count(e)
	}
	if flaw != nil {
		// The frame's checksum is right, so the transaction was invalid when it was written.
		d := &Corruption{CorruptionError: event.CorruptionError{File: s.Name, Offset: l.offset, Reason: flaw.Error()},
			Segment: s.Number, From: l.offset, First: e.Index, PrevCRC: f.PrevCRC,
			Next: s.Number, To: l.offset + f.Size, Last: e.Index, NextCRC: f.CRC}
		l.corruptRanges = true
		if err := v.Corruption(d); err != nil {
			return err
		}
	} else if err := v.Frame(l.offset, f); err != nil {
		return err
	}
	l.Grown = l.Grown || e.Kind == segment.ConfChange && e.Term > l.identity.RestoredAt()
	l.last = f.Tail()
	l.offset += f.Size
	l.end = place{s.Number, l.offset}
	return nil
}

// count checks a transaction and adds its events to their partition.
func (l *Log) count(e segment.Entry) error {
	b, err := segment.DecodeBodyWithoutKey(e.Index, e.Data)
	if err != nil {
		return err
	}
	if int(b.Partition) >= len(l.next) {
		return fmt.Errorf("partition %d is not below the count of %d", b.Partition, l.identity.Partitions)
	}
	l.correctUnsure(segment.NextSequence{Partition: b.Partition, Sequence: b.First})
	if l.corruptRanges && b.First > l.next[b.Partition] {
		l.lose(b.Partition, b.First)
	}
	if b.First != l.next[b.Partition] {
		return fmt.Errorf("partition %d continues with sequence %d, not %d", b.Partition, l.next[b.Partition], b.First)
	}
	l.next[b.Partition] += event.Sequence(b.Count)
	l.Commit = max(l.Commit, b.Commit)
	l.Stored = cmp.Or(b.Stored, l.Stored)
	return nil
}
