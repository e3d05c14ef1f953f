package bucket

import (
	"errors"
	"path"

	"sierradb/core/segment"
	"sierradb/vfs"
)

// Amnesia is the state of a replica that may have lost entries which it had confirmed to other replicas. Raft assumes
// that this never happens, so the replica has to ask the others before it takes part as usual. Each start must
// therefore find out whether entries may be lost. The problem is described by Alagappan and others, Protocol-Aware
// Recovery for Consensus-Based Storage, 2018.
//
// The replica notes the beginning and the end of each batch in raft.state, without a sync. This batch note carries a
// mark, which identifies the page cache that holds the note. If the next start finds the same mark, the page cache has
// survived: the note is the newest, and says exactly what was confirmed. With another mark the note may be seconds old.

// Marks are the values of [segment.State.Mark] that a start can rely on. The zero value relies on none.
type Marks struct {
	Running uint64 // the note was written through the present page cache
	Closed  uint64 // the bucket was closed after the note, with all of its log synced
}

// Evidence says what a start has found out about a loss at the end of a log.
type Evidence int

const (
	// NoEvidence says that nothing is cut or missing.
	NoEvidence Evidence = iota
	// Torn says that a write is incomplete. Either a crash tore it before its sync, or it was corrupted afterwards.
	Torn
	// Lost says that a synced write is gone.
	Lost
)

// withAmnesia returns st with a note that confirmed entries up to its term may be lost, and how certain that is.
func withAmnesia(st segment.State, e Evidence) segment.State {
	if st.Term == 0 {
		return st // it has confirmed nothing
	}
	st.Precaution = e == NoEvidence && (st.Amnesia == 0 || st.Precaution)
	st.Amnesia = st.Term
	st.Lost = st.Lost || e == Lost
	return st
}

// hasMark says whether the newest batch note is known to have a mark. If a slot is invalid, the answer is false,
// because that slot may have held a newer note.
func (f *stateFile) hasMark(mark uint64) bool {
	return mark != 0 && f.state.Mark == mark && f.bothValid
}

// lacksNote says whether a slot is torn or corrupt. The slot may have held the only note of a batch that is gone, too.
func (f *stateFile) lacksNote() bool { return !f.bothValid && f.state.Term > 0 }

// noteAmnesia records in raft.state that entries which this replica has confirmed may be lost. It runs before anything
// is cut off, because the cut destroys the evidence. The replica ends the amnesia once it knows more.
func (r *recovery) noteAmnesia() error {
	b, saved := r.b, r.savedState
	if !b.replicated() || !r.stateFound || b.opts.ReadOnly {
		return nil
	}
	f := &b.state
	marks := b.opts.Marks
	evidence := NoEvidence
	b.unmarked = saved.Mark == 0
	if r.cutsBytes() || saved.Batch.First+uint64(saved.Batch.Count) > b.lastIndex+1 || f.lacksNote() {
		evidence = Torn
	}
	noteIsNewest := f.hasMark(marks.Running) || f.hasMark(marks.Closed)
	switch {
	case evidence == Torn && f.hasMark(marks.Running) && saved.Batch.Count > 0:
		b.opts.Hooks.Sometimes("recovery: an unconfirmed batch is cut")
		return nil
	case evidence == NoEvidence && (noteIsNewest || !b.grown):
		return nil
	}
	st := withAmnesia(saved, evidence)
	if st == saved && !f.slotsDiffer {
		return nil
	}
	if st.Precaution {
		b.opts.Hooks.Sometimes("recovery: amnesia as a precaution")
	} else {
		b.opts.Hooks.Sometimes("recovery: amnesia")
	}
	// If only the process has died, the slot that was read may still be in the page cache alone.
	if err := f.sync(); err != nil {
		return err
	}
	// Recovery has raised the commit index by frames that may be in the page cache only. The slots get the saved index,
	// and the raised one stays in memory.
	found := f.state.Commit
	err := f.saveInBoth(st)
	f.state.Commit = found
	return err
}

// WasUnmarked says whether raft.state had no mark at all when the bucket was opened. Releases before 0.2.0 write no
// mark, so their orderly stop looks like a loss of power.
func (b *Bucket) WasUnmarked() bool { return b.unmarked }

// NoteAmnesia records a loss that the store's journal has shown in the raft.state of a bucket that is not open.
//
// A bucket without a valid slot needs no such note: the bucket is new, or recovery will freeze it. Nor is the note
// needed if the process died while the machine kept running: then the segments have all that was written, and recovery
// knows what was confirmed.
func NoteAmnesia(fs vfs.FS, dir string, seed uint32, marks Marks, e Evidence) error {
	f := stateFile{name: path.Join(dir, stateName), seed: seed}
	var err error
	if f.file, err = fs.Open(f.name, vfs.Write); errors.Is(err, vfs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	found := false
	if err = f.file.Evict(); err == nil {
		found, _, err = f.load()
	}
	if err == nil {
		err = f.recheck()
	}
	if err == nil {
		err = f.sync() // the newest slot may be in the page cache only, and has to outlast the journal
	}
	if err != nil || !found || f.hasMark(marks.Running) {
		return errors.Join(err, f.close())
	}
	if f.lacksNote() {
		e = max(e, Torn) // what is saved now would hide that from recovery
	}
	if st := withAmnesia(f.state, e); st != f.state || f.slotsDiffer {
		err = f.saveInBoth(st)
	}
	if err == nil && e == Lost {
		err = markSuspect(fs, dir) // the lost writes may be of entries that index files cover
	}
	return errors.Join(err, f.close())
}

// NoteSynced notes in raft.state that all entries are durable. The replica must not confirm the entries to others
// before NoteSynced has succeeded. After a shortage (vfs.IsShortage) it may be called again; after any other error the
// bucket is read-only.
func (b *Bucket) NoteSynced() error {
	if err := b.writable("note a sync"); err != nil || !b.replicated() {
		return err
	}
	return b.saved(b.state.write(b.syncedState()))
}

// NoteSyncedAndCommit is NoteSynced, and saves a commit index in the same write.
func (b *Bucket) NoteSyncedAndCommit(commit uint64) error {
	st := b.state.state
	if b.replicated() {
		st = b.syncedState()
	}
	st.Commit = commit
	if err := b.maySave(st); err != nil {
		return err
	}
	return b.saved(b.state.write(st))
}

// syncedState returns the state with a batch note which says that all entries of the log are durable.
func (b *Bucket) syncedState() segment.State {
	st := b.state.state
	st.Batch, st.Mark = segment.Batch{First: b.lastIndex + 1}, b.opts.Marks.Running
	return st
}

// noteClosed marks raft.state as closed in good order, so that the next start need not ask other nodes whether entries
// are lost, even after a restart of the machine. The write needs no sync and may fail: without the mark, the next start
// asks.
func (b *Bucket) noteClosed() {
	st := b.state.state
	allSynced := segment.Batch{First: b.lastIndex + 1}
	st.Mark = b.opts.Marks.Closed
	inOrder := b.state.current && b.failed == nil && st.Batch == allSynced
	if st.Mark != 0 && inOrder {
		_ = b.state.write(st)
	}
}
