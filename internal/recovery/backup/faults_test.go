package backup_test

import (
	"reflect"
	"testing"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/recovery/backup"
	"sierradb/internal/recovery/inspect"
	"sierradb/internal/testkit/slowtest"
	"sierradb/internal/testkit/storetest"
	"sierradb/vfs"
)

// A faultyDisk fails one operation, and counts the files that are open.
type faultyDisk struct {
	failAt int // counted from 1; 0: none
	ops    int
	open   int
	failed *vfs.Op
}

func (d *faultyDisk) Before(op vfs.Op) (v vfs.Verdict) {
	d.ops++
	if d.ops == d.failAt {
		d.failed = &op
		v.Err = vfs.ErrIO
	}
	return v
}

func (*faultyDisk) After(vfs.Op) {}

func (d *faultyDisk) over(fs vfs.FS) vfs.FS { return countingFS{vfs.Inject(fs, d), d} }

// hasLostAWrite reports whether the operation that has failed was to change the disk.
func (d *faultyDisk) hasLostAWrite() bool { return d.failed != nil && isChange(*d.failed) }

func isChange(op vfs.Op) bool {
	switch op.Kind {
	case vfs.OpWrite, vfs.OpTruncate, vfs.OpSync, vfs.OpSyncDir, vfs.OpRename, vfs.OpRemove, vfs.OpMkdir:
		return true
	}
	return false
}

type countingFS struct {
	vfs.FS
	disk *faultyDisk
}

func (c countingFS) Open(name string, flag vfs.Flag) (vfs.File, error) {
	f, err := c.FS.Open(name, flag)
	if err != nil {
		return nil, err
	}
	c.disk.open++
	return countedFile{f, c.disk}, nil
}

type countedFile struct {
	vfs.File
	disk *faultyDisk
}

func (f countedFile) Close() error {
	f.disk.open--
	return f.File.Close()
}

// tryCopy makes a backup, and returns the error that ends it or the first that it reports of a bucket.
func tryCopy(from, to vfs.FS) error {
	c, err := backup.New(from, to, backup.Options{})
	for more := true; more && err == nil; {
		more, err = c.Step()
	}
	for i := 0; err == nil && i < len(c.Buckets); i++ {
		err = c.Buckets[i].Err
		if found := c.Buckets[i].Corruption; len(found) > 0 {
			err = &found[0].CorruptionError
		}
	}
	return err
}

// TestCopy_Fails: whichever operation on the store or the target fails, no file stays open, the older backup stays
// whole, and a backup that reports success is complete. The next backup completes the work.
func TestCopy_Fails(t *testing.T) {
	for _, format := range []segment.StoreFormat{segment.FormatUpgraded, segment.Format6} {
		s, older := oneBucket(t, format)
		had := s.Commits()
		must(t, s.Append(12, 300), s.WriteIndex(), storetest.Pack(s.FS, 0, 1))
		want := entries(t, s.FS.Clone())
		for op := 0; ; op += slowtest.Size(1, 2) {
			d := &faultyDisk{failAt: op}
			out := older.Clone()
			err := tryCopy(d.over(s.FS), d.over(out))
			if d.open != 0 || err == nil && d.hasLostAWrite() || err != nil && d.failed == nil {
				t.Fatalf("format %d, after the failure of %v: %d files are open, and the error is %v",
					format, d.failed, d.open, err)
			}
			if err != nil {
				samePrefix(t, want, entries(t, out.Clone()), had)
				must(t, tryCopy(s.FS, out))
			}
			samePrefix(t, want, entries(t, out), s.Commits())
			if op > d.ops {
				break
			}
		}
	}
}

