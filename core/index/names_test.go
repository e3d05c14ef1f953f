package index

import (
	"errors"
	"fmt"
	"math"
	"testing"

	"github.com/google/uuid"

	"sierradb/core/event"
	"sierradb/internal/base/sorted"
	"sierradb/vfs"
)

// keyedIndex returns an index whose files have n streams with a key of their own. Their ids begin with prefix.
func keyedIndex(t testing.TB, names *Names, prefix string, n int) *Index {
	x := New(Options{FS: vfs.NewMem(vfs.MemOptions{}), Dir: "bucket", Partitions: 1, Names: names, TableEvents: 1000})
	if err := x.o.FS.MkdirAll(x.o.Dir); err != nil {
		t.Fatal(err)
	}
	for i := range n {
		ev := event.Event{Stream: fmt.Sprint(prefix, i), Sequence: event.Sequence(i), ID: keyOfStream(i), Key: keyOfStream(i)}
		if err := x.Add(&ev, Location{Offset: int64(i) * 8}); err != nil {
			t.Fatal(err)
		}
		if x.IsFull(false) {
			x.Seal(Checkpoint{Entry: uint64(i + 1)})
		}
		for j := x.nextJob(); j != nil; j = x.nextJob() {
			if !healthy(j.Step(math.MaxInt)) || x.Done(j) != nil {
				t.Fatal("a file is not written")
			}
		}
	}
	return x
}

func keyOfStream(i int) uuid.UUID { return uuid.UUID{1, byte(i), byte(i >> 8), byte(i >> 16)} }

func TestNames_AreFoundInFiles(t *testing.T) {
	const n = 19_000 // two merged files, and three that are not
	var names Names
	x := keyedIndex(t, &names, "order-", n)
	if len(names.recent) > 0 || x.Bytes() > 10*n {
		t.Errorf("%d of %d streams are in memory, and the index takes %d bytes", len(names.recent), n, x.Bytes())
	}
	for i := range 2 * n {
		key, ok, err := names.Find(nil, fmt.Sprint("order-", i))
		if err != nil || ok != (i < n) || ok && key != keyOfStream(i) {
			t.Fatalf("order-%d has the key %s: %t, %v", i, key, ok, err)
		}
	}
	if _, ok, _ := names.Find(nil, "order-"); ok {
		t.Error("the beginning of an id is found")
	}
	if err := x.Close(); err != nil || len(names.files) > 0 {
		t.Errorf("%d files are asked when the index is closed: %v", len(names.files), err)
	}
}

// offsetOf returns where the block begins that has the first record from a key on. The file then counts as corrupt.
func offsetOf(f *file, key string) int64 {
	var r sorted.Reader
	healthy(r.Ceiling(f.records, []byte(key)))
	flaw, _ := errors.AsType[*event.CorruptionError](r.Corruption(""))
	return flaw.Offset
}

// A stream must not count as absent because its record cannot be read: an append would begin a second one.
func TestNames_CorruptFile(t *testing.T) {
	var names Names
	x := keyedIndex(t, &names, "order-", 1000)
	f := x.files[0]
	h := healthy(x.o.FS.Open(f.name, vfs.Write))
	twin := keyedIndex(t, new(Names), "order-", 1000).files[0]
	healthy(h.WriteAt([]byte("wrong"), offsetOf(twin, "korder-5\x00\x01")))
	if _, ok, err := names.Find(nil, "order-5"); ok || !errors.Is(err, event.ErrCorrupt) {
		t.Errorf("a stream in a corrupt block is found: %t, %v", ok, err)
	}
	if _, ok, err := names.Find(nil, "invoice-5"); ok || err != nil {
		t.Errorf("a stream that the file does not list is found: %t, %v", ok, err)
	}
	if _, found := x.Corrupt(); !found {
		t.Error("the file is not made anew")
	}
}

// BenchmarkNames_Absent is what a new stream without a key costs in a store whose other streams have keys.
func BenchmarkNames_Absent(b *testing.B) {
	for _, buckets := range []int{4, 32} {
		var names Names
		for i := range buckets {
			keyedIndex(b, &names, fmt.Sprint("order-", i, "-"), 45_000)
		}
		b.Run(fmt.Sprint(len(names.files), " files"), func(b *testing.B) {
			for i := 0; b.Loop(); i++ {
				if _, ok, _ := names.Find(nil, fmt.Sprint("invoice-", i)); ok {
					b.Fatal("a stream is found that nobody has added")
				}
			}
		})
	}
}

// A read may fail without a flaw of the file. The filter of its names is incomplete then, so the file is rebuilt.
func TestNames_UnreadAtTheStart(t *testing.T) {
	x, d := onFailingDisk(t, 2)
	x.fill(1)
	x.catchUp()
	for n := 1; n == 1 || len(d.failed) > 0; n++ {
		x.must(x.Close())
		d.failsIn, d.err, d.failed = n, vfs.ErrNoSpace, nil
		x.Index, _ = Open(x.o, []string{fileName(1, faultEvents)}, faultEvents)
		d.failsIn = 0
		if x.Written() > 0 && !x.IsCorrupt() {
			x.checkLookups(false)
		}
	}
}

func TestNames_LastAsLongAsAnyIndexHasThem(t *testing.T) {
	var names Names
	first, second := keyedIndex(t, &names, "order-", 1), keyedIndex(t, &names, "order-", 1)
	for i, x := range []*Index{first, first, second} {
		err := x.Close()
		if _, ok, _ := names.Find(nil, "order-0"); err != nil || ok != (x == first) {
			t.Errorf("after closing %d, the stream is found: %t, %v", i, ok, err)
		}
	}
	if _, ok, err := (*Names)(nil).Find(nil, "order-0"); ok || err != nil {
		t.Errorf("without Names, the stream is found: %t, %v", ok, err)
	}
}

// After a start the files answer. Their filters spare the reads for other ids, and no lookup depends on an earlier one.
func TestNames_AfterAStart(t *testing.T) {
	for _, format := range []int{2, sorted.Format} {
		x := newAged(t, faultEvents, false)
		x.format = format
		x.fill(1)
		x.catchUp()
		x.must(x.Close())
		x.o.Names = new(Names)
		d := x.watch()
		x.checkLookups(false)
		d.ops = nil
		for _, id := range []string{"a-0", "a-0", "a-1", "c"} {
			_, ok, err := x.o.Names.Find(nil, id)
			if reads := d.take(vfs.OpRead); err != nil || ok != (id == "a-0") || ok != (reads > 0) {
				t.Errorf("format %d: %s is found after %d reads: %t, %v", format, id, reads, ok, err)
			}
		}
	}
}
