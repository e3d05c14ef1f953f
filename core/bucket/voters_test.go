package bucket_test

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"

	"sierradb/core/bucket"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/vfs"
)

// ofThree are the options of a replica whose group has two more.
func ofThree() bucket.Options {
	o := options
	o.Voters, o.Existing, o.Marks = 3, true, bucket.Marks{Running: 10, Closed: 20}
	return o
}

// follower makes a replica of three with a synced log in batches, of which commit entries are
// committed.
func follower(t tester, fs vfs.FS, commit uint64, batches ...int) (*bucket.Bucket, []segment.Entry) {
	t.Helper()
	o := ofThree()
	o.Existing = false
	b, err := bucket.Open(fs, dir, o)
	must(t, err)
	must(t, b.SaveState(segment.State{Term: 3, Vote: 2}, true))
	s := newScript(3, nil)
	var log []segment.Entry
	for _, n := range batches {
		for range n {
			i := uint64(len(log)) + 1
			log = append(log, s.txn(3, i, min(commit, i-1), 1, 300))
		}
		must(t, b.Reserve(n, 0))
		must(t, b.Append(log[len(log)-n:]))
		syncAll(t, fs, b)
	}
	for _, e := range log[:commit] {
		must(t, b.Apply(e))
	}
	return b, log
}

// TestVoters_StateLost: one of several replicas that has lost its vote never gets a new one.
func TestVoters_StateLost(t *testing.T) { stateLost(t) }

func stateLost(t tester) {
	made := func(batches ...int) (*vfs.Mem, []segment.Entry) {
		fs := vfs.NewMem(vfs.MemOptions{})
		b, log := follower(t, fs, uint64(min(1, len(batches))), batches...)
		must(t, b.Close())
		return fs, log
	}
	flip := func(fs *vfs.Mem, slots ...int64) {
		for _, slot := range slots {
			must(t, fs.FlipBit(state, slot*segment.SlotSize+33, 1))
		}
	}
	f := func(what string, lose func(*vfs.Mem)) {
		t.Helper()
		fs, log := made(4, 4)
		lose(fs)
		before := image(fs)
		b, err := bucket.Open(fs, dir, ofThree())
		must(t, err)
		if b.Frozen() == nil || b.Report().StateRebuilt || b.SaveState(segment.State{Term: 4, Vote: 1}, true) == nil ||
			b.Append(log[7:]) == nil {
			t.Fatalf("%s: frozen: %v, report %+v", what, b.Frozen(), b.Report())
		}
		checkAround(t, b, log)
		must(t, b.Close())
		if image(fs) != before {
			t.Fatalf("%s: the disk has changed", what)
		}
	}
	f("the file is lost", func(fs *vfs.Mem) { must(t, fs.Remove(state)) })
	f("both slots are damaged", func(fs *vfs.Mem) { flip(fs, 0, 1) })

	// It may have voted before it had any entry.
	fs, _ := made()
	c := fs.Clone()
	flip(fs, 0, 1)
	if _, err := bucket.Open(fs, dir, ofThree()); !errors.Is(err, event.ErrCorrupt) {
		t.Fatalf("an empty log whose votes are lost: %v", err)
	}
	flip(c, 1)
	b, err := bucket.Open(c, dir, ofThree())
	must(t, err)
	if st := b.HardState(); st.Term != 3 || st.Vote != 2 {
		t.Fatalf("one damaged slot: %+v", st)
	}
}

