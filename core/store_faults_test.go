package core

import (
	"errors"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/internal/testkit/slowtest"
	"sierradb/vfs"
)

// TestOpen_Corruption: one bucket's corruption is that bucket's alone, and nothing that
// is missing is made anew in silence.
func TestOpen_Corruption(t *testing.T) {
	made := func() *vfs.Mem {
		fs := vfs.NewMem(vfs.MemOptions{})
		s := open(t, fs, settings(1))
		write(t, s)
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		return fs
	}
	fs := made()
	if err := fs.Remove("buckets/00001/raft.state"); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		s := open(t, fs, settings(1))
		for id, want := range []error{nil, event.ErrCorrupt, nil} {
			if b, err := s.Bucket(event.BucketID(id)); !errors.Is(err, want) || (b == nil) != (want != nil) {
				t.Errorf("bucket %d: %v, %v", id, b, err)
			}
		}
		fs.Kill()
	}

	fs = made()
	for _, name := range []string{"buckets/00002/raft.state", "buckets/00002/0000000001.seg", "buckets/00002"} {
		if err := fs.Remove(name); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := open(t, fs, settings(1)).Bucket(2); !errors.Is(err, event.ErrCorrupt) {
		t.Errorf("a bucket that is gone: %v", err)
	}

	fs = made()
	if err := fs.Remove(stateName); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(fs, settings(1)); !errors.Is(err, event.ErrCorrupt) {
		t.Errorf("without store.state: %v", err)
	}

	fs = made()
	for _, slot := range []int64{0, slotSize} {
		if err := fs.FlipBit(stateName, slot+60, 3); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := Open(fs, settings(1)); !errors.Is(err, event.ErrCorrupt) {
		t.Errorf("with two bad slots: %v", err)
	}
}

// TestOpen_EveryStateBit flips each bit of store.state: the other slot is used,
// a warning says so, and the slot is repaired.
func TestOpen_EveryStateBit(t *testing.T) {
	fs := vfs.NewMem(vfs.MemOptions{})
	o := settings(1)
	o.Founding = NewFounding(o.Rand, 3)
	s := open(t, fs, o)
	if err := s.SetFormed(); err != nil {
		t.Fatal(err)
	}
	id := s.identity
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	for _, slot := range []int64{0, slotSize} {
		for bit := range (slotHead + groupHead + 3*8) * 8 {
			c := fs.Clone()
			if err := c.FlipBit(stateName, slot+int64(bit/8), uint8(bit%8)); err != nil {
				t.Fatal(err)
			}
			s := open(t, c, settings(2))
			got := s.identity
			got.seq = id.seq
			if got != id || len(s.Warnings) != 1 {
				t.Fatalf("slot at %d, bit %d: %+v, warnings %q", slot, bit, s.identity, s.Warnings)
			}
			c.Kill()
			s = open(t, c, settings(2))
			if len(s.Warnings) != 0 {
				t.Fatalf("slot at %d, bit %d: not mended: %q", slot, bit, s.Warnings)
			}
		}
	}
}

// TestOpen_StateMisread: one slot of store.state is torn, and a disk returns the other one as if it stood in its place.
// The next write must not hit the only valid slot: it may fail, too. (Found by simulation.)
func TestOpen_StateMisread(t *testing.T) {
	fs := vfs.NewMem(vfs.MemOptions{})
	o := settings(1)
	o.Founding = NewFounding(o.Rand, 3)
	s := open(t, fs, o)
	valid := int64(s.identityFile.slot) * slotSize
	if err := errors.Join(s.Close(), fs.Corrupt(stateName, slotSize-valid, make([]byte, slotSize))); err != nil {
		t.Fatal(err)
	}
	disk := vfs.Inject(fs, vfs.All(
		vfs.On(vfs.OpRead).In(stateName).Nth(1, vfs.Verdict{Shift: 2*valid - slotSize}),
		vfs.On(vfs.OpWrite).In(stateName).Nth(1, vfs.Verdict{Err: vfs.ErrIO, Short: 50})))
	if _, err := Open(disk, settings(2)); !errors.Is(err, vfs.ErrIO) {
		t.Fatalf("a write that fails: %v", err)
	}
	open(t, fs, settings(2))
}

type crashed struct{}

// TestOpen_Crashes ends the making of a store at each operation, by a kill or a
// power cut, several times in a row: the next start makes it whole, and what
// was acknowledged in a complete store stays.
func TestOpen_Crashes(t *testing.T) {
	slowtest.Skip(t)
	r := actor.NewRand(9)
	life := func(fs *vfs.Mem, n int, when vfs.Moment) (done bool) {
		defer func() {
			if p := recover(); p != nil && p != (crashed{}) {
				panic(p)
			}
		}()
		s, err := Open(vfs.Inject(fs, vfs.On().Crash(n, when, crashed{})), settings(r.Uint64()))
		if err != nil {
			t.Fatalf("crash %v operation %d: %v", when, n, err)
		}
		return s.Close() == nil
	}
	for _, when := range []vfs.Moment{vfs.BeforeOp, vfs.MidOp, vfs.AfterOp} {
		for n := 1; ; n++ {
			fs := vfs.NewMem(vfs.MemOptions{})
			done := life(fs, n, when)
			for mode := range vfs.CutModes + 1 {
				c := fs.Clone()
				if mode < vfs.CutModes {
					c.PowerCut(r, vfs.CutMode(mode))
				}
				life(c, r.Range(1, 60), vfs.Moment(r.Intn(3)))
				if r.Chance(1, 2) {
					c.PowerCut(r, vfs.CutMode(r.Uint64n(vfs.CutModes)))
				} else {
					c.Kill()
				}
				s := open(t, c, settings(3))
				id := s.ID()
				write(t, s)
				c.Kill()
				s = open(t, c, settings(4))
				for b := range event.BucketID(3) {
					if b, err := s.Bucket(b); err != nil || b.LastIndex() != 1 {
						t.Fatalf("crash %v operation %d, mode %d: %v", when, n, mode, err)
					}
				}
				c.PowerCut(r, vfs.CutLosesAll)
				s = open(t, c, settings(5))
				for b := range event.BucketID(3) {
					if b, err := s.Bucket(b); err != nil || b.LastIndex() != 1 || s.ID() != id {
						t.Fatalf("crash %v operation %d, mode %d, after a power cut: %v", when, n, mode, err)
					}
				}
			}
			if done {
				if n < 20 {
					t.Fatalf("making a store takes only %d operations", n)
				}
				break
			}
		}
	}
}

// TestOpen_StateNameBeforeBuckets: a start is killed when it has named
// store.state, and the next one when it has made a bucket's directory. The power
// cut that follows must not leave the bucket without the name: that would look
// like the remains of a lost store.
func TestOpen_StateNameBeforeBuckets(t *testing.T) {
	fs := vfs.NewMem(vfs.MemOptions{})
	killed := func(at vfs.OpKind) {
		t.Helper()
		defer func() {
			if p := recover(); p != (crashed{}) {
				t.Fatalf("the start was not killed at its first %v: %v", at, p)
			}
			fs.Kill()
		}()
		s, err := Open(vfs.Inject(fs, vfs.On(at).Crash(1, vfs.AfterOp, crashed{})), settings(1))
		t.Fatal(s, err)
	}
	killed(vfs.OpRename)
	killed(vfs.OpMkdir)
	n := fs.Unsynced()
	for mask := range 1 << n {
		c := fs.Clone()
		c.CutKeeping(func(i int) bool { return mask>>i&1 != 0 })
		if _, err := Open(c, settings(2)); err != nil {
			t.Errorf("subset %b of %d: %v", mask, n, err)
		}
	}
	if n < 2 {
		t.Errorf("%d operations are pending", n)
	}
}
