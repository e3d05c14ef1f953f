package bucket_test

import (
	"errors"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/bucket"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/vfs"
)

// TestProof_Unsynced: the only frame that proves corruption was never synced, since its process was killed. Corruption
// that a start has reported is still reported after a power cut, whether the bucket was frozen or not served at all.
func TestProof_Unsynced(t *testing.T) {
	f := func(whole uint64, size int) {
		t.Helper()
		fs := vfs.NewMem(vfs.MemOptions{})
		b, s := open(t, fs), newScript(1, nil)
		must(t, b.SaveState(segment.State{Term: 1, Vote: 1}, true))
		var log []segment.Entry
		for i := uint64(1); i <= whole+2; i++ {
			log = append(log, s.txn(1, i, min(i-1, whole), 1, 600))
		}
		must(t, b.Append(log))
		syncAll(t, fs, b)
		must(t, b.Append([]segment.Entry{s.txn(1, whole+3, whole+1, 1, size)}))
		fs.Kill()
		for _, e := range log[whole:] { // the second one is not known to be committed, so the log can't go on
			must(t, fs.FlipBit(seg1, offsetOf(t, fs, e)+100, 1))
		}
		for _, when := range []string{"before", "after"} {
			b, err := bucket.Open(fs, dir, options)
			if err == nil {
				err = b.Frozen()
			}
			if !errors.Is(err, event.ErrCorrupt) {
				t.Errorf("%d whole entries, a proof of %d bytes, %s the power cut: %v", whole, size, when, err)
			}
			fs.PowerCut(actor.NewRand(1), vfs.CutLosesAll)
		}
	}
	for _, whole := range []uint64{0, 2} {
		f(whole, 10)
		f(whole, 3500) // it begins a segment, whose name is not durable either
	}
}

// TestProof_Torn: the only frame that proves a corrupt range belongs to a batch that a crash tore, and is cut off with
// it. The next start still knows of the corrupt range, wherever this one dies.
func TestProof_Torn(t *testing.T) {
	torn := vfs.NewMem(vfs.MemOptions{})
	b, s := open(t, torn), newScript(1, nil)
	must(t, b.SaveState(segment.State{Term: 1, Vote: 1}, true))
	var log []segment.Entry
	for i, commit := range []uint64{0, 1, 1, 3, 3} {
		log = append(log, s.txn(1, uint64(i+1), commit, 1, 300))
	}
	must(t, b.Append(log))
	syncAll(t, torn, b)
	must(t, b.Close())
	for _, e := range []segment.Entry{log[1], log[3]} {
		must(t, torn.FlipBit(seg1, offsetOf(t, torn, e)+100, 1))
	}
	for n, done := 1, false; !done; n++ {
		for mode := range vfs.CutMode(vfs.CutModes) {
			fs := torn.Clone()
			until(func() {
				open(t, vfs.Inject(fs, vfs.On(changes...).Crash(n, vfs.AfterOp, crashed{})))
				done = true
			})
			fs.PowerCut(actor.NewRand(uint64(n)), mode)
			if b := open(t, fs); b.LastIndex() != 3 || len(b.CorruptRanges()) != 1 {
				t.Fatalf("power cut %v after change %d: %d entries, holes %+v", mode, n, b.LastIndex(), b.CorruptRanges())
			}
		}
	}
}
