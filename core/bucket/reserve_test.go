package bucket_test

import (
	"testing"

	"sierradb/core/bucket"
	"sierradb/core/segment"
	"sierradb/internal/base/reserve"
	"sierradb/vfs"
)

// TestReserve_GrowsWithTheLog: a store may have hundreds of buckets with few events. Space is still reserved in few
// steps.
func TestReserve_GrowsWithTheLog(t *testing.T) {
	fs, count := vfs.NewMem(vfs.MemOptions{}), new(vfs.Counter)
	b, err := bucket.Open(vfs.Inject(fs, count), "b", bucket.Options{Partitions: 1, SegmentSize: 256 << 20})
	must(t, err)
	before, data := count.Kinds[vfs.OpPreallocate], make([]byte, 10_000)
	for i := range uint64(200) {
		must(t, b.Reserve(1, int64(len(data))))
		must(t, b.Append([]segment.Entry{{Kind: segment.ConfChange, Term: 1, Index: i + 1, Data: data}}))
		if size, used := b.Bytes(), int64(fs.Used()); size < int64(i+1)*10_000 || size > used || used > 4*size+128<<10 {
			t.Fatalf("%d entries are a log of %d bytes, which takes %d", i+1, size, used)
		}
	}
	if steps := count.Kinds[vfs.OpPreallocate] - before; steps > 8 {
		t.Errorf("2 MB are reserved in %d steps", steps)
	}
}

func TestReserve_LaterSegmentBeginsSmall(t *testing.T) {
	const size = 1 << 20
	fs := vfs.NewMem(vfs.MemOptions{})
	b, err := bucket.Open(fs, "b", bucket.Options{Partitions: 1, SegmentSize: size})
	must(t, err)
	data := make([]byte, 10_000)
	for i := uint64(1); b.Bytes() <= size; i++ {
		must(t, b.Reserve(1, int64(len(data))))
		must(t, b.Append([]segment.Entry{{Kind: segment.ConfChange, Term: 1, Index: i, Data: data}}))
	}
	if fs.Used() > size+size/4 {
		t.Errorf("a log of %d bytes takes %d", b.Bytes(), fs.Used())
	}
}

// Two followers that are low on space keep their leader from appending, so no append would show that there is room.
func TestRecheckSpace_EndsAShortageWithoutAnAppend(t *testing.T) {
	fs, o := vfs.NewMem(vfs.MemOptions{}), options
	o.SegmentSize = 1 << 20
	b, err := bucket.Open(fs, dir, o)
	must(t, err)
	must(t, b.SaveState(segment.State{Term: 1}, true))
	must(t, b.Append([]segment.Entry{{Kind: segment.Empty, Term: 1, Index: 1}}))
	fs.SetCapacity(fs.Used() + 140<<10)
	must(t, b.Reserve(1, 130<<10))
	b.RecheckSpace()
	if !b.LowOnSpace() {
		t.Fatal("a full disk is not low on space")
	}
	fs.SetCapacity(0)
	b.RecheckSpace()
	if b.LowOnSpace() {
		t.Error("a disk with room is low on space")
	}
	must(t, b.Close())
}

// Otherwise one large append would make a cluster refuse the small ones that fit.
func TestRecheckSpace_DoesNotWaitForALargeAppend(t *testing.T) {
	fs, o := vfs.NewMem(vfs.MemOptions{}), options
	o.SegmentSize = 4 << 20
	o.Reserve = reserve.New(fs)
	b, err := bucket.Open(fs, dir, o)
	must(t, err)
	must(t, b.SaveState(segment.State{Term: 1}, true))
	must(t, b.Append([]segment.Entry{{Kind: segment.Empty, Term: 1, Index: 1}}))
	fs.SetCapacity(fs.Used() + 500<<10)
	if err := b.Reserve(1, 1<<20); !vfs.IsShortage(err) || !b.LowOnSpace() {
		t.Fatalf("1 MiB on a disk with 500 KiB: %v", err)
	}
	b.RecheckSpace()
	if b.LowOnSpace() {
		t.Error("a disk with room for small appends is low on space")
	}
	must(t, b.Close())
}
