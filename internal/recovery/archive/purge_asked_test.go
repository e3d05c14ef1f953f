package archive

import (
	"testing"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
)

// askingLog has one segment, whose last deletion stands at the mark of its purge record.
type askingLog struct {
	Log
	end    event.Place
	purged deletion.Mark
	shown  deletion.Mark // by the file
}

func (l *askingLog) End() event.Place            { return l.end }
func (l *askingLog) IsWhole() bool               { return true }
func (l *askingLog) Archival() deletion.Archival { return deletion.Archival{Purged: l.purged} }

func (*askingLog) LastErasure(uint64) deletion.Mark { return 0 }

func (l *askingLog) Debt(uint64) (last, shown deletion.Mark, start int64) {
	return l.purged, l.shown, 0
}

func TestPurge_WaitsForItsRecord(t *testing.T) {
	place := func(entry int64) event.Place { return event.Place{Segment: 1, Offset: 80 * entry} }
	mark := func(entry int64) deletion.Mark { return deletion.MarkOf(place(entry)) }
	s := &Shipper{pieces: newPieces([]Piece{{Segment: 1}}, Limits{})}
	for _, step := range []struct {
		end, purged, saved int64
		want               deletion.Mark
	}{
		{end: 3, purged: 2, saved: 2},
		{end: 5, purged: 4, saved: 3, want: mark(2)}, // a later request does not hold up the first one
		{end: 5, purged: 4, saved: 4, want: mark(2)},
		{end: 6, purged: 4, saved: 5, want: mark(4)},
	} {
		log := &askingLog{end: place(step.end), purged: mark(step.purged)}
		s.savedMark = mark(step.saved)
		s.noteDeletions(&Visit{Log: log})
		if _, got := s.purgeThrough(); got != step.want {
			t.Errorf("%+v: the purge goes through %x", step, got)
		}
	}
}

// erasingLog is an askingLog whose record asks for a purge of the erasures only.
type erasingLog struct{ *askingLog }

func (l erasingLog) Archival() deletion.Archival { return deletion.Archival{Erased: l.purged} }

func (erasingLog) Deletions() *deletion.Current {
	current := new(deletion.Current)
	current.Set(deletion.NewSet(deletion.NewState(1)))
	return current
}

// An undo needs the trimmed events that a new piece has.
func TestCleanNewPiece_KeepsTrimmedEventsAfterErased(t *testing.T) {
	record := event.Place{Segment: 1, Offset: 160}
	log := erasingLog{&askingLog{end: record, purged: deletion.MarkOf(record)}}
	s, b := &Shipper{o: &Options{Partitions: 1}}, new(builder)
	b.Segment = 1
	b.First = 1
	s.cleanNewPiece(&Visit{Log: log}, b, segment.Extent{})
	if b.Clean >= log.purged {
		t.Errorf("the piece lacks all that was deleted up to %x", b.Clean)
	}
}

// No listing would show a piece whose second mark is not above the first.
func TestSetMarks_SecondMarkOnlyIfItSaysMore(t *testing.T) {
	for clean, want := range map[deletion.Mark]deletion.Mark{5: 9, 9: 0} {
		b := new(builder)
		b.setMarks(marks{allDeletions: clean, erasures: 9})
		if b.Clean != clean || b.Erased != want {
			t.Errorf("the piece is %+v", b.Piece)
		}
	}
}

type corruptLog struct{ erasingLog }

func (corruptLog) IsWhole() bool   { return false }
func (corruptLog) Applied() uint64 { return 10 }

func (corruptLog) PlaceOf(index uint64) (event.Place, error) {
	return event.Place{Segment: 1, Offset: 80 * int64(index)}, nil
}

// Only a piece that replaces a lost one may have been purged before.
func TestCleanNewPiece_KeepsDeletedEventsOfACorruptLog(t *testing.T) {
	end := event.Place{Segment: 1, Offset: 800}
	log := corruptLog{erasingLog{&askingLog{end: end, purged: deletion.MarkOf(end)}}}
	s := &Shipper{o: &Options{Partitions: 1}}
	if err := s.compare(&Visit{Log: log, Saved: End{Index: 2}}); err != nil {
		t.Fatal(err)
	}
	for first, isPurged := range map[uint64]bool{2: true, 3: false} {
		b := &builder{Piece: Piece{Segment: 1, First: first}}
		s.cleanNewPiece(&Visit{Log: log, Hooks: actor.NoHooks{}}, b, segment.Extent{})
		if (b.keys != nil) != isPurged {
			t.Errorf("a piece from entry %d on loses its deleted content: %t", first, !isPurged)
		}
	}
}

// A mark that is too high would prove a deletion too early, and one that is too low has the piece written again.
func TestCleanNewPiece_Mark(t *testing.T) {
	const begin, end = 400, 800
	mark := func(offset int64) deletion.Mark { return deletion.MarkOf(event.Place{Segment: 1, Offset: offset}) }
	for name, c := range map[string]struct {
		record, shown       int64
		isCorrupt, isPurged bool
		want                deletion.Mark
	}{
		"record before the piece":    {record: 160, want: mark(begin) - 1},
		"record in the piece":        {record: begin, isPurged: true, want: mark(end)},
		"record that the file shows": {record: 480, shown: 480, want: mark(480)},
		"corrupt log":                {record: 160, shown: 80, isCorrupt: true, isPurged: true, want: mark(80)},
	} {
		asking := &askingLog{end: event.Place{Segment: 1, Offset: end}, purged: mark(c.record), shown: mark(c.shown)}
		v := &Visit{Log: erasingLog{asking}}
		if c.isCorrupt {
			v.Log = corruptLog{erasingLog{asking}}
		}
		s := &Shipper{o: &Options{Partitions: 1}, purge: purge{oldEnough: mark(end)}}
		b := &builder{Piece: Piece{Segment: 1, First: 5}}
		s.cleanNewPiece(v, b, segment.Extent{Offset: begin})
		if b.Clean != c.want || (b.judge != nil) != c.isPurged {
			t.Errorf("%s: the piece is clean up to %x, and loses deleted content: %t", name, b.Clean, b.judge != nil)
		}
	}
}

// A purge that found no piece to write would begin again at each visit.
func TestPurge_NeedsAnOverdueDeletionInTheLastPoint(t *testing.T) {
	const clean = 5
	for _, c := range []struct{ overdue, saved, want deletion.Mark }{{6, 7, 7}, {clean, 7, 0}, {6, clean, 0}} {
		s := &Shipper{savedMark: c.saved, purge: purge{overdue: c.overdue, oldEnough: 8}}
		s.purge.lowest.owing = marks{clean, clean}
		if _, got := s.purgeThrough(); got != c.want {
			t.Errorf("%+v: the purge goes through %x", c, got)
		}
	}
}
