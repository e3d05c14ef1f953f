package backup_test

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/bucket"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/recovery/backup"
	"sierradb/internal/recovery/inspect"
	"sierradb/internal/recovery/repair"
	"sierradb/internal/testkit/slowtest"
	"sierradb/internal/testkit/storetest"
	"sierradb/vfs"
	"sierradb/vfs/packed"
)

func readFile(t *testing.T, fs *vfs.Mem, name string) []byte {
	t.Helper()
	data, err := fs.ReadFile(name)
	must(t, err)
	return data
}

func identityOf(t *testing.T, fs vfs.FS) core.Identity {
	t.Helper()
	id, _, err := core.ReadIdentity(fs)
	must(t, err)
	return id
}

// indexes is an [inspect.Visitor] that collects the indexes of the valid entries.
type indexes []uint64

func (*indexes) Segment(*inspect.Segment) error       { return nil }
func (*indexes) Corruption(*inspect.Corruption) error { return nil }

func (l *indexes) Frame(_ int64, f *segment.Frame) error {
	*l = append(*l, f.Entry.Index)
	return nil
}

func validEntries(t *testing.T, fs vfs.FS, b event.BucketID) []uint64 {
	t.Helper()
	log, err := inspect.Open(fs, identityOf(t, fs), b)
	must(t, err)
	var valid indexes
	must(t, log.Walk(&valid))
	return valid
}

// wantSameSegments wants the segments of two stores to have the same bytes, whether they are packed or not.
func wantSameSegments(t *testing.T, made, original *vfs.Mem) {
	t.Helper()
	names := namesEnding(original, ".seg")
	if got := namesEnding(made, ".seg"); !slices.Equal(got, names) {
		t.Fatalf("the copy has %q, want %q", got, names)
	}
	for _, name := range names {
		got, err := vfs.ReadFile(packed.FS(made), name, 1<<30)
		want, otherErr := vfs.ReadFile(packed.FS(original), name, 1<<30)
		if err != nil || otherErr != nil || !bytes.Equal(got, want) {
			t.Errorf("%s differs: it has %d bytes, want %d; %v, %v", name, len(got), len(want), err, otherErr)
		}
	}
}

func namesEnding(fs *vfs.Mem, end string) []string {
	return slices.DeleteFunc(fs.Names(), func(name string) bool { return !strings.HasSuffix(name, end) })
}

// lacking returns the valid entries of bucket 0 that are not among some.
func lacking(t *testing.T, has []uint64, original vfs.FS) []uint64 {
	t.Helper()
	return slices.DeleteFunc(validEntries(t, original, 0), func(i uint64) bool { return slices.Contains(has, i) })
}

func corruptionOf(t *testing.T, fs vfs.FS) []inspect.Corruption {
	t.Helper()
	report, err := inspect.Verify(fs, identityOf(t, fs), 0, nil)
	must(t, err)
	return report.Corruption
}

// spoil damages a file of bucket 0, and says how.
func spoil(t *testing.T, r *actor.Rand, fs *vfs.Mem) string {
	t.Helper()
	numbers, err := inspect.Segments(fs, 0)
	must(t, err)
	name := inspect.SegmentPath(0, pick(r, numbers...))
	if r.Chance(1, 16) {
		name = inspect.StatePath(0)
		must(t, vfs.WriteFile(fs, name, []byte("rotten")))
		return name + " is rotten"
	}
	data := readFile(t, fs, name)
	from := pick(r, r.Intn(len(data)), r.Intn(len(data)), 0, min(22, len(data)-1), max(0, len(data)-20))
	switch r.Intn(6) {
	case 0:
		name = inspect.SegmentPath(0, pick(r, numbers...))
		must(t, fs.Remove(name))
		return name + " is lost"
	case 1:
		must(t, vfs.WriteFile(fs, name, data[:from+1]))
		return fmt.Sprint(name, " ends behind ", from)
	case 2, 3:
		n := min(pick(r, 400, 1000, len(data)), len(data)-from)
		must(t, fs.Corrupt(name, int64(from), make([]byte, n)))
		return fmt.Sprint(name, " has ", n, " zeros at ", from)
	}
	must(t, fs.FlipBit(name, int64(from), 1))
	return fmt.Sprint(name, " has a wrong bit at ", from)
}

// growingStore returns a store at three moments. At the last one, its first two segments are packed.
func growingStore(t *testing.T) (moments []*vfs.Mem) {
	s, _ := oneBucket(t, segment.Format6)
	for _, more := range []int{0, 3, 14} {
		must(t, s.Append(more, 100), s.SaveCommits())
		moments = append(moments, s.FS.Clone())
	}
	must(t, storetest.Pack(moments[2], 0, 1), storetest.Pack(moments[2], 0, 2))
	return moments
}

