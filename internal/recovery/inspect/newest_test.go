package inspect_test

import (
	"bytes"
	"testing"

	"sierradb/core"
	"sierradb/core/segment"
	"sierradb/internal/recovery/inspect"
	"sierradb/internal/testkit/storetest"
	"sierradb/vfs"
)

// readCounter counts the reads of a file system.
type readCounter struct{ reads int }

func (c *readCounter) Before(op vfs.Op) vfs.Verdict {
	if op.Kind == vfs.OpRead {
		c.reads++
	}
	return vfs.Verdict{}
}

func (*readCounter) After(vfs.Op) {}

func TestReadNewest_BehindCorruption(t *testing.T) {
	s, err := storetest.New(1, 1, 1)
	must(t, err)
	must(t, s.Append(8, 100))
	id, _, err := core.ReadIdentity(s.FS)
	must(t, err)
	want, err := inspect.ReadNewest(s.FS, id, 0, 0)
	if last := s.Commits()[0]; want.Commit != last-1 || want.Committed.Index != last-1 || want.Last.Index != last {
		t.Fatalf("the newest of %d entries are %+v: %v", last, want, err)
	}
	for _, off := range []int64{20, 100} { // in the header, and in the first frame
		disk := s.FS.Clone()
		must(t, disk.Corrupt(inspect.SegmentPath(0, 1), off, []byte("corrupt")))
		if got, err := inspect.ReadNewest(disk, id, 0, 0); got != want || err != nil {
			t.Errorf("with corruption at %d, the newest entries are %+v, want %+v: %v", off, got, want, err)
		}
	}
}

func TestReadNewest_ReadsASegmentOnce(t *testing.T) {
	id := core.Identity{Partitions: 1, SegmentSize: 64 << 20}
	seed := segment.Seed(id.Salt, 0, 1)
	file := segment.AppendHeader(nil, segment.Header{Seed: seed, Number: 1, Base: 1})
	// Each frame has bytes that look like the head of a frame of 512 KiB, with a high index.
	data := append(make([]byte, 5), bytes.Repeat([]byte{0, 0, 8, 0, byte(segment.Transaction), 9, 9, 9}, 4)...)
	data = append(data, make([]byte, 16<<10)...)
	var crc uint32
	for index := range uint64(64) {
		entry := segment.Entry{Kind: segment.ConfChange, Index: index + 1, Data: data}
		file, crc = segment.AppendFrame(file, seed, crc, entry)
	}
	fs := vfs.NewMem(vfs.MemOptions{})
	must(t, fs.MkdirAll(core.BucketDir(0)))
	must(t, vfs.WriteFile(fs, inspect.SegmentPath(0, 1), file))
	var counter readCounter
	newest, err := inspect.ReadNewest(vfs.Inject(fs, &counter), id, 0, 60)
	if newest.Committed.Index != 60 || newest.Last.Index != 64 {
		t.Errorf("the newest entries are %+v", newest)
	}
	isIn, _ := newest.Committed.IsIn(vfs.Inject(fs, &counter), id, 0)
	if most := 4 + len(file)/segment.Lookahead; !isIn || counter.reads > most || err != nil {
		t.Errorf("%d bytes take %d reads, want at most %d: %v", len(file), counter.reads, most, err)
	}
}
