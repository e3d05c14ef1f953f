package deletion_test

import (
	"errors"
	"fmt"
	"math/bits"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/internal/base/sorted"
	"sierradb/vfs"
)

// tabled is a set beside a state that has the same records in memory.
type tabled struct {
	t       testing.TB
	fs      *vfs.Mem
	disk    vfs.FS // has the files of fs
	cache   *sorted.Cache
	set     *deletion.Set
	all     *deletion.State
	records int64
	sparse  bool
}

func newTabled(t testing.TB) *tabled {
	s := &tabled{t: t, fs: vfs.NewMem(vfs.MemOptions{}), cache: sorted.NewCache(16 << 20)}
	s.set, s.all = deletion.NewSet(deletion.NewState(4)), deletion.NewState(4)
	s.disk = s.fs
	if err := errors.Join(s.fs.MkdirAll("b"), s.fs.SyncDir(".")); err != nil {
		t.Fatal(err)
	}
	return s
}

func (s *tabled) apply(r deletion.Record) {
	s.set.Apply(&r)
	s.all.Apply(&r)
	s.records++
}

func (s *tabled) trim(id string, v event.Version) {
	s.apply(deletion.Record{Kind: deletion.Trim, Firsts: []deletion.First{{Stream: event.StreamKey{ID: id}, Version: v}}})
}

// merge writes a table, and calls meanwhile after each step.
func (s *tabled) merge(meanwhile func()) (err error) {
	s.set.Seal()
	m := s.set.NewMerge(deletion.MergeOptions{
		FS: s.disk, Dir: "b", Cache: s.cache, Layout: sorted.Layout{Sparse: s.sparse}, Number: uint64(s.records),
		Last: event.Place{Segment: 2, Offset: 8 * s.records}, Fits: func(int64) bool { return true },
	})
	for done := false; !done; meanwhile() {
		if done, err = m.Step(500); err != nil {
			m.GiveUp()
			return err
		}
	}
	s.set.Use(m)
	for _, t := range m.Merged() {
		err = errors.Join(err, t.Close(), s.fs.Remove("b/"+t.Name()))
	}
	return err
}

func (s *tabled) mustMerge() {
	if err := s.merge(func() {}); err != nil {
		s.t.Fatal(err)
	}
}

var firstFrame = event.Place{Segment: 1}

func TestSet_AnswersAsTheState(t *testing.T) {
	s, r := newTabled(t), actor.NewRand(1)
	s.sparse = true
	draw := func() event.Event { // some ids begin with others, and have zeros
		id := fmt.Sprint(r.Intn(40)) + "\x00\x01\x00"[:r.Intn(4)]
		return event.Event{Partition: event.PartitionID(r.Intn(2)), Sequence: event.Sequence(r.Intn(400)),
			Key: [16]byte{byte(r.Intn(2))}, Stream: id, Version: event.Version(r.Intn(200))}
	}
	change := func() {
		ev := draw()
		stream := event.StreamKey{Key: ev.Key, ID: ev.Stream}
		numbered := deletion.Numbered{Partition: ev.Partition, Sequence: ev.Sequence}
		if r.Chance(1, 4) {
			s.apply(deletion.Record{Kind: deletion.Erase, Event: numbered})
		} else {
			first := deletion.First{Partition: ev.Partition, Stream: stream, Version: ev.Version}
			kind := []deletion.Kind{deletion.Trim, deletion.TrimErase}[r.Intn(2)]
			s.apply(deletion.Record{Kind: kind, Firsts: []deletion.First{first}})
		}
		for range 10 {
			ev := draw()
			if isErased, err := s.set.TryIsErased(nil, &ev, firstFrame); isErased != s.all.HasErased(&ev) || err != nil {
				t.Fatalf("after %d records, %+v is erased: %t; %v", s.records, ev, isErased, err)
			}
			if fate, err := s.set.Fate(&ev, firstFrame); fate != s.all.Fate(&ev, firstFrame) || err != nil {
				t.Fatalf("after %d records, %+v has the fate %d: %v", s.records, ev, fate, err)
			}
		}
		first, err := s.set.First(ev.Partition, stream)
		isErased, erasedErr := s.set.IsErased(numbered)
		if first != s.all.First(ev.Partition, stream) || isErased != s.all.IsErased(numbered) || err != nil ||
			erasedErr != nil {
			t.Fatalf("%+v: its stream begins at %d, erased: %t; %v, %v", ev, first, isErased, err, erasedErr)
		}
	}
	for range 100 {
		for range 1 + r.Intn(20) {
			change()
		}
		if err := s.merge(change); err != nil {
			t.Fatal(err)
		}
		if n := len(s.set.Tables()); n > bits.Len(uint(s.all.Len())) {
			t.Fatalf("%d deletions are in %d tables", s.all.Len(), n)
		}
	}
	s.mustMerge()
	if s.set.Bytes() != 0 || !s.set.Any() {
		t.Errorf("the set takes %d bytes, and has any deletion: %t", s.set.Bytes(), s.set.Any())
	}
}

