package bucket_test

import (
	"bytes"
	"errors"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/bucket"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/sim/mutants"
	"sierradb/vfs"
)

// rebooted are the options of a replica of three after a restart of its machine.
func rebooted() bucket.Options {
	o := ofThree()
	o.Marks.Running++
	return o
}

// ending is a follower with 8 confirmed entries, and what happens to it before its next start.
type ending struct {
	t   *testing.T
	fs  *vfs.Mem
	b   *bucket.Bucket
	log []segment.Entry
}

func (e *ending) confirm() { must(e.t, e.b.NoteSynced()) }

// write appends entry 9, which it may sync and confirm later.
func (e *ending) write() {
	must(e.t, e.b.Append([]segment.Entry{newScript(3, e.log).txn(3, 9, 1, 1, 300)}))
}

func (e *ending) sync() { syncAll(e.t, e.fs, e.b) }

func (e *ending) corruption() { must(e.t, e.fs.FlipBit(seg1, e.b.PositionOf(9).Offset+30, 1)) }

func (e *ending) erase() { must(e.t, e.fs.Corrupt(seg1, e.b.PositionOf(9).Offset, make([]byte, 384))) }

func (e *ending) close() { must(e.t, e.b.Close()) }

func (e *ending) cutPower() { e.fs.PowerCut(actor.NewRand(1), vfs.CutLosesAll) }

func (e *ending) flush() { e.fs.PowerCut(actor.NewRand(1), vfs.CutKeepsAll) }

func (e *ending) corruptSlots(slots ...int64) {
	for _, slot := range slots {
		must(e.t, e.fs.FlipBit(state, slot*segment.SlotSize+30, 1))
	}
}

func verdictOf(b *bucket.Bucket) string {
	switch st := b.HardState(); {
	case b.Frozen() != nil:
		return "frozen"
	case st.Amnesia == 0:
		return "nothing"
	case st.Precaution:
		return "precaution"
	}
	return "amnesia"
}

// TestAmnesia_WhatAStartConcludes: each case starts twice, and the second start must not conclude less.
func TestAmnesia_WhatAStartConcludes(t *testing.T) {
	f := func(what string, o bucket.Options, want string, happens func(*ending)) {
		t.Helper()
		e := &ending{t: t, fs: vfs.NewMem(vfs.MemOptions{})}
		e.b, e.log = follower(t, e.fs, 1, 4, 4)
		e.confirm()
		happens(e)
		for start := range 2 {
			e.fs.Kill()
			b, err := bucket.Open(e.fs, dir, o)
			must(t, err)
			if got := verdictOf(b); got != want {
				t.Errorf("%s, start %d: %s, want %s", what, start+1, got, want)
			}
		}
	}
	same, unknown := ofThree(), ofThree()
	unknown.Marks.Running = 0
	f("the process dies at rest", same, "nothing", func(*ending) {})
	f("it dies in a write", same, "nothing", func(e *ending) { e.write(); e.corruption() })
	f("it dies before a write that it has announced", same, "nothing", func(e *ending) { e.write(); e.erase() })
	f("it dies before it has confirmed", same, "nothing", func(e *ending) { e.write(); e.sync(); e.corruption() })
	f("a confirmed entry is damaged", same, "frozen", func(e *ending) { e.write(); e.sync(); e.confirm(); e.corruption() })
	f("a confirmed entry is erased", same, "frozen", func(e *ending) { e.write(); e.sync(); e.confirm(); e.erase() })
	f("an entry is erased whose note has a commit index", same, "frozen", func(e *ending) {
		e.write()
		e.sync()
		must(t, e.b.NoteSyncedAndCommit(8))
		if e.b.NoteSyncedAndCommit(10) == nil || e.b.HardState().Commit != 8 {
			t.Errorf("the commit index is %d, or one behind the log is accepted", e.b.HardState().Commit)
		}
		e.erase()
	})
	f("the notes of a damaged entry are lost", same, "amnesia", func(e *ending) {
		before, err := e.fs.ReadFile(state)
		must(t, err)
		e.write()
		e.sync()
		e.confirm()
		e.corruption()
		must(t, e.fs.Corrupt(state, 0, before))
	})
	for slot := range int64(2) {
		f("a slot is damaged", same, "amnesia", func(e *ending) { e.corruptSlots(slot) })
		f("a slot and an entry are damaged", same, "amnesia",
			func(e *ending) { e.write(); e.corruption(); e.corruptSlots(slot) })
	}
	f("the system does not name its boot", unknown, "amnesia", func(e *ending) { e.write(); e.corruption() })
	f("power is lost at rest", rebooted(), "precaution", (*ending).cutPower)
	f("power is lost with all of a write", rebooted(), "precaution", func(e *ending) { e.write(); e.cutPower() })
	f("power is lost in a write", rebooted(), "amnesia", func(e *ending) { e.write(); e.corruption(); e.flush() })
	f("the machine restarts in order", rebooted(), "nothing", func(e *ending) { e.close(); e.flush() })
	f("it is closed in a batch", rebooted(), "precaution", func(e *ending) { e.write(); e.close(); e.flush() })
	f("power is lost in the run after an orderly stop", rebooted(), "precaution", func(e *ending) {
		e.close()
		e.flush()
		_, err := bucket.Open(e.fs, dir, same)
		must(t, err)
		e.cutPower()
	})
}

