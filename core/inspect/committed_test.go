package inspect_test

import (
	"bytes"
	"testing"

	"sierradb/core"
	"sierradb/core/inspect"
	"sierradb/core/segment"
	"sierradb/core/storetest"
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

func TestCommitted_BehindCorruption(t *testing.T) {
	s, err := storetest.New(1, 1, 1)
	must(t, err)
	must(t, s.Append(8, 100))
	id, _, err := core.ReadIdentity(s.FS)
	must(t, err)
	want, err := inspect.Committed(s.FS, id, 0)
	if want != s.Commits()[0]-1 || err != nil {
		t.Fatalf("the last of %d entries names the commit index %d: %v", s.Commits()[0], want, err)
	}
	for _, off := range []int64{20, 100} { // in the header, and in the first frame
		disk := s.FS.Clone()
		must(t, disk.Corrupt(inspect.SegmentPath(0, 1), off, []byte("corrupt")))
		if got, err := inspect.Committed(disk, id, 0); got != want || err != nil {
			t.Errorf("with corruption at %d, the commit index is %d, want %d: %v", off, got, want, err)
		}
	}
}

func TestCommitted_ReadsASegmentOnce(t *testing.T) {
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
	_, err := inspect.Committed(vfs.Inject(fs, &counter), id, 0)
	if most := 2 + 2*len(file)/segment.Lookahead; counter.reads > most || err != nil {
		t.Errorf("%d bytes take %d reads, want at most %d: %v", len(file), counter.reads, most, err)
	}
}
