package index

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"
	"slices"
	"testing"

	"github.com/google/uuid"
	"pgregory.net/rapid"

	"sierradb/core/event"
	"sierradb/internal/base/sorted"
	"sierradb/internal/testkit/modeltest"
	"sierradb/vfs"
)

// Gaps change nothing of what lookups promise:
//   - An id is found if and only if it is stored, whatever was merged, rebuilt or opened again.
//   - A transaction that is not looked up ahead probes few filters.
//   - A stored id never counts as new because a block is corrupt, and the corruption is noted.

// timeID returns an id of version 7.
func timeID(millis uint64, last byte) (id uuid.UUID) {
	binary.BigEndian.PutUint64(id[:], millis<<16|0x7000)
	id[15] = last
	return id
}

func TestGaps_Machine(t *testing.T) { modeltest.Run(t, startGaps) }

func startGaps(t *rapid.T) map[string]func(*rapid.T) {
	m := newMachine(t)
	return map[string]func(*rapid.T){
		"transact": func(t *rapid.T) {
			for range rapid.IntRange(1, 6).Draw(t, "transactions") {
				m.transact(t)
			}
		},
		"work":     m.work,
		"catch up": m.catchUp,
		"reopen":   m.reopen,
		"distrust": m.distrust,
		"find":     m.find,
		"upgrade":  func(*rapid.T) { m.isOld = false },
		"":         m.check,
	}
}

// drawID draws an id of about the present time, a stored one, or any.
func (m *machine) drawID(t *rapid.T, kind string) uuid.UUID {
	switch {
	case kind == "stored" && len(m.log) > 0:
		return rapid.SampledFrom(m.log).Draw(t, "event").id
	case kind == "any":
		var id uuid.UUID
		half := rapid.OneOf(rapid.Uint64(), rapid.Just[uint64](math.MaxUint64)).Draw(t, "half")
		binary.BigEndian.PutUint64(id[:], half)
		return id
	}
	millis := uint64(len(m.log)) + rapid.Uint64Range(0, 6).Draw(t, "skew")
	return timeID(millis, rapid.ByteRange(0, 3).Draw(t, "last"))
}

// transact looks up a transaction as a leader does, and adds its events if all ids are new.
func (m *machine) transact(t *rapid.T) {
	m.x.shape.gapEach = rapid.SampledFrom([]int{1, 8}).Draw(t, "ids for a gap")
	m.x.shape.smallProbes = rapid.SampledFrom([]int{1, 4, smallProbes}).Draw(t, "probes")
	kinds := rapid.SampledFrom([][]string{{"now"}, {"stored"}, {"now", "stored"}, {"now", "any"}}).Draw(t, "kinds")
	s := drawStream(t)
	tx := &event.Transaction{Partition: s.partition, Key: s.key.Key}
	for range rapid.IntRange(1, 8).Draw(t, "events") {
		id := m.drawID(t, rapid.SampledFrom(kinds).Draw(t, "kind"))
		stream := rapid.SampledFrom([]string{"a", "a", "a", "b"}).Draw(t, "stream")
		if !slices.ContainsFunc(tx.Events, func(ev event.NewEvent) bool { return ev.ID == id }) {
			tx.Events = append(tx.Events, event.NewEvent{ID: id, GivenID: true, Stream: stream})
		}
	}
	for turns := 1; !m.x.LookAhead(tx, true); turns++ {
		if turns > 2*(1+len(tx.Events))*m.x.Parts() {
			t.Fatal("a turn has made no progress")
		}
	}
	probes := m.x.finder.probes
	streams := map[string]bool{}
	for _, ev := range tx.Events {
		want := m.of(func(e indexed) bool { return e.id == ev.ID && e.partition == s.partition })
		at, found, err := m.x.Find(ev.ID, s.partition, false)
		if err != nil || found != (len(want) > 0) || found && at != want[0] {
			t.Fatalf("Find(%s) = %+v, %v, %v; want %v", ev.ID, at, found, err, want)
		}
		if found {
			return
		}
		if !streams[ev.Stream] {
			streams[ev.Stream] = true
			healthy(m.x.NextVersion(s.partition, event.StreamKey{Key: tx.Key, ID: ev.Stream}))
		}
	}
	if n := m.x.finder.probes - probes; n > m.x.shape.smallProbes {
		t.Fatalf("%d probes are left for one step", n)
	}
	for _, ev := range tx.Events {
		s.key.ID = ev.Stream
		m.append(t, indexed{s, ev.ID, Location{Offset: 8 * int64(len(m.log))}})
	}
}

// fileOfTimes returns the options of an index with one file, which has an id of each tenth millisecond.
func fileOfTimes(t *testing.T, events uint64, format int) Options {
	o := Options{FS: vfs.NewMem(vfs.MemOptions{}), Dir: "bucket", Partitions: 1}
	if err := o.FS.MkdirAll(o.Dir); err != nil {
		t.Fatal(err)
	}
	x, at := New(o), Location{Offset: 8}
	x.Note(1, at)
	for n := range events {
		ev := event.Event{ID: timeID(10*n, 0), Stream: "a", Sequence: event.Sequence(n), Version: event.Version(n)}
		if err := x.Add(&ev, at); err != nil {
			t.Fatal(err)
		}
	}
	x.Seal(Checkpoint{Entry: 1, Segments: []Segment{{Base: 1}}})
	j := x.NextFlush()
	for !healthy(j.Step(1000)) {
	}
	if err := errors.Join(x.Done(j), x.flatten(0, format), x.Close()); err != nil {
		t.Fatal(err)
	}
	return o
}

