package index

import (
	"fmt"
	"slices"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/vfs"

	"github.com/google/uuid"
)

func TestAdd_Refuses(t *testing.T) {
	x := New(Options{Partitions: 2})
	add := func(p event.PartitionID, s event.Sequence, v event.Version, want bool) {
		t.Helper()
		ev := event.Event{ID: uuid.UUID{byte(s + 1)}, Partition: p, Sequence: s, Version: v, Stream: "s"}
		if err := x.Add(&ev, Location{Offset: 64}); (err == nil) != want {
			t.Errorf("partition %d, sequence %d, version %d: %v", p, s, v, err)
		}
	}
	add(0, 1, 0, false)
	add(0, 0, 1, false)
	add(3, 0, 0, false) // 2 is the own one
	add(0, 0, 0, true)
	add(0, 0, 0, false)
	add(0, 1, 0, false)
	add(0, 1, 2, false)
	add(0, 1, 1, true)
	add(1, 0, 0, true) // another stream: the partition is part of the key
	if n := len(healthy(x.Partition(nil, 0, 0, 10, 10, false))); n != 2 {
		t.Errorf("%d events in the partition, want 2", n)
	}
}

// TestLists_Long walks lists over many chunks.
func TestLists_Long(t *testing.T) {
	var m lists
	var a, b list
	const n = 10_000
	for i := range uint32(n) {
		m.push(&a, 2*i)
		m.push(&b, 2*i+1)
		if m.last(&a) != 2*i || m.last(&b) != 2*i+1 {
			t.Fatalf("the last numbers of %d are %d and %d", i+1, m.last(&a), m.last(&b))
		}
	}
	r := actor.NewRand(1)
	for range 2000 {
		first := r.Uint64n(n)
		count := 1 + r.Uint64n(n-first)
		got := m.take(nil, &b, first, count, false)
		for i, o := range got {
			if o != 2*uint32(first+uint64(i))+1 {
				t.Fatalf("number %d of the list is %d", first+uint64(i), o)
			}
		}
		down := m.take(nil, &b, first+count-1, count, true)
		slices.Reverse(down)
		if uint64(len(got)) != count || !slices.Equal(got, down) {
			t.Fatalf("%d numbers from %d: ascending and descending differ", count, first)
		}
	}
}

func TestFiles_LargeOnesMergeInPairs(t *testing.T) {
	fs := vfs.NewMem(vfs.MemOptions{})
	if err := fs.MkdirAll("bucket"); err != nil {
		t.Fatal(err)
	}
	x := New(Options{FS: fs, Dir: "bucket", Partitions: 1, TableEvents: 1})
	for i := range 5*fanIn*fanIn + 2*fanIn + 2 {
		ev := event.Event{
			ID: uuid.UUID{byte(i), byte(i >> 8)}, Sequence: event.Sequence(i), Version: event.Version(i), Stream: "s",
		}
		if err := x.Add(&ev, Location{Offset: int64(i) * 64}); err != nil {
			t.Fatal(err)
		}
		x.Seal(Checkpoint{Entry: uint64(i + 1)})
		for j := x.nextJob(); j != nil; j = x.nextJob() {
			for done := false; !done; {
				done = healthy(j.Step(1000))
			}
			if err := x.Done(j); err != nil {
				t.Fatal(err)
			}
		}
	}
	var sizes []uint64
	for _, f := range x.files {
		sizes = append(sizes, f.events)
	}
	if want := []uint64{4 * fanIn * fanIn, fanIn * fanIn, fanIn, fanIn, 1, 1}; !slices.Equal(sizes, want) {
		t.Errorf("the files have %v events, expected %v", sizes, want)
	}
}

