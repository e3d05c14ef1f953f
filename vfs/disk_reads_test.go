package vfs_test

import (
	"errors"
	"slices"
	"testing"

	"sierradb/vfs"
)

// A failed sync leaves a file with other bytes in the cache than on the disk.
func TestDiskReader_ReadsTheDiskAndEvictsOnlyIfItMust(t *testing.T) {
	for name, c := range map[string]struct {
		shortcuts bool
		faults    vfs.Injector
		cached    string
	}{
		"direct reads":         {true, vfs.On(vfs.OpEvict).From(1, vfs.Verdict{Err: vfs.ErrIO}), "new"},
		"a failed direct read": {true, vfs.FailNth(vfs.OpRead, "", 1, vfs.ErrIO), "old"},
		"no direct reads":      {false, vfs.FailNth(vfs.OpEvict, "", 2, vfs.ErrIO), "old"},
	} {
		t.Run(name, func(t *testing.T) {
			check := func(_ int, err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			disk := vfs.NewMem(vfs.MemOptions{Shortcuts: c.shortcuts})
			f, err := vfs.Inject(vfs.NewPool(disk, 8), c.faults).Open("f", vfs.Write|vfs.Create)
			check(0, err)
			check(f.WriteAt([]byte("old"), 0))
			check(0, f.Sync())
			check(f.WriteAt([]byte("new"), 0))
			if disk.BeginSync([]vfs.File{f}, nil).Fail(true) == nil {
				t.Fatal("the sync does not fail")
			}
			var reader vfs.DiskReader
			stored, cached := make([]byte, 3), make([]byte, 3)
			check(reader.ReadAt(f, stored[:1], 0))
			check(reader.ReadAt(f, stored[1:], 1))
			check(f.ReadAt(cached, 0))
			if string(stored) != "old" || string(cached) != c.cached {
				t.Errorf("it reads %q, and leaves %q in the cache", stored, cached)
			}
		})
	}
}

// reads notes whether each read takes the lock of its file.
type reads struct{ locks []bool }

func (*reads) Before(vfs.Op) vfs.Verdict { return vfs.Verdict{} }

func (r *reads) After(op vfs.Op) {
	if op.Kind == vfs.OpRead {
		r.locks = append(r.locks, op.Locks)
	}
}

func TestDiskReader_HoldsUpNoWriterOfItsFile(t *testing.T) {
	var seen reads
	disk := vfs.NewMem(vfs.MemOptions{Shortcuts: true})
	f, err := vfs.NewPool(vfs.Inject(disk, &seen), 8).Open("f", vfs.Write|vfs.Create)
	if err != nil {
		t.Fatal(err)
	}
	write := func(text string) error {
		_, err := f.WriteAt([]byte(text), 0)
		return err
	}
	if errors.Join(write("old"), f.Sync(), write("new")) != nil || disk.BeginSync([]vfs.File{f}, nil).Fail(true) == nil {
		t.Fatal("the disk does not differ from the cache")
	}
	want := func(d *vfs.DiskReader, text string) {
		t.Helper()
		got := make([]byte, 3)
		if _, err := d.ReadAt(f, got, 0); err != nil || string(got) != text {
			t.Errorf("it reads %q and %v, want %q", got, err, text)
		}
	}
	written := &vfs.DiskReader{IsWritten: true}
	want(new(vfs.DiskReader), "old")
	want(written, "old")
	want(written, "old")
	if err := f.Preallocate(4096); err != nil {
		t.Fatal(err)
	}
	want(written, "new")
	if !slices.Equal(seen.locks, []bool{true, false, false, false}) {
		t.Errorf("the reads take the lock: %v", seen.locks)
	}
}