// TestVoters_HeaderLost: nobody knows how much room is left in a segment whose start is lost. A
// replica of several does not guess, since its next segment would begin with another entry than
// that of others.
func TestVoters_HeaderLost(t *testing.T) {
	f := func(fs *vfs.Mem, o bucket.Options, log []segment.Entry, frozen bool) {
		t.Helper()
		must(t, fs.Corrupt(seg2, 0, bytes.Repeat([]byte{7}, 600)))
		b, err := bucket.Open(fs, dir, o)
		must(t, err)
		if len(b.CorruptRanges()) == 0 || (b.Frozen() != nil) != frozen {
			t.Errorf("%d voters: holes %+v, frozen: %v", o.Voters, b.CorruptRanges(), b.Frozen())
		}
		checkAround(t, b, log)
	}
	fs, _, log := written(t, 15, 15, 300, true)
	f(fs, options, log, false)
	fs = vfs.NewMem(vfs.MemOptions{})
	b, log := follower(t, fs, 15, 15)
	must(t, b.SaveState(segment.State{Term: 3, Vote: 2, Commit: 15}, true))
	must(t, b.Close())
	f(fs, ofThree(), log, true)
}

// TestVoters_Promised corrupts each entry of a log whose last six are not committed. All but those
// of the last batch are known to have been promised.
func TestVoters_Promised(t *testing.T) {
	fs := vfs.NewMem(vfs.MemOptions{})
	b, log := follower(t, fs, 4, 4, 3, 3)
	var at []int64
	for _, e := range log {
		at = append(at, offsetOf(t, fs, e))
	}
	must(t, b.Close())
	for i, off := range at {
		c := fs.Clone()
		must(t, c.FlipBit(seg1, off+60, 2))
		b, err := bucket.Open(c, dir, ofThree())
		must(t, err)
		// The first ones are corrupt ranges if a later frame, or raft.state, says that they are committed.
		n := uint64(i) + 1
		switch frozen := b.Frozen() != nil; {
		case n <= 4 && (frozen || len(b.CorruptRanges()) != 1):
			t.Errorf("committed entry %d: holes %+v, frozen: %v", n, b.CorruptRanges(), b.Frozen())
		case n > 4 && n <= 7 && (!frozen || b.LastIndex() != n-1 || b.CorruptRanges()[0].First != n):
			t.Errorf("promised entry %d: holes %+v, frozen: %v", n, b.CorruptRanges(), b.Frozen())
		case n > 7 && (frozen || b.LastIndex() != n-1 || len(b.CorruptRanges()) > 0):
			t.Errorf("entry %d of the last batch: holes %+v, frozen: %v", n, b.CorruptRanges(), b.Frozen())
		}
		must(t, b.Close())
	}
}

// TestVoters_Replaced: an entry that was replaced before a barrier may still stand on the disk after
// a crash. What it says of commits is no proof that the entries before it had been synced.
func TestVoters_Replaced(t *testing.T) {
	fs := vfs.NewMem(vfs.MemOptions{})
	b, log := follower(t, fs, 4, 4)
	s := newScript(9, log)
	var more []segment.Entry
	for i := uint64(5); i <= 9; i++ {
		more = append(more, s.txn(3, i, i-2, 1, 300+int(i/8)*900)) // the last two in a segment of their own
	}
	must(t, b.Reserve(len(more), 0))
	must(t, b.Append(more))
	replaced, err := fs.ReadFile(seg2)
	must(t, err)
	s = newScript(10, slices.Concat(log, more[:3]))
	must(t, b.Append([]segment.Entry{s.txn(4, 8, 4, 1, 300)}))
	torn := offsetOf(t, fs, more[0])
	must(t, b.Close())
	must(t, fs.FlipBit(seg1, torn+60, 2))
	must(t, vfs.WriteFile(fs, seg2, replaced)) // its removal was not synced
	b, err = bucket.Open(fs, dir, ofThree())
	must(t, err)
	if b.Frozen() != nil || b.LastIndex() != uint64(len(log)) || len(b.CorruptRanges()) > 0 {
		t.Errorf("the log ends at %d, frozen: %v, holes %+v", b.LastIndex(), b.Frozen(), b.CorruptRanges())
	}
	must(t, b.Close())
}

// offsetOf returns where the frame of an entry stands in the first segment.
func offsetOf(t tester, fs *vfs.Mem, e segment.Entry) int64 {
	t.Helper()
	data, err := fs.ReadFile(seg1)
	must(t, err)
	i := strings.Index(string(data), string(e.Data))
	if i < 0 {
		t.Fatalf("entry %d is not in the first segment", e.Index)
	}
	return int64(i) - segment.FrameHead
}

