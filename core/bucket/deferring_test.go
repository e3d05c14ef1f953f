package bucket_test

import (
	"testing"

	"sierradb/core/segment"
	"sierradb/internal/base/deferred"
	"sierradb/vfs"
)

// repeat calls an operation until it defers no more work, and returns how often it has. No call may sync.
func repeat(t *testing.T, counter *vfs.Counter, operation func() error) (works int) {
	t.Helper()
	for ; works < 10; works++ {
		before := counter.Kinds[vfs.OpSync] + counter.Kinds[vfs.OpSyncDir]
		err := operation()
		if counter.Kinds[vfs.OpSync]+counter.Kinds[vfs.OpSyncDir] != before {
			t.Fatalf("call %d has waited for a sync", works+1)
		}
		if deferred.Of(err) == nil {
			must(t, err)
			return works
		}
		must(t, deferred.Wait(err))
	}
	t.Fatal("the operation defers work for ever")
	return works
}

func TestDeferSyncs_Append(t *testing.T) {
	fs, counter := vfs.NewMem(vfs.MemOptions{}), new(vfs.Counter)
	b, log := follower(t, vfs.Inject(fs, counter), 2, 2, 3)
	b.DeferSyncs()
	next := segment.State{Term: 4, Vote: 1}
	work := deferred.Of(b.SaveState(next, true))
	if work == nil || work.Barrier(1).Work() != nil || b.HardState().Term != 3 {
		t.Fatalf("work %v; the term is %d before it has ended", work, b.HardState().Term)
	}
	must(t, work.End(nil))
	wantStateInEachSlot(t, fs.Clone(), next)
	s := newScript(4, log[:2])
	entries := []segment.Entry{s.txn(4, 3, 2, 1, 100), s.txn(4, 4, 3, 1, 100)}
	if works := repeat(t, counter, func() error { return b.Append(entries) }); works != 2 {
		t.Errorf("%d works, want one for the batch note and one for the cut", works)
	}
	if term, _ := b.Term(3); b.LastIndex() != 4 || term != 4 {
		t.Errorf("the log ends with entry %d, and entry 3 has term %d", b.LastIndex(), term)
	}
	must(t, b.Close())
}

// TestDeferSyncs_CloseBeforeTheEnd: a close must not write the state that it remembers over the one of the work.
func TestDeferSyncs_CloseBeforeTheEnd(t *testing.T) {
	fs := vfs.NewMem(vfs.MemOptions{})
	b, _ := follower(t, fs, 2, 2)
	b.DeferSyncs()
	must(t, deferred.Of(b.SaveState(segment.State{Term: 4, Vote: 1}, true)).Run())
	must(t, b.Close())
	wantStateInEachSlot(t, fs, segment.State{Term: 4, Vote: 1})
}

func TestDeferSyncs_Repair(t *testing.T) {
	fs, _, log := written(t, 40, 40, 300, true)
	counter := new(vfs.Counter)
	b := openIndexed(t, vfs.Inject(fs, counter))
	b.DeferSyncs()
	corruptEntry(t, fs, log[4])
	_, found := b.Entry(5)
	if entry, err := b.FindRepairRange(found); entry != 5 || err != nil {
		t.Fatalf("entry %d is to be repaired: %v", entry, err)
	}
	var repaired int
	works := repeat(t, counter, func() (err error) {
		repaired, _, err = b.Repair(log[4:6])
		return err
	})
	if works != 1 || repaired != 1 {
		t.Errorf("%d works have repaired %d entries", works, repaired)
	}
	checkReads(t, b, log)
	must(t, b.Close())
}
