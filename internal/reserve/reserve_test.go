package reserve

import (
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