// syncs counts the syncs of raft.state.
type syncs int

func (*syncs) Before(vfs.Op) vfs.Verdict { return vfs.Verdict{} }

func (n *syncs) After(op vfs.Op) {
	if op.Kind == vfs.OpSync && op.Name == state {
		*n++
	}
}

// TestVoters_Syncs: a batch costs a sync of raft.state only where that is needed.
func TestVoters_Syncs(t *testing.T) {
	var n syncs
	fs := vfs.Inject(vfs.NewMem(vfs.MemOptions{}), &n)
	b, log := follower(t, fs, 2, 4, 2)
	s := newScript(5, log)
	f := func(what string, first, commit uint64, entries int, want syncs) {
		t.Helper()
		var batch []segment.Entry
		for i := range uint64(entries) {
			batch = append(batch, s.txn(3, first+i, min(commit, first+i-1), 1, 50))
		}
		n = 0
		must(t, b.Append(batch))
		syncAll(t, fs, b)
		if n != want {
			t.Errorf("%s: %d syncs of raft.state, want %d", what, n, want)
		}
	}
	f("entries that name what was synced", 7, 6, 3, 0)
	f("entries that name each other", 10, 11, 3, 1)
	f("entries after them", 13, 12, 3, 0)
	s = newScript(6, slices.Clone(log)) // the log as of entry 6
	f("entries in place of older ones", 7, 6, 1, 1)
	s = newScript(7, slices.Clone(log))
	f("entries in place of the last", 7, 6, 2, 0)
}

// TestVoters_Grown: a group that was founded by one replica has several voters once its log says so.
func TestVoters_Grown(t *testing.T) {
	var n syncs
	disk := vfs.NewMem(vfs.MemOptions{})
	fs := vfs.Inject(disk, &n)
	b := open(t, fs)
	must(t, b.SaveState(segment.State{Term: 3, Vote: 1}, true))
	s := newScript(5, nil)
	batch := func(first uint64) []segment.Entry {
		return []segment.Entry{s.txn(3, first, first-1, 1, 50), s.txn(3, first+1, first, 1, 50)}
	}
	f := func(want syncs, entries ...segment.Entry) {
		t.Helper()
		n = 0
		must(t, b.Append(entries))
		syncAll(t, fs, b)
		if n != want {
			t.Errorf("entry %d: %d syncs of raft.state, want %d", entries[0].Index, n, want)
		}
	}
	f(0, batch(1)...)
	f(0, segment.Entry{Kind: segment.ConfChange, Term: 3, Index: 3, Data: []byte("a learner")})
	f(1, batch(4)...)
	must(t, b.Close())
	b = open(t, fs)
	f(1, batch(6)...)
	must(t, b.Close())
	must(t, disk.Remove(state))
	b = open(t, fs)
	if b.Frozen() == nil {
		t.Error("it may vote again although its vote is lost")
	}
}

// TestVoters_ReserveAhead: entries of another leader get as much room as it reserved itself, and a
// bucket without events gets none.
func TestVoters_ReserveAhead(t *testing.T) {
	size := func(entries ...segment.Entry) int {
		fs := vfs.NewMem(vfs.MemOptions{})
		o := ofThree()
		o.Existing, o.SegmentSize = false, 1<<20
		b, err := bucket.Open(fs, dir, o)
		must(t, err)
		must(t, b.Append(entries))
		data, err := fs.ReadFile(seg1)
		must(t, err)
		return len(data)
	}
	if n := size(segment.Entry{Kind: segment.Empty, Term: 1, Index: 1}); n > 200 {
		t.Errorf("the file of a bucket without events has %d bytes", n)
	}
	if n := size(newScript(1, nil).txn(1, 1, 0, 1, 100)); n < 64<<10 {
		t.Errorf("the file has %d bytes, nothing was reserved", n)
	}
}