// TestCopy_OfAnyCorruption: a backup of a corrupt store loses no entry of the older backup, gets all that the store
// still has unless it says otherwise, and hides no loss. The backup after a repair is whole again.
func TestCopy_OfAnyCorruption(t *testing.T) {
	moments := growingStore(t)
	var backups []*vfs.Mem
	for _, fs := range moments {
		out := newDisk()
		run(t, fs, out, backup.Options{}, nil)
		backups = append(backups, out)
	}
	for seed := range slowtest.Size[uint64](400, 100) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := actor.NewRand(seed)
			now := r.Intn(len(moments))
			whole, store, out := moments[now], moments[now].Clone(), newDisk()
			for range r.Range(1, 2) {
				t.Log(spoil(t, r, store))
			}
			var older *vfs.Mem
			if r.Chance(2, 3) {
				then := r.Intn(now + 1)
				t.Logf("the store is of moment %d, and the older backup of moment %d", now, then)
				older = backups[then]
				out = older.Clone()
			}
			o := backup.Options{HasLinks: func(string) bool { return seed%2 == 0 }}
			for range 2 {
				checkCorruptCopy(t, run(t, store, out, o, nil).Buckets[0], store, older, out)
				older = out.Clone()
			}

			if b := run(t, whole, out, o, nil).Buckets[0]; b.Err != nil || len(b.Corruption) > 0 {
				t.Errorf("after the repair, the report is %+v", b)
			}
			wantSameSegments(t, out, whole)
			if list := readFile(t, out, core.BucketDir(0)+"/reread"); len(list) > 0 {
				t.Errorf("after the repair, each backup reads the segments %q again", list)
			}
		})
	}
}

// checkCorruptCopy compares the report of a backup with its files. older is nil for a first backup.
func checkCorruptCopy(t *testing.T, b backup.Bucket, store, older, out *vfs.Mem) {
	t.Helper()
	if left := namesEnding(out, vfs.TempSuffix); len(left) > 0 {
		t.Errorf("the backup has %q", left)
	}
	has := validEntries(t, out, 0)
	if older != nil && len(lacking(t, has, older)) > 0 {
		t.Fatalf("the backup has lost the entries %v: %+v", lacking(t, has, older), b)
	}
	isKept := slices.ContainsFunc(b.Corruption, func(d backup.Corruption) bool { return d.OlderKept })
	isRight := !slices.ContainsFunc(b.Corruption, func(d backup.Corruption) bool { return !d.Right })
	if older == nil && (isKept || b.Err != nil) {
		t.Fatalf("a first backup reports %+v", b)
	}
	if b.Err != nil {
		return
	}
	if lacks := lacking(t, has, store); !isKept && len(lacks) > 0 {
		t.Fatalf("the backup lacks the entries %v: %+v", lacks, b)
	}
	found := corruptionOf(t, out)
	if !isKept && isRight != (len(found) == 0) {
		t.Fatalf("the backup has %+v, and reports %+v", found, b)
	}
}

// A server may change what is not committed between two steps, so only what a second reading finds is corruption. That
// holds for each bucket, whatever has become of the one before.
func TestCopy_ReadsEachBucketAgain(t *testing.T) {
	s := newStore(t)
	must(t, s.SaveCommits())
	for _, diverges := range []bool{false, true} {
		fs := s.FS.Clone()
		flip := func(b event.BucketID) error { return fs.FlipBit(inspect.SegmentPath(b, 2), 2000, 1) }
		must(t, flip(0), flip(1))
		c, err := backup.New(fs, newDisk(), backup.Options{})
		must(t, err)
		wait := func(buckets int) { stepUntil(t, c, func() bool { return len(c.Buckets) == buckets }) }
		wait(1)
		wait(0)
		if diverges {
			must(t, vfs.WriteFile(fs, core.BucketDir(0)+"/diverged-3", nil))
		}
		wait(2)
		wait(1)
		must(t, flip(1))
		for more := true; more; {
			more, err = c.Step()
			must(t, err)
		}
		if b := c.Buckets[1]; len(b.Corruption) > 0 || b.Entries != s.Commits()[1] {
			t.Errorf("the first bucket diverges: %t; the second one is %+v", diverges, b)
		}
	}
}

func TestRereadLists(t *testing.T) {
	s, out := newStore(t), newDisk()
	run(t, s.FS, out, backup.Options{}, nil)
	must(t, out.FlipBit(inspect.SegmentPath(0, 1), 2000, 1), out.FlipBit(inspect.SegmentPath(0, 3), 2000, 1))
	lists := backup.RereadLists(out, corruptionOf(t, out))
	if len(lists) != 1 {
		t.Fatalf("the lists are %q", lists)
	}
	must(t, out.Remove(lists[0]))
	if lists := backup.RereadLists(out, corruptionOf(t, out)); len(lists) > 0 {
		t.Errorf("once they are deleted, the lists are %q", lists)
	}
	run(t, s.FS, out, backup.Options{}, nil)
	wantAll(t, s, out)
	must(t, vfs.WriteFile(out, inspect.StatePath(0), []byte("rotten")))
	if lists := backup.RereadLists(out, corruptionOf(t, out)); len(lists) > 0 {
		t.Errorf("raft.state is always written anew, and the lists are %q", lists)
	}
}