func TestSet_CorruptTable(t *testing.T) {
	s := newTabled(t)
	s.trim("a", 3)
	s.mustMerge()
	table := s.set.Tables()[0]
	if err := s.fs.FlipBit("b/"+table.Name(), 10, 1); err != nil {
		t.Fatal(err)
	}
	s.trim("b", 3)
	if err := s.merge(func() {}); !errors.Is(err, vfs.ErrIO) || !table.IsCorrupt() || len(s.fs.Names()) != 1 {
		t.Errorf("the merge ends with %v, and leaves %v", err, s.fs.Names())
	}
	s.mustMerge()
	ev := event.Event{Stream: "a"}
	if _, err := s.set.Fate(&ev, firstFrame); !errors.Is(err, vfs.ErrIO) || errors.Is(err, event.ErrCorrupt) {
		t.Errorf("the lookup ends with %v", err)
	}
	ev.Version = 3
	if fate, err := s.set.Fate(&ev, event.Place{Segment: 3}); fate != event.Kept || err != nil {
		t.Errorf("an event behind the table has the fate %d: %v", fate, err)
	}
	s.trim("a", 3)
	s.set.Drop(table)
	if first, err := s.set.First(0, event.StreamKey{ID: "a"}); first != 3 || err != nil {
		t.Errorf("after the rebuild the stream begins at %d: %v", first, err)
	}
}

// replacing calls replace, if that is set, at each read, which then finds its file closed.
type replacing struct{ replace func() }

func (r *replacing) Before(op vfs.Op) vfs.Verdict {
	if r.replace == nil || op.Kind != vfs.OpRead {
		return vfs.Verdict{}
	}
	r.replace()
	return vfs.Verdict{Err: vfs.ErrClosed}
}

func (*replacing) After(vfs.Op) {}

func TestCurrent_TableIsClosedDuringALookup(t *testing.T) {
	s := newTabled(t)
	s.trim("a", 3)
	s.mustMerge()
	var current deletion.Current
	var hook replacing
	table, err := deletion.OpenTable(s.set.Tables()[0].TableInfo, vfs.Inject(s.fs, &hook), "b", nil)
	if err != nil {
		t.Fatal(err)
	}
	current.Set(deletion.NewSet(deletion.NewState(4), table))
	hook.replace = func() { current.Set(s.set) }
	if fate, err := current.Fate(&event.Event{Stream: "a"}, firstFrame); fate != event.Trimmed || err != nil {
		t.Errorf("the fate is %d: %v", fate, err)
	}
}

func BenchmarkSet_Fate(b *testing.B) {
	const streams = 500_000
	s, r := newTabled(b), actor.NewRand(1)
	for i := range streams {
		s.trim(fmt.Sprint("order-", i*7919%streams), 5)
		if i%10_000 == 9_999 {
			s.mustMerge()
		}
	}
	for _, prefix := range []string{"order-", "other-"} {
		b.Run("stream="+prefix, func(b *testing.B) {
			for b.Loop() {
				ev := event.Event{Stream: fmt.Sprint(prefix, r.Intn(streams)), Version: 6}
				if fate, err := s.set.Fate(&ev, firstFrame); fate != event.Kept || err != nil {
					b.Fatal(fate, err)
				}
			}
		})
	}
}

