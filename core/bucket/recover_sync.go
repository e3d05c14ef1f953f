package bucket

import (
	"errors"
	"fmt"
	"path"

	"sierradb/core/segment"
	"sierradb/vfs"
)

// syncAll syncs everything that recovery has read, because Raft relies on it from now on. After a process was killed,
// some of its writes may be in the page cache only.
func (r *recovery) syncAll() error {
	b := r.b
	if b.opts.ReadOnly {
		return nil
	}
	f := &b.state
	if f.file == nil {
		file, err := b.fs.Open(f.name, vfs.Write|vfs.Create)
		if err != nil {
			return err
		}
		f.file = file
	}
	if err := f.file.Preallocate(segment.StateSize); err != nil {
		return fmt.Errorf("reserve %s: %w", f.name, err)
	}
	for i, s := range b.segs {
		// An older segment needs no sync if the saved commit index covers the first entry of the next segment. That
		// entry was synced, and with it this segment and the truncation that ended this segment. (If the truncation
		// were lost, a replaced frame would reappear after the last frame, and could continue the log.)
		synced := i < len(b.segs)-2 && s.nextIndex() <= r.savedState.Commit && !s.dirty
		if s.isLost() || synced {
			continue
		}
		if err := s.file().Sync(); err != nil {
			return fmt.Errorf("sync %s: %w", s.name(), err)
		}
		s.dirty = false
	}
	if err := f.sync(); err != nil {
		return err
	}
	if err := r.syncNames(); err != nil {
		return err
	}
	if r.suspect { // the index files that it warned of are gone for good
		if err := b.fs.Remove(b.name(SuspectName)); err != nil {
			return err
		}
	}
	b.dirDirty = false
	b.report.StateRebuilt = r.stateLost
	if b.replicated() {
		return r.renewNote()
	}
	if f.state.Batch.Count == BackupBatch { // what is left of it is synced now, and later frames must prove commits again
		st := f.state
		st.Batch = segment.Batch{}
		return f.saveInBoth(st)
	}
	if r.stateLost || !r.stateFound { // a bucket that is alone now may have others at the next start
		return f.save(f.state)
	}
	if f.slotsDiffer {
		return f.write(f.state)
	}
	return nil
}

// renewNote writes a batch note which says that the whole log is synced, since the replica confirms all of it from now
// on.
//
// The note is synced in two cases. First, the old note may say that nothing can be lost: it comes from an orderly
// close, or names no batch. If a power cut brought that note back, the next start would trust it, and would not ask the
// other replicas about entries lost since. Second, the slots may differ, or one may be invalid, because a crash
// interrupted saveInBoth.
func (r *recovery) renewNote() (err error) {
	f := &r.b.state
	st := r.b.syncedState()
	wasClosed := f.state.Mark != 0 && f.state.Mark == r.b.opts.Marks.Closed
	deniesLoss := f.state.Batch.First == 0 || wasClosed
	sync := deniesLoss || f.slotsDiffer || !f.bothValid
	if sync {
		err = f.save(st)
	} else if st != r.savedState {
		err = f.write(st)
	}
	f.current = err == nil
	return err
}

// keepProof saves the commit index before a torn write is cut off a corrupt log. A frame of the torn write may be the
// only proof that the corrupt entries were committed. Without that proof, the next start would cut the log at the
// corruption.
func (r *recovery) keepProof() error {
	b := r.b
	corrupt := len(b.corruptRanges) > 0 || len(b.report.Derived) > 0
	// A lost raft.state needs no proof: it is rebuilt only if no frame is cut off.
	unsaved := !r.stateLost && b.state.state.Commit > r.savedState.Commit
	cutsProof := corrupt && unsaved && r.cutsBytes()
	if !cutsProof || b.opts.ReadOnly {
		return nil
	}
	// The commit index must not name an entry that is in the page cache only.
	if err := r.syncFound(); err != nil {
		return fmt.Errorf("sync %s: %w", b.dir, err)
	}
	return b.state.save(b.state.state)
}

// syncFound makes raft.state and all segment files durable as they are, including the files after the end of the log.
// It continues after an error, since any of the files may hold the proof of corruption.
func (r *recovery) syncFound() (err error) {
	b := r.b
	if b.state.file != nil {
		err = b.state.sync()
	}
	for _, number := range r.files {
		f, syncErr := b.fs.Open(b.name(segmentName(number)), vfs.Write)
		if syncErr == nil {
			syncErr = errors.Join(f.Sync(), f.Close())
		}
		err = errors.Join(err, syncErr)
	}
	return errors.Join(err, r.syncNames())
}

// syncNames syncs the bucket's directory and, if the bucket may be new, all directories above it.
func (r *recovery) syncNames() error {
	for dir := r.b.dir; ; dir = path.Dir(dir) {
		if err := r.b.fs.SyncDir(dir); err != nil {
			return fmt.Errorf("sync directory %s: %w", dir, err)
		}
		if r.b.opts.Existing || dir == "." {
			return nil
		}
	}
}
