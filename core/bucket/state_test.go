package bucket_test

import (
	"testing"

	"sierradb/core/actor"
	"sierradb/core/bucket"
	"sierradb/core/segment"
	"sierradb/vfs"
)

// wantStateInEachSlot cuts the power, and starts a replica of three without one slot of raft.state, then without the
// other.
func wantStateInEachSlot(t *testing.T, fs *vfs.Mem, want segment.State) {
	t.Helper()
	fs.PowerCut(actor.NewRand(1), vfs.CutLosesAll)
	for slot := range int64(2) {
		corrupt := fs.Clone()
		must(t, corrupt.FlipBit(state, slot*segment.SlotSize+30, 1))
		b, err := bucket.Open(corrupt, dir, rebooted())
		must(t, err)
		must(t, b.Frozen())
		if st := b.HardState(); st.Term != want.Term || st.Vote != want.Vote || st.Precaution || st.Amnesia != st.Term {
			t.Errorf("without slot %d: %+v, want %+v", slot, st, want)
		}
		must(t, b.Close())
	}
}

// TestState_SlotAndEndLost: a replica loses the only entry that it has confirmed in term 4, and a slot. With an amnesia
// of term 3, it would vote for a log that lacks the entry.
func TestState_SlotAndEndLost(t *testing.T) {
	fs := vfs.NewMem(vfs.MemOptions{})
	b, log := follower(t, fs, 1, 4)
	must(t, b.SaveState(segment.State{Term: 4, Vote: 1}, true))
	must(t, b.Append([]segment.Entry{newScript(4, log).txn(4, 5, 1, 1, 300)}))
	syncAll(t, fs, b)
	must(t, fs.FlipBit(seg1, b.PositionOf(5).Offset+30, 1))
	wantStateInEachSlot(t, fs, segment.State{Term: 4, Vote: 1, Amnesia: 4})
}

// TestState_SlotLost: a replica that lost its vote could elect a second leader in the same term.
func TestState_SlotLost(t *testing.T) {
	for _, st := range []segment.State{{Term: 5}, {Term: 4, Vote: 1}, {Term: 4, Amnesia: 4}} {
		fs := vfs.NewMem(vfs.MemOptions{})
		b, _ := follower(t, fs, 1, 4)
		must(t, b.SaveState(segment.State{Term: 4}, true))
		must(t, b.SaveState(st, true))
		wantStateInEachSlot(t, fs, st)
	}
}

// TestState_RecoveryCopies: a start that finds the vote in one slot makes it durable in both.
func TestState_RecoveryCopies(t *testing.T) {
	for slot := range int64(2) {
		fs := vfs.NewMem(vfs.MemOptions{})
		b, _ := follower(t, fs, 1, 4)
		must(t, b.Close())
		older := segment.AppendSlot(nil, segment.Seed(options.Salt, options.Bucket, 0), 1, segment.State{Term: 3})
		must(t, fs.Corrupt(state, slot*segment.SlotSize, older))
		_, err := bucket.Open(fs, dir, ofThree())
		must(t, err)
		wantStateInEachSlot(t, fs, segment.State{Term: 3, Vote: 2})
	}
}