// TestFiles_LongStreams merges files with streams whose events take many records.
func TestFiles_LongStreams(t *testing.T) {
	fs := vfs.NewMem(vfs.MemOptions{})
	if err := fs.MkdirAll("bucket"); err != nil {
		t.Fatal(err)
	}
	x := New(Options{FS: fs, Dir: "bucket", Partitions: 1, TableEvents: 100})
	const n = 10_000
	names := []string{"long", "longer", "short"}
	streamOf := func(i int) int {
		if i%1000 == 7 {
			return 2
		}
		return i / 16 % 2
	}
	var at [3][]Location
	for i := range n {
		s := streamOf(i)
		ev := event.Event{
			ID: uuid.UUID{byte(i), byte(i >> 8)}, Sequence: event.Sequence(i), Version: event.Version(len(at[s])),
			Stream: names[s],
		}
		where := Location{Segment: i / 3000, Offset: int64(i%3000) * 64}
		if err := x.Add(&ev, where); err != nil {
			t.Fatal(err)
		}
		at[s] = append(at[s], where)
		if x.IsFull(false) {
			x.Seal(Checkpoint{Entry: uint64(i + 1)})
		}
		for j := x.nextJob(); j != nil; j = x.nextJob() {
			for done := false; !done; {
				done = healthy(j.Step(1000))
			}
			if err := x.Done(j); err != nil {
				t.Fatal(err)
			}
		}
	}
	if files := len(x.files); files > 3*fanIn || x.files[0].level < 2 {
		t.Errorf("%d files, the first of level %d", files, x.files[0].level)
	}
	for s, name := range names {
		key := event.StreamKey{ID: name}
		if next := healthy(x.NextVersion(0, key)); int(next) != len(at[s]) {
			t.Errorf("stream %s continues with %d, want %d", name, next, len(at[s]))
		}
		if got := healthy(x.Stream(nil, 0, key, 0, n, n, false)); !slices.Equal(got, at[s]) {
			t.Errorf("stream %s: %d events are wrong", name, len(got))
		}
		for !x.SortStreams(1000) {
		}
		list := healthy(x.Streams(nil, name, event.StreamKey{}, 1))
		if len(list) != 1 || list[0].Stream != key || int(list[0].Last) != len(at[s])-1 {
			t.Errorf("stream %s is listed as %v, want its last version %d", name, list, len(at[s])-1)
		}
	}
}

// TestLookups_NoAllocation: a request's bytes are looked up as they are.
func TestLookups_NoAllocation(t *testing.T) {
	x := New(Options{Partitions: 1})
	for i := range 1000 {
		ev := event.Event{
			ID: uuid.UUID{byte(i), byte(i >> 8)}, Sequence: event.Sequence(i), Version: event.Version(i / 10),
			Stream: fmt.Sprintf("stream-%d", i%10),
		}
		if err := x.Add(&ev, Location{Offset: int64(8 * i)}); err != nil {
			t.Fatal(err)
		}
	}
	dst := make([]Location, 0, 100)
	key := event.StreamKey{ID: "stream-7"}
	x.Stream(dst, 0, key, 0, 99, 100, false)
	if n := testing.AllocsPerRun(100, func() {
		if healthy(x.NextVersion(0, key)) != 100 || len(healthy(x.Stream(dst, 0, key, 0, 99, 100, true))) != 100 {
			t.Fatal("the stream is not found")
		}
		if _, ok, _ := x.Find(uuid.UUID{7, 1}, 0, false); !ok {
			t.Fatal("the id is not found")
		}
	}); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

func BenchmarkAdd(b *testing.B) {
	for _, streams := range []int{100, 1_000_000} {
		b.Run(fmt.Sprintf("streams=%d", streams), func(b *testing.B) {
			r := actor.NewRand(1)
			x := New(Options{Partitions: 1})
			names := make([]string, streams)
			for i := range names {
				names[i] = fmt.Sprintf("stream-%d", i)
			}
			versions := make([]event.Version, streams)
			var ev event.Event
			b.ReportAllocs()
			i := 0
			for b.Loop() {
				n := i % streams
				r.Read(ev.ID[:])
				ev.Sequence, ev.Version, ev.Stream = event.Sequence(i), versions[n], names[n]
				if err := x.Add(&ev, Location{Offset: int64(i) * 8}); err != nil {
					b.Fatal(err)
				}
				versions[n]++
				i++
			}
		})
	}
}

func (x *Index) nextJob() *Job {
	if j := x.NextFlush(); j != nil {
		return j
	}
	return x.NextMerge()
}