// TestAmnesia_AfterReleaseWithoutMarks: the precaution is the same as after a loss of power, and the reason is not.
func TestAmnesia_AfterReleaseWithoutMarks(t *testing.T) {
	fs := vfs.NewMem(vfs.MemOptions{})
	b, _ := follower(t, fs, 1, 4, 4)
	must(t, b.NoteSynced())
	must(t, b.Close())
	withoutMarks := ofThree()
	withoutMarks.Marks = bucket.Marks{}
	for _, last := range []bucket.Options{ofThree(), withoutMarks} {
		b, err := bucket.Open(fs, dir, last)
		must(t, err)
		must(t, b.NoteSynced())
		fs.PowerCut(actor.NewRand(1), vfs.CutKeepsAll)
		b, err = bucket.Open(fs, dir, rebooted())
		must(t, err)
		if want := last.Marks.Running == 0; verdictOf(b) != "precaution" || b.WasUnmarked() != want {
			t.Errorf("after the marks %+v: %s, and unmarked is %t", last.Marks, verdictOf(b), b.WasUnmarked())
		}
		must(t, b.Close())
	}
}

// TestAmnesia_ShowsUnnotedSync plants a bug that a seed shows only if a node dies before it hears of a commit.
func TestAmnesia_ShowsUnnotedSync(t *testing.T) {
	e := &ending{t: t, fs: vfs.NewMem(vfs.MemOptions{})}
	e.b, e.log = follower(t, e.fs, 1, 4, 4)
	e.confirm()
	mutants.Plant(t, "sync-unnoted")
	e.write()
	e.sync()
	e.confirm()
	e.corruption()
	e.fs.Kill()
	b, err := bucket.Open(e.fs, dir, ofThree())
	must(t, err)
	if verdictOf(b) == "frozen" {
		t.Error("the planted bug is not found")
	}
}

// failingSync fails each sync of raft.state once it is armed.
type failingSync struct{ armed bool }

func (f *failingSync) Before(op vfs.Op) vfs.Verdict {
	if f.armed && op.Kind == vfs.OpSync && op.Name == state {
		return vfs.Verdict{Err: vfs.ErrIO, Drop: true}
	}
	return vfs.Verdict{}
}

func (*failingSync) After(vfs.Op) {}

// TestAmnesia_FailedSyncCountsAsReboot: the kernel may have dropped the newest note, and shows an older one.
func TestAmnesia_FailedSyncCountsAsReboot(t *testing.T) {
	fs, faults := vfs.NewMem(vfs.MemOptions{}), new(failingSync)
	b, _ := follower(t, vfs.Inject(fs, faults), 1, 4)
	must(t, b.NoteSynced())
	faults.armed = true
	if b.SaveState(segment.State{Term: 4}, true) == nil {
		t.Fatal("the sync has not failed")
	}
	fs.Kill()
	b, err := bucket.Open(fs, dir, ofThree())
	must(t, err)
	if got := verdictOf(b); got != "precaution" {
		t.Errorf("%s, want precaution", got)
	}
}

// TestAmnesia_FailedSyncKeepsEvidence: a start whose sync of raft.state fails removes the mark and nothing else, so the
// next one finds the same loss.
func TestAmnesia_FailedSyncKeepsEvidence(t *testing.T) {
	f := func(what, want string, happens func(*ending)) {
		t.Helper()
		e := &ending{t: t, fs: vfs.NewMem(vfs.MemOptions{})}
		e.b, e.log = follower(t, e.fs, 1, 4, 4)
		e.confirm()
		happens(e)
		e.flush()
		_, _ = bucket.Open(vfs.Inject(e.fs, &failingSync{armed: true}), dir, ofThree()) // a frozen one opens
		e.fs.Kill()
		b, err := bucket.Open(e.fs, dir, ofThree())
		must(t, err)
		if got := verdictOf(b); got != want {
			t.Errorf("%s: %s, want %s", what, got, want)
		}
	}
	f("only the commit index proves damage", "frozen", func(e *ending) {
		e.write()
		e.sync()
		must(t, e.b.SaveState(segment.State{Term: 3, Vote: 2, Commit: 9}, true))
		e.corruption()
	})
	for slot := range int64(2) {
		f("a slot is damaged", "amnesia", func(e *ending) { e.corruptSlots(slot) })
	}
}

