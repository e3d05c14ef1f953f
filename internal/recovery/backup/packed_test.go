package backup_test

import (
	"bytes"
	"errors"
	"testing"

	"sierradb/core"
	"sierradb/core/deletion"
	"sierradb/core/segment"
	"sierradb/internal/recovery/backup"
	"sierradb/internal/recovery/inspect"
	"sierradb/internal/testkit/storetest"
	"sierradb/vfs"
	"sierradb/vfs/packed"
)

// segmentRenames checks the format of a store whenever one of its files gets the name of a segment.
type segmentRenames struct {
	t    *testing.T
	disk *vfs.Mem
	seen int
}

func (*segmentRenames) After(vfs.Op) {}

func (r *segmentRenames) Before(op vfs.Op) vfs.Verdict {
	if op.Kind == vfs.OpRename && op.To == core.BucketDir(0)+"/0000000001.seg" {
		r.seen++
		wantFormat6(r.t, r.disk)
	}
	return vfs.Verdict{}
}

func wantFormat6(t *testing.T, fs vfs.FS) {
	t.Helper()
	if id, _, err := core.ReadIdentity(fs); err != nil || id.Format != segment.Format6 {
		t.Errorf("the store has format %d: %v", id.Format, err)
	}
}

// No frame needs format 6 here, and store.state of the source does not name it, as if it was raised after it was read.
func TestCopy_RaisesTheFormatBeforeAZstdSegment(t *testing.T) {
	s, err := storetest.New(1, 1, 4)
	noError(t, err)
	noError(t, errors.Join(s.Append(40, 300), s.SaveCommits(), s.Close()))
	setFormat(t, s.FS, 0)
	to := &segmentRenames{t: t, disk: vfs.NewMem(vfs.MemOptions{})}
	run(t, s.FS, to.disk, backup.Options{}, func() error { return nil })
	noError(t, storetest.Pack(s.FS, 0, 1))
	run(t, s.FS, vfs.Inject(to.disk, to), backup.Options{}, func() error { return nil })
	wantFormat6(t, to.disk)
	if to.seen != 1 {
		t.Errorf("the segment was replaced %d times", to.seen)
	}
}

func packAs(t *testing.T, fs *vfs.Mem, name string, label packed.Label) {
	t.Helper()
	data, err := vfs.ReadFile(packed.FS(fs), name, 1<<30)
	must(t, err)
	must(t, vfs.ReplaceFile(fs, name, func(f vfs.File) error {
		w := packed.NewWriter(f, int64(len(data)), label)
		return errors.Join(w.Write(data), w.Finish())
	}))
}

// A packed segment that is read again is written only if the older file is corrupt, or is not compacted as far.
func TestCopy_ComparesAPackedSegment(t *testing.T) {
	s, older := oneBucket(t, segment.Format6)
	name := inspect.SegmentPath(0, 2)
	packAs(t, s.FS, name, packed.Label{1})
	must(t, tryCopy(s.FS, older), older.Remove(core.BucketDir(0)+"/reread"))
	corrupt, relabeled := older.Clone(), older.Clone()
	must(t, corrupt.FlipBit(name, 200, 1))
	packAs(t, relabeled, name, packed.Label{2})
	for i, out := range []*vfs.Mem{older, corrupt, relabeled} {
		b := run(t, s.FS, out, backup.Options{}, nil).Buckets[0]
		if b.Copied != min(i, 1) || !bytes.Equal(readFile(t, out, name), readFile(t, s.FS, name)) {
			t.Errorf("backup %d has the segments %s, and reports %+v", i, packing(t, out), b)
		}
	}
}

// store.state of the store was read before the server raised the format.
func TestCopy_RaisesTheFormatForItsFrames(t *testing.T) {
	s, out := oneBucket(t, segment.FormatUpgraded)
	c, err := backup.New(s.FS, out, backup.Options{})
	must(t, err)
	_, err = s.Delete(0, deletion.Record{Kind: deletion.PurgeErased})
	for more := true; more && err == nil; {
		more, err = c.Step()
	}
	must(t, err)
	wantAll(t, s, out)
}