// An older backup keeps the entries that the store has given up. A new backup knows of the loss.
func TestCopy_OfAnAcceptedLoss(t *testing.T) {
	s, older := oneBucket(t, segment.Format6)
	if names := namesEnding(older, bucket.AcceptedName); len(names) > 0 {
		t.Errorf("without a loss, the backup has %q", names)
	}
	fs := s.FS.Clone()
	must(t, fs.Corrupt(inspect.SegmentPath(0, 2), 2000, []byte{1, 2, 3}))
	p, err := repair.New(fs, repair.Options{AcceptLoss: true})
	must(t, err)
	must(t, p.Apply())
	if err := tryCopy(fs, older); err == nil || !strings.Contains(err.Error(), "has given up: back up to a new") {
		t.Errorf("into the older backup: %v", err)
	}
	wantAll(t, s, older)
	out := newDisk()
	must(t, tryCopy(fs, out), tryCopy(fs, out))
	if found := corruptionOf(t, out); len(found) > 0 {
		t.Errorf("the new backup has %+v", found)
	}
}

// No repair brings back the end of a log once its loss is accepted.
func TestCopy_AdvisesNoRepairOfAnEndThatWasGivenUp(t *testing.T) {
	s, older := oneBucket(t, segment.Format6)
	fs := s.FS.Clone()
	numbers, err := inspect.Segments(fs, 0)
	must(t, err)
	for _, number := range numbers[2:] {
		must(t, fs.Remove(inspect.SegmentPath(0, number)))
	}
	p, err := repair.New(fs, repair.Options{AcceptLoss: true})
	must(t, err)
	must(t, p.Apply())
	if err := tryCopy(fs, older); err == nil || !strings.Contains(err.Error(), "has given up: back up to a new") {
		t.Errorf("into the older backup: %v", err)
	}
}

// The header of a packed segment can be derived like any other. Its other valid frames are copied, too.
func TestCopy_UnpacksACorruptSegment(t *testing.T) {
	s, _ := oneBucket(t, segment.Format6)
	for offset, isRight := range map[int64]bool{22: true, 2000: false} {
		store, out := s.FS.Clone(), newDisk()
		name := inspect.SegmentPath(0, 2)
		must(t, store.FlipBit(name, offset, 1))
		packAs(t, store, name, packed.Label{})
		b := run(t, store, out, backup.Options{}, nil).Buckets[0]
		checkCorruptCopy(t, b, store, nil, out)
		if len(b.Corruption) != 1 || b.Corruption[0].Right != isRight || strings.Contains(packing(t, out), "P") {
			t.Errorf("with a wrong bit at %d, the segments are %s, and the report is %+v", offset, packing(t, out), b)
		}
	}
}

// The next backup reads only those sealed segments again that have corrupt bytes.
func TestCopy_ListsTheCorruptSegments(t *testing.T) {
	s, _ := oneBucket(t, segment.Format6)
	second, third := inspect.SegmentPath(0, 2), inspect.SegmentPath(0, 3)
	must(t, s.FS.FlipBit(second, int64(len(readFile(t, s.FS, second)))-20, 1))
	f := func(want string) {
		t.Helper()
		out := newDisk()
		run(t, s.FS, out, backup.Options{}, nil)
		if got := readFile(t, out, core.BucketDir(0)+"/reread"); string(got) != want {
			t.Errorf("the list has %q, want %q", got, want)
		}
	}
	f("2\n")
	must(t, s.FS.Corrupt(third, 0, make([]byte, 400)))
	f("2\n3\n")
}

// Where the older backup has nothing, the corrupt bytes are copied as they are: a repair may still make use of them.
func TestCopy_TakesCorruptBytes(t *testing.T) {
	s, older := oneBucket(t, segment.Format6)
	last, size := lastSegment(t, older)
	must(t, s.Append(8, 0), s.SaveCommits())
	_, grown := lastSegment(t, s.FS)
	twice := s.FS.Clone()
	must(t, twice.FlipBit(last, (size+grown)/2, 1), twice.FlipBit(last, grown-20, 1))
	run(t, twice, older, backup.Options{HasLinks: func(string) bool { return true }}, nil)
	wantSameSegments(t, older, twice)

	log, _ := readPlaced(t, s.FS, 0)
	start := log.clients[slices.IndexFunc(log.clients, func(e placedEvent) bool { return e.at.Segment == 2 })].at.Offset
	second, out := inspect.SegmentPath(0, 2), newDisk()
	must(t, s.FS.Corrupt(second, start, bytes.Repeat([]byte{7}, len(readFile(t, s.FS, second))-int(start))))
	run(t, s.FS, out, backup.Options{}, nil)
	wantSameSegments(t, out, s.FS)
}