// The lookup for a late event skips the older table, so its answer must not serve an early event of the same stream.
func TestSet_LateEventThenEarlyOne(t *testing.T) {
	s := newTabled(t)
	s.trim("a", 3)
	s.trim("b", 1)
	s.mustMerge()
	s.trim("c", 1)
	s.mustMerge()
	late := event.Place{Segment: 2, Offset: 8 * s.records}
	if fate, err := s.set.Fate(&event.Event{Stream: "a", Version: 3}, late); fate != event.Kept || err != nil {
		t.Fatalf("the late event has the fate %d: %v", fate, err)
	}
	if fate, err := s.set.Fate(&event.Event{Stream: "a"}, firstFrame); fate != event.Trimmed || err != nil {
		t.Errorf("the trimmed event has the fate %d: %v", fate, err)
	}
}

// A reason may quote its subject, so it goes with each kind of deletion of that subject, wherever that is kept.
func TestSet_ReasonGoesWithItsSubject(t *testing.T) {
	const own = 4
	subject := deletion.Subject{
		Numbered: deletion.Numbered{Partition: 1, Sequence: 7}, Stream: event.StreamKey{Key: [16]byte{9}, ID: "a"},
		Version: 3, At: deletion.MarkOf(event.Place{Segment: 1, Offset: 64}),
	}
	trim := func(v event.Version) deletion.Record {
		first := deletion.First{Partition: 1, Stream: subject.Stream, Version: v}
		return deletion.Record{Kind: deletion.Trim, Firsts: []deletion.First{first}}
	}
	stream := deletion.ReasonStream(12)
	if deletion.SubjectSegment(stream.ID) != 12 || deletion.SubjectSegment("12") != 0 {
		t.Errorf("stream %s has the subjects of segment %d", stream.ID, deletion.SubjectSegment(stream.ID))
	}
	for _, c := range []struct {
		record deletion.Record
		want   event.Fate
	}{
		{trim(3), event.Kept},
		{trim(4), event.Trimmed},
		{deletion.Record{Kind: deletion.Erase, Event: subject.Numbered}, event.Trimmed},
		{deletion.Record{Kind: deletion.Erase, Event: deletion.Numbered{Partition: 1, Sequence: 8}}, event.Kept},
		{deletion.Record{Kind: deletion.Expire, Expiry: deletion.Expiry{Through: subject.At}}, event.Trimmed},
		{deletion.Record{Kind: deletion.Expire, Expiry: deletion.Expiry{Through: subject.At - 1}}, event.Kept},
	} {
		s := newTabled(t)
		s.apply(c.record)
		for where, move := range []func(){func() {}, s.set.Seal, s.mustMerge} {
			move()
			f := func(p event.PartitionID, id string, want event.Fate) {
				ev := event.Event{Partition: p, Key: stream.Key, Stream: id, Metadata: subject.Append(nil)}
				if got, err := s.set.Fate(&ev, event.Place{Segment: 2}); got != want || err != nil {
					t.Errorf("%+v, in place %d: stream %s of partition %d has the fate %d: %v", c.record, where, id, p, got, err)
				}
			}
			f(own, stream.ID, c.want)
			f(own, "other", event.Kept)
			f(0, stream.ID, event.Kept)
			if !s.set.Any() || s.set.IsSealed() != (where == 1) || where < 2 && s.set.Bytes() != s.all.Bytes() {
				t.Errorf("%+v, in place %d: the set takes %d bytes", c.record, where, s.set.Bytes())
			}
		}
	}
}

// A merge that fails at any operation leaves no file, and one that has ended survives a power cut.
func TestMerge_FailsAtEachOperation(t *testing.T) {
	for _, kind := range []vfs.OpKind{vfs.OpOpen, vfs.OpWrite, vfs.OpSync, vfs.OpRename, vfs.OpSyncDir} {
		for n, err := 1, vfs.ErrIO; err != nil; n++ {
			s := newTabled(t)
			s.trim("a", 3)
			s.disk = vfs.Inject(s.fs, vfs.FailNth(kind, "", n, vfs.ErrIO))
			err = s.merge(func() {})
			if names, _ := s.fs.List("b"); (len(names) == 0) != (err != nil) || n == 1 && err == nil {
				t.Fatalf("%v %d fails: the merge ends with %v, and leaves %v", kind, n, err, names)
			}
			if err != nil {
				continue
			}
			s.fs.PowerCut(nil, vfs.CutLosesAll)
			if err := s.set.Tables()[0].Verify(s.fs, "b"); err != nil {
				t.Errorf("after a power cut: %v", err)
			}
		}
	}
}

