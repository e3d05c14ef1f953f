package reserve

import (
	"errors"
	"testing"

	"sierradb/vfs"
)

const size = 16 * page

func keep(r *Reserve, bytes, stored int64) {
	r.Want(bytes, 0, stored)
	r.Refill()
}

// fullDisk has a reserve, and no other space.
func fullDisk(t *testing.T) (*vfs.Mem, *Reserve) {
	fs := vfs.NewMem(vfs.MemOptions{})
	r := New(fs)
	keep(r, size, 0)
	if r.IsShort() || fs.Used() != size {
		t.Fatalf("%d bytes are reserved on a large disk, which is short of space: %t", fs.Used(), r.IsShort())
	}
	fs.SetCapacity(fs.Used())
	keep(r, size, 0)
	if !r.IsShort() {
		t.Fatal("a full disk is not short of space")
	}
	return fs, r
}

func TestWant_TakesATwentiethAtMost(t *testing.T) {
	fs := vfs.NewMem(vfs.MemOptions{Capacity: 10 * size})
	keep(New(fs), 100*size, 10*size)
	if fs.Used() != size {
		t.Errorf("%d bytes are reserved, want %d", fs.Used(), size)
	}
}

func TestSpend_LeavesAPartAndIsTakenBack(t *testing.T) {
	fs, r := fullDisk(t)
	if r.Spend(size/2+1, 2) || fs.Used() != size || !r.Spend(size/2, 2) || fs.Used() != 0 || r.Allows(1) {
		t.Fatalf("the file has %d bytes, and a client may append: %t", fs.Used(), r.Allows(1))
	}
	if err := vfs.WriteFile(fs, "record", make([]byte, page)); err != nil {
		t.Fatal(err)
	}
	keep(r, size, 0)
	if fs.Used() != size || r.Allows(1) {
		t.Errorf("%d bytes are used, and a client may append: %t", fs.Used(), r.Allows(1))
	}
	fs.SetCapacity(size + 3*page)
	if !r.Allows(2*page) || r.Allows(2*page+1) {
		t.Error("a client does not get exactly the space that the reserve does not lack")
	}
}

func TestClaim_IsForOneCompaction(t *testing.T) {
	fs, r := fullDisk(t)
	if !r.Claim() || r.Claim() {
		t.Fatal("not exactly one compaction gets the reserve")
	}
	keep(r, size, 0)
	if fs.Used() != 0 {
		t.Error("the space is taken back from a compaction")
	}
	r.Return()
	keep(New(fs), size, 100*size)
	if fs.Used() != size || !r.Claim() {
		t.Errorf("afterwards the file has %d bytes", fs.Used())
	}
}

func TestLend_UsesTheFileOfAnEarlierProcess(t *testing.T) {
	fs, _ := fullDisk(t)
	r := New(fs)
	write := func(bytes int) error {
		return r.Lend(func() error { return vfs.WriteFile(fs, "map", make([]byte, bytes)) })
	}
	for range 3 {
		if err := write(page); err != nil || fs.Used() != size || r.Allows(1) {
			t.Fatalf("%v; %d bytes are used, and a client may append: %t", err, fs.Used(), r.Allows(1))
		}
	}
	if err := write(size); !errors.Is(err, vfs.ErrNoSpace) || fs.Used() != size {
		t.Errorf("a file that is too large: %v, and %d bytes are used", err, fs.Used())
	}
}

// punch takes the blocks from the file, and leaves its length.
func punch(t *testing.T, fs vfs.FS) {
	f, err := fs.Open(Name, vfs.Write)
	if err == nil {
		err = errors.Join(f.Truncate(0), f.Truncate(size), f.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
}

func TestRefill_AllocatesAgainAfterACrash(t *testing.T) {
	fs, _ := fullDisk(t)
	punch(t, fs)
	r := New(fs)
	r.OnUnallocated = func() { t.Error("the file system is blamed") }
	keep(r, size, 100*size)
	if fs.Used() != size {
		t.Errorf("the file holds %d bytes", fs.Used())
	}
}

// lazyFS preallocates like ZFS: it only sets the length of the file.
type lazyFS struct{ *vfs.Mem }

func (fs lazyFS) Open(name string, flag vfs.Flag) (vfs.File, error) {
	f, err := fs.Mem.Open(name, flag)
	return lazyFile{f}, err
}

type lazyFile struct{ vfs.File }

func (f lazyFile) Preallocate(size int64) error { return f.Truncate(size) }
func (f lazyFile) Allocated() (int64, bool)     { return vfs.Allocated(f.File) }

func TestAllows_KeepsFreeWhatTheFileDoesNotHold(t *testing.T) {
	for _, later := range []bool{false, true} {
		disk := vfs.NewMem(vfs.MemOptions{})
		r, warnings := New(lazyFS{disk}), 0
		if later {
			r = New(disk)
		}
		r.OnUnallocated = func() { warnings++ }
		keep(r, size, 0)
		if later {
			r.Allows(1)
			punch(t, disk)
			r.Allows(size + 1)
		}
		disk.SetCapacity(size + page)
		keep(r, size, 0)
		if !r.Allows(page) || r.Allows(page+1) || warnings != 1 || !r.Spend(page, 1) {
			t.Errorf("blocks dropped later %t: %d warnings, and a client may take the reserve: %t",
				later, warnings, r.Allows(page+1))
		}
	}
}
