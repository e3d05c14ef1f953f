package damage

import (
	"testing"

	"sierradb/core/segment"
	"sierradb/vfs"
)

// TestChanged: whoever changes, adds or removes a file of a corrupt bucket is found out, unless it is the index.
func TestChanged(t *testing.T) {
	f := func(name string, data []byte, want bool) {
		t.Helper()
		d := newRestingBucket(t)
		d.flip(d.name, d.at)
		if d.Changed(0) {
			t.Fatal("nobody changed the bucket")
		}
		if err := vfs.WriteFile(d.Disk, "buckets/00000/"+name, data); err != nil {
			t.Fatal(err)
		}
		if got := d.Changed(0); got != want {
			t.Errorf("%s is another one, and the bucket has changed: %v, expected %v", name, got, want)
		}
	}
	f("0000000001.seg", []byte("x"), true)
	f("0000000099.seg", nil, true)
	f("0000000099.idx", []byte("x"), false)
}

// TestChanged_State: raft.state may lose its mark, and nothing else.
func TestChanged_State(t *testing.T) {
	f := func(st segment.State, want bool) {
		t.Helper()
		d := newRestingBucket(t)
		write := func(st segment.State) {
			data := segment.EncodeState(segment.Seed(d.Salt, 0, 0), st)
			if err := vfs.WriteFile(d.Disk, "buckets/00000/raft.state", data); err != nil {
				t.Fatal(err)
			}
		}
		write(segment.State{Term: 1, Commit: 40, Mark: 7})
		d.flip(d.name, d.at)
		write(st)
		if d.Changed(0) != want {
			t.Errorf("with %+v the bucket has changed: %v, expected %v", st, !want, want)
		}
	}
	f(segment.State{Term: 1, Commit: 40}, false)
	f(segment.State{Term: 1, Commit: 39}, true)
	f(segment.State{Term: 1, Commit: 40, Mark: 8}, true)
}

// TestWatchRepair: a repair may write right bytes, and those of a backup, and no others.
func TestWatchRepair(t *testing.T) {
	f := func(off int64, wrong byte, saved bool, want string) {
		t.Helper()
		d := newRestingBucket(t)
		d.flip(d.name, d.at)
		findStray := d.WatchRepair()
		data, err := d.ReadFile(d.name)
		if err != nil {
			t.Fatal(err)
		}
		if err := d.Corrupt(d.name, off, []byte{data[off] ^ wrong}); err != nil { // as a tool would write it
			t.Fatal(err)
		}
		var backup func(string) ([]byte, error)
		if saved {
			backup = d.Clone().ReadFile
		}
		if got, at := findStray(backup); got != want || want != "" && int64(at) != off {
			t.Errorf("byte %d is written, and the stray one is %d of %q, expected %q", off, at, got, want)
		}
	}
	d := newRestingBucket(t)
	f(d.at, 1, false, "") // the right one
	f(d.at, 2, false, d.name)
	f(segment.HeaderSize+100, 1, false, d.name)
	f(segment.HeaderSize+100, 1, true, "")
}
