package bucket

import (
	"errors"
	"fmt"
	"path"

	"sierradb/core/segment"
	"sierradb/vfs"
)

// syncAll syncs everything that was read. After a process was killed, part of it may be only
// in the page cache, and Raft relies on it from now on.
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
		// The saved commit index names the first entry of the next segment. That entry was
		// synced, and with it this segment and the truncation that ended it. (If the
		// truncation were lost, a replaced frame would reappear after the last one, and it
		// could continue the log.)
		if s.file == nil || i < len(b.segs)-2 && s.nextIndex() <= r.savedState.Commit && !s.dirty {
			continue
		}
		if err := s.file.Sync(); err != nil {
			return fmt.Errorf("sync %s: %w", s.reader.Name(), err)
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
	if b.several() {
		return r.renewNote()
	}
	if r.stateLost || !r.stateFound { // a bucket that is alone now may have others at the next start
		return f.save(f.state, true)
	}
	if f.slotsDiffer {
		return f.write(f.state)
	}
	return nil
}

// renewNote notes that all of the log is synced, since the replica confirms all of it from now on. The note must be
// durable if a power cut could bring back one that saves the next start its questions, and if a crash has interrupted
// saveInBoth.
func (r *recovery) renewNote() (err error) {
	f, st := &r.b.state, r.b.syncedState()
	reassures := f.state.Batch.First == 0 || f.state.Mark != 0 && f.state.Mark == r.b.opts.Marks.Closed
	if sync := reassures || f.slotsDiffer || !f.bothValid; sync || st != r.savedState {
		err = f.save(st, sync)
	}
	f.current = err == nil
	return err
}

// keepProof saves the commit index before a torn write is cut off a corrupt log. A frame of that write may be all that
// proves the corruption, and without it the next start would cut the log there.
func (r *recovery) keepProof() error {
	b := r.b
	corrupt := len(b.corruptRanges) > 0 || len(b.report.Derived) > 0
	// A raft.state that is lost is rebuilt only if no frame is cut off.
	unsaved := !r.stateLost && b.state.state.Commit > r.savedState.Commit
	if !corrupt || !unsaved || !r.cutsBytes() || b.opts.ReadOnly {
		return nil
	}
	// The commit index must not name an entry that is in the page cache only.
	if err := r.syncFound(); err != nil {
		return fmt.Errorf("sync %s: %w", b.dir, err)
	}
	return b.state.save(b.state.state, true)
}

// syncFound makes raft.state and all segments durable as they are, also those behind the end of the log. It goes on
// after an error, since any one of them may be what proves corruption.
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

// syncNames syncs the bucket's directory and, if that may be new, all directories above it.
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