func TestTable_ChecksFindCorruption(t *testing.T) {
	s := newTabled(t)
	s.trim("a", 3)
	s.mustMerge()
	table := s.set.Tables()[0]
	encoded := deletion.AppendTables(nil, []deletion.TableInfo{table.TableInfo})
	infos, rest, ok := deletion.DecodeTables(append(encoded, 1))
	if _, _, cutIsOK := deletion.DecodeTables(encoded[:len(encoded)-1]); !ok || cutIsOK || len(rest) != 1 ||
		infos[0] != table.TableInfo {
		t.Fatalf("%+v is decoded as %+v", table.TableInfo, infos)
	}
	if err := s.fs.FlipBit("b/"+table.Name(), 10, 1); err != nil {
		t.Fatal(err)
	}
	if err := table.Verify(s.fs, "b"); !errors.Is(err, event.ErrCorrupt) {
		t.Errorf("Verify returns %v", err)
	}
	for _, isBlocked := range []bool{false, true} {
		table.SetRebuildBlocked(isBlocked)
		_, err := table.Scrub()()
		if !errors.Is(err, vfs.ErrIO) || errors.Is(err, sorted.ErrRebuildable) == isBlocked {
			t.Errorf("the rebuild is blocked: %t, and the scrub returns %v", isBlocked, err)
		}
	}
}

// Trims leave a quarter of the memory to erasures.
func TestMemory(t *testing.T) {
	for _, c := range []struct {
		limit, taken    int64
		trims, erasures bool // are refused
	}{{0, 400, false, false}, {400, 299, false, false}, {400, 300, true, false}, {400, 400, true, true}} {
		var m deletion.Memory
		m.SetLimit(c.limit)
		m.Add(c.taken)
		if m.IsFull(deletion.Trim) != c.trims || m.IsFull(deletion.Erase) != c.erasures || m.Needs() != 4*c.taken {
			t.Errorf("%+v: full for trims: %t, for erasures: %t; needs %d", c, m.IsFull(deletion.Trim),
				m.IsFull(deletion.Erase), m.Needs())
		}
	}
	var none *deletion.Memory
	none.Add(1)
	if none.IsFull(deletion.Erase) || none.Taken() != 0 {
		t.Error("a nil Memory counts something")
	}
}

func TestBacklog(t *testing.T) {
	b, none := new(deletion.Backlog), (*deletion.Backlog)(nil)
	b.Add(500)
	none.Add(500)
	unlimited := b.Millis()
	b.SetRate(100)
	if unlimited != 0 || none.Millis() != 0 || b.Millis() != 5000 {
		t.Errorf("compaction takes %d ms without a rate, and %d ms with one", unlimited, b.Millis())
	}
}

// The rebuild of a corrupt table has to read the records, so their fate never depends on a table.
func TestSet_RecordsNeedNoTable(t *testing.T) {
	s := newTabled(t)
	s.trim("a", 3)
	s.mustMerge()
	last := s.set.Tables()[0].Through.Place(0)
	if fate, err := s.set.Fate(&event.Event{Stream: "a"}, last); fate != event.Trimmed || err != nil {
		t.Errorf("an event in the last frame of the table has the fate %d: %v", fate, err)
	}
	s.apply(deletion.Record{Kind: deletion.Erase, Event: deletion.Numbered{Partition: 4}})
	s.mustMerge()
	for ev, isRecord := range map[*event.Event]bool{
		{Partition: 4, Stream: deletion.Stream.ID, Key: deletion.Stream.Key}: true,
		{Partition: 4, Stream: deletion.Stream.ID}:                           false,
		{Partition: 4, Stream: "other", Key: deletion.Stream.Key}:            false,
	} {
		if fate, err := s.set.Fate(ev, firstFrame); (fate == event.Kept) != isRecord || err != nil {
			t.Errorf("%+v has the fate %d: %v", ev, fate, err)
		}
	}
}
