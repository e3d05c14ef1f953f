package bucket_test

import (
	"fmt"
	"slices"
	"testing"

	"sierradb/core/bucket"
	"sierradb/core/segment"
	"sierradb/internal/testkit/slowtest"
	"sierradb/vfs"
)

// TestShortage_AtEveryOperation gives a leader and a follower too little of something at each file operation of a life
// that reserves, appends, replaces, begins segments, and saves its state. It is over when it is tried again: then the
// log has everything, and so it has after a power cut. Before that, a power cut leaves what was synced.
func TestShortage_AtEveryOperation(t *testing.T) {
	for _, voters := range []int{1, 3} {
		for _, shortage := range []error{vfs.ErrNoSpace, vfs.ErrOpenFiles, vfs.ErrNoMemory} {
			for kind := vfs.OpOpen; kind <= vfs.OpClose; kind++ {
				t.Run(fmt.Sprintf("%d voters/%v/%v", voters, kind, shortage), func(t *testing.T) {
					for n := 1; ; n += slowtest.Size(1, 11) {
						v := vfs.Verdict{Err: shortage, Drop: n%2 == 0}
						if shortage == vfs.ErrNoSpace {
							v.Short = 100 * (n % 7)
						}
						if !surviveShortage(t, voters, vfs.On(kind).Nth(n, v)) {
							break
						}
					}
				})
			}
		}
	}
}

// surviveShortage returns false if the injector never struck.
func surviveShortage(t *testing.T, voters int, in vfs.Injector) (struck bool) {
	disk := vfs.NewMem(vfs.MemOptions{SyncNames: true})
	o := options
	o.Voters = voters
	var trouble watched
	fs := vfs.Inject(disk, &trouble)
	b, err := bucket.Open(fs, dir, o)
	must(t, err)
	trouble.in = in
	look := func(check func()) { // the test's own reads don't count
		trouble.in = nil
		check()
		trouble.in = in
	}
	var log []segment.Entry // what was written
	durable := 0            // entries that were synced and not replaced since
	powerCut := func() {
		t.Helper()
		c := disk.Clone()
		c.PowerCut(nil, vfs.CutLosesAll)
		after, err := bucket.Open(c, dir, o)
		must(t, err)
		if after.LastIndex() < uint64(durable) {
			t.Fatalf("%v: after a power cut there are %d entries of %d that were synced", in, after.LastIndex(), durable)
		}
		must(t, after.Close())
	}
	// try does something again that a shortage kept from being done.
	try := func(what string, run func() error) {
		t.Helper()
		for range 2 {
			err := run()
			if err == nil {
				return
			}
			if !vfs.IsShortage(err) {
				t.Fatalf("%v: %s: %v", in, what, err)
			}
			powerCut()
		}
		t.Fatalf("%v: %s fails although the shortage is over", in, what)
	}
	write := func(batch []segment.Entry) {
		t.Helper()
		first := batch[0].Index
		durable = min(durable, int(first)-1)
		log = append(slices.Clone(log[:first-1]), batch...)
		try("append and sync", func() error {
			if err := b.Append(batch); err != nil {
				return err
			}
			files, dirs := b.Unsynced(nil, nil)
			for _, f := range files {
				if err := f.Sync(); err != nil {
					must(t, b.Unwrite(first))
					return err
				}
			}
			for _, d := range dirs {
				if err := fs.SyncDir(d); err != nil {
					must(t, b.Unwrite(first))
					return err
				}
			}
			return nil
		})
		durable = len(log)
		look(func() { prefixOf(t, b, log) })
		powerCut()
	}
	try("save state", func() error { return b.SaveState(segment.State{Term: 1, Vote: 1}, true) })
	write(newScript(1, nil).batch(1, 3, 500))
	try("reserve", func() error { return b.Reserve(8, 12000) })
	write(newScript(2, log).batch(4, 9, 700)) // into later segments
	for _, from := range []uint64{7, 2} {     // new leaders replace what is not committed, with whole segments
		try("reserve", func() error { return b.Reserve(3, 6000) })
		try("save state", func() error { return b.SaveState(segment.State{Term: 9 - from, Vote: 2}, true) })
		batch := newScript(from, log[:from-1]).batch(from, 12, 600)
		for i := range batch {
			batch[i].Term = 9 - from
		}
		write(batch)
	}
	look(func() {
		for _, e := range log {
			must(t, b.Apply(e))
		}
		checkReads(t, b, log)
	})
	_ = b.Finish() // else the next start reads more
	must(t, b.Close())
	disk.PowerCut(nil, vfs.CutLosesAll)
	b, err = bucket.Open(disk, dir, o)
	must(t, err)
	prefixOf(t, b, log)
	must(t, b.Close())
	return trouble.struck
}

// watched passes on what another Injector decides, and notes whether that was anything.
type watched struct {
	in     vfs.Injector // nil: nothing goes wrong
	struck bool
}

func (w *watched) Before(op vfs.Op) (v vfs.Verdict) {
	if w.in != nil {
		v = w.in.Before(op)
	}
	w.struck = w.struck || v.Err != nil
	return v
}

func (w *watched) After(vfs.Op) {}