// TestRestore_SourceFails: whichever operation on a source fails, no file stays open, and the restore either fails or
// makes the same store, and reports it truly.
func TestRestore_SourceFails(t *testing.T) {
	h := splittable(t)
	h.append("a", 12)
	older := h.sources()[0]
	time := h.pause()
	h.trim(2, "a")
	h.append("b", 1)
	h.compact()
	for i, o := range []backup.PlanOptions{
		{}, {Buckets: 2}, {Undo: &backup.Undo{Since: time}}, {Until: &backup.Until{Time: time}, Buckets: 2},
	} {
		var want [][]segment.Entry
		for op := 0; ; op += slowtest.Size(1, 3) {
			d := &faultyDisk{failAt: op}
			o.Older = []backup.Source{{Name: "older", FS: d.over(older.FS)}}
			to, target := newDisk(), new(faultyDisk)
			var made []backup.Bucket
			p, err := backup.NewPlan([]backup.Source{{Name: "store", FS: d.over(h.FS)}}, o)
			if err == nil {
				made, _, err = p.Restore(target.over(to), actor.NewRand(1), nil)
			}
			if d.open+target.open != 0 || err != nil && (d.failed == nil || len(to.Names()) > 0) {
				t.Fatalf("plan %d, after the failure of %v: %d and %d files are open, and the error is %v",
					i, d.failed, d.open, target.open, err)
			}
			if op == 0 {
				want = entries(t, to.Clone())
				checkMade(t, to, made, want)
			} else if err == nil && !reflect.DeepEqual(entries(t, to), want) {
				t.Fatalf("plan %d, after the failure of %v: the store differs", i, d.failed)
			}
			if op > d.ops {
				break
			}
		}
	}
}

// TestRestore_OfAnArchiveFails: whichever operation on the target fails, no file stays open, no lost write is passed
// over, and the next run makes the same store. The first run resumes one that has left a corrupt segment.
func TestRestore_OfAnArchiveFails(t *testing.T) {
	from := withDeletions(t).archived()
	earlier := nearlyRestored(t, from, compact)
	must(t, earlier.FlipBit(inspect.SegmentPath(0, 3), 100, 1), earlier.Remove(inspect.SegmentPath(0, 1)))
	for op := 1; ; op++ {
		d, disk := &faultyDisk{failAt: op}, earlier.Clone()
		_, err := restoreInto(d.over(disk), from, compact)
		if d.open != 0 || err == nil && d.hasLostAWrite() || err != nil && d.failed == nil {
			t.Fatalf("after the failure of %v: %d files are open, and the error is %v", d.failed, d.open, err)
		}
		if err != nil {
			_, err = restoreInto(disk, from, compact)
		}
		must(t, err)
		wantAsFresh(t, disk, from, compact)
		if d.failed == nil {
			break
		}
	}
}

// checkMade compares the report of a restore with the store.
func checkMade(t *testing.T, fs vfs.FS, made []backup.Bucket, logs [][]segment.Entry) {
	t.Helper()
	if len(made) != len(logs) {
		t.Fatalf("%d of %d buckets are reported", len(made), len(logs))
	}
	for b, m := range made {
		files, err := inspect.Segments(fs, event.BucketID(b))
		if err != nil || int(m.ID) != b || m.Entries != uint64(len(logs[b])) || m.Copied != len(files) {
			t.Errorf("bucket %d has %d entries in %d segments, and the report is %+v; %v",
				b, len(logs[b]), len(files), m, err)
		}
	}
}

// TestCopy_KeepsTheNewestMap: whatever becomes of the node's map, the backup has the last one that could be read.
func TestCopy_KeepsTheNewestMap(t *testing.T) {
	c := newCluster(t, []int{0}, []int{1})
	n, out := c.Nodes[0], newDisk()
	want := c.Map
	save := func() error {
		want = want.Next()
		return n.SaveMap(want)
	}
	for i, change := range []func() error{
		func() error { return nil }, save, func() error { return n.FS.FlipBit(core.MapName, 9, 0) }, save,
		func() error { return n.FS.Remove(core.MapName) }, save,
	} {
		must(t, change())
		id := run(t, n.FS, out, backup.Options{}, nil).Identity
		if got, err := core.ReadMap(out, id); err != nil || got.Number != want.Number {
			t.Errorf("after change %d, the backup has map %d, want %d; %v", i, got.Number, want.Number, err)
		}
	}
}