// lookUp looks up the ids of a transaction as a leader does, and says whether all count as new.
func lookUp(x *Index, ids ...uuid.UUID) (areNew bool) {
	tx := new(event.Transaction)
	for _, id := range ids {
		tx.Events = append(tx.Events, event.NewEvent{ID: id, GivenID: true, Stream: "a"})
	}
	for !x.LookAhead(tx, true) {
	}
	return !slices.ContainsFunc(ids, func(id uuid.UUID) bool {
		_, found, err := x.Find(id, 0, false)
		return found || err != nil
	})
}

func TestGaps_NewIDsProbeNoFilter(t *testing.T) {
	const events = 1000
	x, _ := Open(fileOfTimes(t, events, sorted.Format), []string{fileName(1, 1)}, 1)
	defer x.Close()
	for n := range uint64(100) {
		var ids []uuid.UUID
		for last := range byte(100) {
			ids = append(ids, timeID(10*events+n, last))
		}
		if !lookUp(x, ids...) {
			t.Fatal("a new id is found")
		}
		if n == 50 && lookUp(x, timeID(70, 0)) {
			t.Fatal("a retry counts as new")
		}
	}
	if probes := x.finder.probes; probes > 2*gapEach {
		t.Errorf("10,000 new ids took %d probes", probes)
	}
}

func TestGaps_PlanCountsIDsBehindTheGap(t *testing.T) {
	x, _ := Open(fileOfTimes(t, 10, sorted.Format), []string{fileName(1, 1)}, 1)
	defer x.Close()
	inside, behind := timeID(11, 0), timeID(25, 0)
	x.files[0].gap = x.finder.gapFrom(x.files[0], firstHalf(inside[:]))
	plan := func(ids ...uuid.UUID) int {
		tx := new(event.Transaction)
		for _, id := range ids {
			tx.Events = append(tx.Events, event.NewEvent{ID: id, GivenID: true, Stream: "a"})
		}
		return x.planProbes(tx)
	}
	if within, across := plan(inside), plan(inside, behind); within != 1 || across != 3 {
		t.Errorf("%d probes are planned within the gap and %d across its end, expected 1 and 3", within, across)
	}
}

func TestGaps_EachCorruptBlock(t *testing.T) {
	const events = 1500
	for _, format := range []int{2, sorted.Format} {
		o := fileOfTimes(t, events, format)
		name := fileName(1, 1)
		h := healthy(o.FS.Open(o.Dir+"/"+name, vfs.Write))
		whole := make([]byte, healthy(h.Size()))
		healthy(h.ReadAt(whole, 0))
		for at := 0; at < len(whole); at += sorted.BlockSize {
			healthy(h.WriteAt(whole, 0))
			x, _ := Open(o, []string{name}, 1)
			x.shape.gapEach = 1
			corrupt := bytes.Clone(whole)
			corrupt[at+9] ^= 1
			healthy(h.WriteAt(corrupt, 0))
			for n := uint64(1); n < events; n += 7 {
				lookUp(x, timeID(10*n-5, 0)) // its gap ends at the next id
				if lookUp(x, timeID(10*n, 0)) {
					t.Fatalf("with corruption at %d, event %d counts as new", at, n)
				}
			}
			check := x.Checks()[0]
			for done, err := false, error(nil); !done && err == nil; {
				done, err = check.Step()
			}
			if !x.IsCorrupt() {
				t.Errorf("corruption at %d is not noted", at)
			}
			if err := x.Close(); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// The limits on probes, in the other tests and in a turn, mean something only if each probe is counted.
func TestCost_CountsEachProbe(t *testing.T) {
	const lookups = 8 * probesEachRead
	for _, format := range []int{2, sorted.Format} {
		x, _ := Open(fileOfTimes(t, 100, format), []string{fileName(1, 1)}, 1)
		for n := range uint64(lookups) {
			if _, found, err := x.Find(timeID(n%990, 1), 0, false); found || err != nil {
				t.Fatalf("a new id is found: %v", err)
			}
		}
		if probes := x.finder.probes; probes != lookups || x.Cost() != x.finder.Reads+lookups/probesEachRead {
			t.Errorf("%d lookups count as %d probes, and cost %d with %d reads", lookups, probes, x.Cost(), x.finder.Reads)
		}
		if err := x.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// A look for a gap costs a read. So it waits for enough ids that begin with the time, and for a turn with reads left.
func TestGaps_MoveOnlyWhenItPays(t *testing.T) {
	for _, c := range []struct {
		id             uuid.UUID
		ids, turnReads int
		want           int
	}{
		{timeID(1<<47, 0), 4, 100, 3}, {timeID(1<<47, 0), 3, 100, 0}, {uuid.UUID{0x80}, 4, 100, 0},
		{timeID(1<<47, 0), 4, 1, 1},
	} {
		x := inThreeFiles(t)
		x.shape.gapEach, x.shape.turnReads, x.shape.smallProbes = 4, c.turnReads, smallProbes
		tx := &event.Transaction{Events: slices.Repeat([]event.NewEvent{{ID: c.id, GivenID: true}}, c.ids)}
		x.LookAhead(tx, true)
		moved := slices.DeleteFunc(slices.Clone(x.files), func(f *file) bool { return !f.gap.has(math.MaxUint64 - 1) })
		if len(moved) != c.want {
			t.Errorf("%+v: %d files have a gap behind their last id", c, len(moved))
		}
	}
}