// The store notes a loss of its journal in a bucket that is not open. The note must survive a power cut.
func TestNoteAmnesia(t *testing.T) {
	seed := segment.Seed(salt, options.Bucket, 0)
	f := func(o bucket.Options, evidence bucket.Evidence, corruptSlots []int64, want segment.State) {
		t.Helper()
		e := &ending{t: t, fs: vfs.NewMem(vfs.MemOptions{})}
		e.b, e.log = follower(t, e.fs, 1, 4, 4)
		e.confirm()
		e.fs.Kill()
		e.corruptSlots(corruptSlots...)
		must(t, bucket.NoteAmnesia(e.fs, dir, seed, o.Marks, evidence))
		e.cutPower()
		data, err := e.fs.ReadFile(state)
		must(t, err)
		for _, slot := range segment.DecodeSlots(seed, data) {
			st := slot.State
			if (st.Amnesia > 0) != (want.Amnesia > 0) || st.Lost != want.Lost || st.Precaution != want.Precaution {
				t.Errorf("evidence %d with the corrupt slots %v: the state is %+v, want %+v", evidence, corruptSlots, st, want)
			}
		}
		if _, err := e.fs.ReadFile(dir + "/" + bucket.SuspectName); (err == nil) != want.Lost {
			t.Errorf("evidence %d: the index files are suspected: %t", evidence, err == nil)
		}
	}
	f(ofThree(), bucket.Lost, nil, segment.State{})
	f(rebooted(), bucket.NoEvidence, nil, segment.State{Amnesia: 1, Precaution: true})
	f(rebooted(), bucket.Torn, nil, segment.State{Amnesia: 1})
	f(rebooted(), bucket.Lost, nil, segment.State{Amnesia: 1, Lost: true})
	f(ofThree(), bucket.NoEvidence, []int64{0}, segment.State{Amnesia: 1})
	f(rebooted(), bucket.Lost, []int64{0, 1}, segment.State{})
	must(t, bucket.NoteAmnesia(vfs.NewMem(vfs.MemOptions{}), dir, seed, bucket.Marks{}, bucket.Lost))
}

// The journal is removed once NoteAmnesia has returned. So a failure or a bad read must be reported, and a note that
// is in the page cache only must be durable even if nothing is added to it.
func TestNoteAmnesia_EachOperationFails(t *testing.T) {
	note := func(o bucket.Options, faults ...vfs.Injector) (disk *vfs.Mem, ops opLog, err error) {
		disk = vfs.NewMem(vfs.MemOptions{})
		b, _ := follower(t, disk, 1, 4)
		must(t, b.NoteSynced())
		disk.Kill()
		fs := vfs.Inject(disk, vfs.All(append(faults, &ops)...))
		err = bucket.NoteAmnesia(fs, dir, stateSeed, o.Marks, bucket.Torn)
		return disk, ops, err
	}
	for _, o := range []bucket.Options{ofThree(), rebooted()} {
		disk, ops, err := note(o)
		must(t, err)
		if !bytes.Equal(healthy(disk.Durable(state)), healthy(disk.ReadFile(state))) {
			t.Errorf("with the marks %+v, raft.state is not synced", o.Marks)
		}
		for n, op := range ops {
			if _, _, err := note(o, vfs.On().Nth(n+1, vfs.Verdict{Err: vfs.ErrIO})); !errors.Is(err, vfs.ErrIO) {
				t.Errorf("%v fails: %v", op, err)
			}
		}
		if _, _, err := note(o, vfs.On(vfs.OpRead).Nth(1, vfs.Verdict{Shift: 1 << 20})); err == nil {
			t.Error("a read that shows no slot is believed")
		}
	}
}

// A batch note would make the next start take a single voter for one of several.
func TestNoteSynced_OnlyWithOtherVoters(t *testing.T) {
	fs, _, _ := written(t, 2, 2, 50, true)
	b, before := open(t, fs), fs.Image()
	if err := b.NoteSynced(); err != nil || fs.Image() != before {
		t.Errorf("raft.state has changed, or the note fails: %v", err)
	}
}

// A start that fails may be repeated, and then find corruption. So it must not mark raft.state as closed in good order.
func TestOpen_FailedStartIsNoOrderlyClose(t *testing.T) {
	for n := 1; ; n++ {
		disk := vfs.NewMem(vfs.MemOptions{})
		b, _ := follower(t, disk, 1, 4)
		record := (&deletion.Record{Kind: deletion.Applied}).Transaction(partitions) // a start reads it last
		data := segment.CommitTime{Stored: 1}.AppendBody(nil, &record, 0, []event.Assigned{{ID: record.ID}}, 5, 1)
		must(t, b.Append([]segment.Entry{{Kind: segment.Transaction, Term: 3, Index: 5, Data: data}}))
		syncAll(t, disk, b)
		must(t, b.NoteSyncedAndCommit(5))
		disk.Kill()
		var ops opLog
		_, err := bucket.Open(vfs.Inject(disk, vfs.All(vfs.On().Nth(n, vfs.Verdict{Err: vfs.ErrIO}), &ops)), dir, ofThree())
		if err == nil && len(ops) < n {
			return
		}
		slots := segment.DecodeSlots(stateSeed, healthy(disk.ReadFile(state)))
		if slots[slots.Newest()].State.Mark == ofThree().Marks.Closed {
			t.Errorf("after operation %d has failed with %v, raft.state has the closed mark", n, err)
		}
	}
}
