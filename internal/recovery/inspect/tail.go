package inspect

import (
	"errors"
	"math"
	"sort"
	"strings"

	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/index"
	"sierradb/core/segment"
	"sierradb/vfs"
)

// tail collects the streams of the entries that the index files don't cover, and the deletions of the whole log.
type tail struct {
	behind     uint64 // the last entry that the index files cover
	segment    uint64 // the number of the segment that is being read
	events     uint64
	last       map[event.StreamKey]*tailStream
	deletions  *Deletions
	corruption []Corruption
	keys       *segment.KeyCache
	atBehind   func() // is called when the walk has read that last entry

	only         map[event.StreamKey]bool // the streams to collect; nil: all
	firstOwn     deletion.Mark            // of the first collected entry of the system partition, else Never
	savedRecords uint64                   // how many records the deletions had from the start
	savedThrough deletion.Mark            // of the last of these
}

func newTail(x *index.Index, l *Log) *tail {
	return &tail{behind: x.Sealed().Entry, last: make(map[event.StreamKey]*tailStream), keys: l.keys,
		atBehind:  func() { l.learnSequences(x.NextSequence) },
		deletions: NewDeletions(l.identity), firstOwn: deletion.Never}
}

// A tailStream is a stream, with the log positions of its events that the index files lack.
type tailStream struct {
	event.StreamEnd
	marks []deletion.Mark
}

// readIndexed reads the deletion records that the index files cover.
func (t *tail) readIndexed(x *index.Index, l *Log) error {
	own, err := event.OwnPartition(l.identity.Partitions)
	if err != nil || x.NextSequence(own) == 0 {
		return nil
	}
	records, err := x.Stream(nil, own, deletion.Stream, t.savedRecords, math.MaxInt64, math.MaxInt, false)
	for len(records) > 0 && err == nil {
		n := sort.Search(len(records), func(i int) bool { return records[i].Segment > records[0].Segment })
		err = t.readRecords(l, records[:n])
		records = records[n:]
	}
	return err
}

// readRecords reads deletion records that are all in one segment.
func (t *tail) readRecords(l *Log, records []index.Location) (err error) {
	number := uint64(records[0].Segment) + 1
	lost := func(off int64, flaw error) {
		t.corruption = append(t.corruption, Corruption{Segment: number, First: 1,
			CorruptionError: event.CorruptionError{File: SegmentPath(l.Bucket, number), Offset: off, Reason: flaw.Error()}})
	}
	f, s, err := l.open(number)
	if errors.Is(err, vfs.ErrNotExist) {
		lost(0, errMissing)
		return nil
	} else if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	for _, at := range records {
		frame, flaw, err := s.scan.Frame(at.Offset)
		if err != nil {
			return err
		}
		if flaw == nil {
			flaw = t.deletions.takeAt(markAt(at), &frame.Entry)
		}
		if flaw != nil {
			lost(at.Offset, flaw)
		}
	}
	return nil
}

// first returns the first version of the stream that is not trimmed.
func (s *tailStream) first(x *index.Index, d *Deletions) (_ event.Version, err error) {
	first := uint64(d.State.First(s.Partition, s.Stream))
	end := uint64(s.Last) + 1
	expired := d.Expired(s.Stream.ID)
	if first >= end || expired == 0 {
		return event.Version(min(first, end)), nil
	}
	n := sort.Search(int(end-first), func(i int) bool {
		at, lookErr := s.markOf(x, first+uint64(i))
		err = errors.Join(err, lookErr)
		return at > expired
	})
	return event.Version(first + uint64(n)), err
}

// markOf returns where an event of the stream stands, or Never if it is lost to corruption.
func (s *tailStream) markOf(x *index.Index, version uint64) (deletion.Mark, error) {
	end := uint64(s.Last) + 1
	indexed := end - min(end, uint64(len(s.marks))) // versions of lost events may have been given again
	if version >= indexed {
		return s.marks[version-indexed], nil
	}
	at, err := x.Stream(nil, s.Partition, s.Stream, version, version, 1, false)
	if len(at) == 0 {
		return deletion.Never, err
	}
	return markAt(at[0]), nil
}

func markAt(l index.Location) deletion.Mark {
	return deletion.MarkOf(event.Place{Segment: uint64(l.Segment) + 1, Offset: l.Offset})
}

// Segment implements [Visitor].
func (t *tail) Segment(s *Segment) error {
	t.segment = s.Number
	return nil
}

// Corruption implements [Visitor].
func (t *tail) Corruption(d *Corruption) error {
	t.corruption = append(t.corruption, *d)
	return nil
}

// Frame implements [Visitor].
func (t *tail) Frame(off int64, f *segment.Frame) error {
	if f.Entry.Index == t.behind {
		t.atBehind()
	}
	p, ok := f.Entry.Partition()
	if !ok || f.Entry.Index <= t.behind {
		return nil
	}
	at := deletion.MarkOf(event.Place{Segment: t.segment, Offset: off})
	if event.IsOwn(p, t.deletions.partitions) {
		t.firstOwn = min(t.firstOwn, at)
		if at <= t.savedThrough {
			return nil
		}
		return t.deletions.takeAt(at, &f.Entry)
	}
	body, err := segment.DecodeBodyWith(f.Entry.Index, f.Entry.Data, t.keys)
	if err != nil {
		return err
	}
	var ev event.Event
	for body.Next(&ev) {
		t.events++
		key := event.StreamKey{Key: ev.Key, ID: ev.Stream}
		if t.only != nil && !t.only[key] {
			continue
		}
		s := t.last[key]
		if s == nil {
			key.ID = strings.Clone(key.ID)
			s = &tailStream{StreamEnd: event.StreamEnd{Stream: key, Partition: ev.Partition}}
			t.last[key] = s
		}
		s.Last = ev.Version
		s.marks = append(s.marks, at)
	}
	return nil
}
