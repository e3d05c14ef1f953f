package inspect_test

import (
	"fmt"
	"path"
	"slices"
	"testing"

	"sierradb/core"
	"sierradb/core/bucket"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/recovery/inspect"
	"sierradb/internal/testkit/storetest"
	"sierradb/vfs"
)

// A segment that was begun while the log was corrupt keeps its table after the repair. Whichever segment that is, the
// functions that begin in the middle of the log must give the same results as with an exact table.
func TestUnsureTable_ChangesNoResult(t *testing.T) {
	s, err := storetest.New(1, 1, 8)
	must(t, err)
	must(t, s.Append(60, 300))
	must(t, s.WriteIndex())
	id, _, err := core.ReadIdentity(s.FS)
	must(t, err)
	want, err := inspect.ReadOutcome(s.FS, id, 0)
	must(t, err)
	numbers, err := inspect.Segments(s.FS, 0)
	must(t, err)
	for _, number := range numbers[1:] {
		t.Run(fmt.Sprint("segment ", number), func(t *testing.T) {
			fs, name := s.FS.Clone(), inspect.SegmentPath(0, number)
			file, err := fs.ReadFile(name)
			must(t, err)
			h, _, err := segment.DecodeHeader(segment.Seed(id.Salt, 0, number), number, file)
			must(t, err)
			for i := range h.NextSequences {
				h.NextSequences[i].Sequence--
				h.NextSequences[i].Unsure = true
			}
			must(t, fs.Corrupt(name, 0, segment.AppendHeader(nil, h)))
			if got, err := inspect.ReadOutcome(fs, id, 0); err != nil || !slices.Equal(got.Next, want.Next) {
				t.Errorf("the next sequences are %v, %v, want %v", got.Next, err, want.Next)
			}
			isFirst := func(f *segment.Frame) bool { return f.Entry.Index == 1 }
			if index, err := inspect.FindLast(fs, id, 0, isFirst); index != 1 || err != nil {
				t.Errorf("the search for the first entry gives %d, %v", index, err)
			}
		})
	}
}

// lastFrame finds where a log ends.
type lastFrame struct {
	name string
	end  int64
	tail segment.Tail
}

func (l *lastFrame) Segment(s *inspect.Segment) error {
	l.name = s.Name
	return nil
}

func (l *lastFrame) Frame(off int64, f *segment.Frame) error {
	l.end, l.tail = off+f.Size, f.Tail()
	return nil
}

func (*lastFrame) Corruption(c *inspect.Corruption) error { return &c.CorruptionError }

func TestUnsureTable_HidesNoGapBehindTheIndex(t *testing.T) {
	s, err := storetest.New(1, 1, 8)
	must(t, err)
	early, err := s.AppendEvent(event.NewEvent{Stream: "a", Name: "Noted"})
	must(t, err)
	for range 30 {
		w, err := s.AppendEvent(event.NewEvent{Stream: "c", Name: "Noted", Payload: make([]byte, 300)})
		if err != nil || w.Partition == early.Partition {
			t.Fatalf("the event is in partition %d: %v", w.Partition, err)
		}
	}
	must(t, s.WriteIndex())
	id, _, err := core.ReadIdentity(s.FS)
	must(t, err)
	log, err := inspect.Open(s.FS, id, 0)
	must(t, err)
	last := new(lastFrame)
	must(t, log.Walk(last))
	number, _ := bucket.SegmentNumber(path.Base(last.name))
	seed := segment.Seed(id.Salt, 0, number)
	file, err := s.FS.ReadFile(last.name)
	must(t, err)
	h, _, err := segment.DecodeHeader(seed, number, file)
	must(t, err)
	for i := range h.NextSequences {
		h.NextSequences[i].Unsure = true
	}
	for gap := range event.Sequence(2) {
		fs, index := s.FS.Clone(), last.tail.Index+1
		txn := &event.Transaction{
			Key: early.Key, Partition: early.Partition, Events: []event.NewEvent{{Stream: "a", Name: "Noted"}},
		}
		data := segment.CommitTime{}.AppendBody(nil, txn, 1+gap, []event.Assigned{{Version: 1}}, index, index-1)
		entry := segment.Entry{Kind: segment.Transaction, Term: last.tail.Term, Index: index, Data: data}
		frame, _ := segment.AppendFrame(nil, seed, last.tail.CRC, entry)
		must(t, vfs.WriteFile(fs, last.name, slices.Concat(file[:last.end], frame)))
		must(t, fs.Corrupt(last.name, 0, segment.AppendHeader(nil, h)))
		_, corruption, err := inspect.KeptStreams(fs, id, 0, func(event.StreamEnd, event.Version) {})
		if err != nil || len(corruption) != int(gap) {
			t.Errorf("with a gap of %d, the corruption is %v: %v", gap, corruption, err)
		}
	}
}
