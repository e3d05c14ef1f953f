package backup_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/index"
	"sierradb/core/segment"
	"sierradb/internal/recovery/backup"
	"sierradb/internal/recovery/inspect"
	"sierradb/internal/testkit/storetest"
	"sierradb/vfs"

	"github.com/google/uuid"
)

// storedBytes returns the sizes of all segments and of all index files.
func storedBytes(t *testing.T, fs *vfs.Mem, buckets int) (segments, indexes int64) {
	t.Helper()
	files, err := storetest.Files(fs)
	must(t, err)
	for b := range event.BucketID(buckets) {
		numbers, err := inspect.Segments(fs, b)
		must(t, err)
		for _, number := range numbers {
			segments += int64(len(files[inspect.SegmentPath(b, number)]))
		}
	}
	for _, name := range fs.Names() {
		if strings.HasSuffix(name, index.Ext) {
			indexes += int64(len(files[name]))
		}
	}
	return segments, indexes
}

// TestCopy_ReportsItsWork: the progress adds up to the plain log, whether segments are copied or kept, plain or packed.
func TestCopy_ReportsItsWork(t *testing.T) {
	s, _ := oneBucket(t, segment.Format6)
	must(t, storetest.Pack(s.FS, 0, 1), s.WriteIndex())
	out := newDisk()
	var before int64
	for round := range 3 {
		var passed int64
		c := run(t, s.FS, out, backup.Options{Progress: func(n int64) { passed += n }}, nil)
		plain, err := inspect.BucketSize(out, 0)
		numbers, listErr := inspect.Segments(out, 0)
		must(t, err, listErr)
		segments, indexes := storedBytes(t, out, 1)
		if b := c.Buckets[0]; passed != plain || c.Bytes != segments+indexes-before || b.Copied+b.Kept != len(numbers) ||
			b.Entries != s.Commits()[0] {
			t.Errorf("round %d: %d of %d bytes have passed, %d of %d are written, and the bucket is %+v",
				round, passed, plain, c.Bytes, segments+indexes-before, b)
		}
		before = segments + indexes
		must(t, s.Append(30*round, 300))
	}
}

// TestRestore_ReportsItsWork: each kind of restore reports the bytes that it has written, and a progress that ends
// near the size of its plan.
func TestRestore_ReportsItsWork(t *testing.T) {
	h := splittable(t)
	for i := range 150 {
		h.append(fmt.Sprint("s", i%10), 1)
	}
	time := h.pause()
	h.trim(1, "a")
	must(t, h.SaveCommits())
	for i, from := range slices.Concat(h.sources(), h.archived()) {
		for _, o := range []backup.PlanOptions{
			{}, {Buckets: 2}, {Undo: &backup.Undo{Since: time}}, {Undo: &backup.Undo{Since: time}, Buckets: 2},
		} {
			p, err := backup.NewPlan([]backup.Source{from}, o)
			must(t, err)
			to := newDisk()
			var passed int64
			made, bytes, err := p.Restore(to, actor.NewRand(1), func(n int64) { passed += n })
			must(t, err)
			segments, indexes := storedBytes(t, to, p.Buckets)
			if bytes < segments*8/10 || bytes > segments+indexes || passed < p.Bytes*6/10 || passed > p.Bytes*11/10 {
				t.Errorf("source %d, %+v: %d of %d bytes have passed, and %d of %d are reported as written",
					i, o, passed, p.Bytes, bytes, segments)
			}
			checkMade(t, to, made, entries(t, to.Clone()))
		}
	}
}

// The erasure behind the moment is appended in a later term. A server finds it committed, and doubts nothing.
func TestUntil_CommitsWhatItAppends(t *testing.T) {
	for appended := range uint64(2) {
		h := newHistory(t, 1)
		kept := h.append("a", 2)
		until := &backup.Until{Before: new(h.append("a", 1).ID)}
		if appended > 0 {
			h.erase(kept)
		}
		p, err := backup.NewPlan(h.sources(), backup.PlanOptions{Until: until, Now: h.Now()})
		must(t, err)
		to, d := newDisk(), new(faultyDisk)
		made, _, err := p.Restore(d.over(to), actor.NewRand(1), nil)
		must(t, err)
		checkMade(t, to, made, entries(t, to.Clone()))
		log, id := readPlaced(t, to, 0)
		if d.open > 0 || slices.ContainsFunc(log.own, func(e placedEvent) bool { return e.ID == uuid.Nil }) {
			t.Errorf("%d files are open, and the records are %+v", d.open, log.own)
		}
		want := segment.State{Term: id.RestoredAt() + appended, Commit: 2 + appended}
		if got, err := inspect.ReadState(to, id, 0); err != nil || got.State != want {
			t.Errorf("raft.state has %+v, want %+v; %v", got.State, want, err)
		}
	}
}
