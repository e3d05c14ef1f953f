package deletion_test

import (
	"fmt"
	"slices"
	"testing"

	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/internal/testkit/vfstest"
	"sierradb/vfs"
)

// add deletes so many further streams and events, by turns.
func (s *tabled) add(records int) {
	for i := range records {
		if n := s.records; i%2 == 0 {
			s.trim(fmt.Sprintf("stream-%04d", n), 3)
		} else {
			s.apply(deletion.Record{Kind: deletion.Erase, Event: deletion.Numbered{Sequence: event.Sequence(n)}})
		}
	}
}

func (s *tabled) newMerge(fits func(int64) bool) *deletion.Merge {
	s.set.Seal()
	return s.set.NewMerge(deletion.MergeOptions{FS: s.disk, Dir: "b", Number: 99, Fits: fits})
}

func anySize(int64) bool { return true }

// withTables returns a set whose tables have 16 and 4 records.
func withTables(t *testing.T) *tabled {
	s := newTabled(t)
	for _, records := range []int{16, 4} {
		s.add(records)
		s.mustMerge()
	}
	return s
}

// A table stays if it has twice the records of the new one, or if the disk has no room for its copy.
func TestNewMerge_ChoosesItsInputs(t *testing.T) {
	seeds := make(map[uint32]bool)
	for _, c := range []struct{ records, lacking, want int }{{2, 0, 0}, {3, 0, 1}, {4, 0, 1}, {5, 0, 2}, {5, 1, 1}} {
		s := withTables(t)
		s.add(c.records)
		room := s.set.Tables()[0].Size() + s.set.Tables()[1].Size() - int64(c.lacking)
		m := s.newMerge(func(bytes int64) bool { return bytes <= room })
		if len(m.Merged()) != c.want || len(m.Tables()) != 3-c.want {
			t.Errorf("%+v: %d tables are merged, and %d are left", c, len(m.Merged()), len(m.Tables()))
		}
		seeds[m.Tables()[2-c.want].Seed] = true
	}
	if len(seeds) != 5 {
		t.Errorf("tables of different inputs share their seeds: %v", seeds)
	}
}

func TestMerge_StepsAreBounded(t *testing.T) {
	const trims, each = 12, int64(len("tstream-0000") + 2 + 16 + 2 + 1)
	s := newTabled(t)
	for range trims {
		s.add(1)
	}
	m, steps := s.newMerge(anySize), 0
	for done := false; !done; steps++ {
		var err error
		if done, err = m.Step(2 * each); err != nil {
			t.Fatal(err)
		}
	}
	if steps != trims/2 {
		t.Errorf("%d trims take %d steps, want two in each", trims, steps)
	}
}

func TestMerge_GiveUpClosesItsFileOnce(t *testing.T) {
	s := newTabled(t)
	var count vfs.Counter
	fs := &vfstest.Descriptors{FS: vfs.Inject(s.fs, &count)}
	s.disk = fs
	s.add(4)
	m := s.newMerge(anySize)
	_, err := m.Step(1)
	m.GiveUp()
	open, _, opened := fs.Count()
	m.Abandon()
	if err != nil || open != 0 || count.Kinds[vfs.OpClose] != opened {
		t.Errorf("%d files stay open after %v: %v", open, &count, err)
	}
}

func TestMoment_IsReadableUntilAMerge(t *testing.T) {
	s := withTables(t)
	then := deletion.Moment{Deletions: s.set.Snapshot()}
	var got []bool
	for range 2 { // the first table is added, and the second one replaces others
		s.add(2)
		s.mustMerge()
		got = append(got, then.IsReadableAt(deletion.Moment{Deletions: s.set}))
	}
	if !slices.Equal(got, []bool{true, false}) || (deletion.Moment{}).IsReadableAt(then) {
		t.Errorf("the moment is readable: %v", got)
	}
}

// A filter lets some keys pass that its table lacks. The record before such a key must not count for it.
func TestSet_NeighboursAreKept(t *testing.T) {
	s := newTabled(t)
	s.add(2000)
	s.mustMerge()
	for n := range 4000 {
		ev := event.Event{Stream: fmt.Sprintf("stream-%04d+", n), Sequence: event.Sequence(2 * n)}
		if fate, err := s.set.Fate(&ev, firstFrame); fate != event.Kept || err != nil {
			t.Fatalf("%+v has the fate %d: %v", ev, fate, err)
		}
	}
}

// A lookup through an attempt must not wait for the disk. A tombstone of a trim needs no table, and neither do further
// events of the stream that was looked up last.
func TestCurrent_ColdTable(t *testing.T) {
	s := newTabled(t)
	s.trim("a", 3)
	s.mustMerge()
	cold := vfs.Inject(s.fs, coldDisk{})
	table, err := deletion.OpenTable(s.set.Tables()[0].TableInfo, cold, "b", nil)
	if err != nil {
		t.Fatal(err)
	}
	var current deletion.Current
	current.Set(deletion.NewSet(deletion.NewState(4), table))
	f := func(ev event.Event, isCold bool) {
		t.Helper()
		var a vfs.Attempt
		fate, err := current.TryFate(&a, &ev, firstFrame)
		if (a.Misses() > 0) != isCold || !isCold && (fate != event.Trimmed || err != nil) {
			t.Errorf("%+v has the fate %d after %d misses: %v", ev, fate, a.Misses(), err)
		}
	}
	f(event.Event{Stream: "a"}, true)
	f(event.Event{Stream: "a", Fate: event.Trimmed}, false)
	if _, err := current.Fate(&event.Event{Stream: "a"}, firstFrame); err != nil {
		t.Fatal(err)
	}
	f(event.Event{Stream: "a", Version: 1}, false)
}

// coldDisk has no page cache.
type coldDisk struct{}

func (coldDisk) Before(op vfs.Op) vfs.Verdict {
	if op.NoWait {
		return vfs.Verdict{Err: vfs.ErrCold}
	}
	return vfs.Verdict{}
}

func (coldDisk) After(vfs.Op) {}
