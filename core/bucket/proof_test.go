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

// TestProof_Unsynced: the only frame that proves damage was never synced, since its process was killed. Damage that a
// start has reported is still reported after a power cut, whether the bucket was frozen or not served at all.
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
			if !errors.Is(err, event.ErrDamaged) {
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
