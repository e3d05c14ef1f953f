package core

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"sierradb/core/bucket"
	"sierradb/core/event"
	"sierradb/core/journal"
	"sierradb/core/segment"
	"sierradb/vfs"
)

// A store has a journal only while it is open, and after a crash. store.state names it for just that long, which makes
// it one of format 4.

// journalSeed ties a journal to its node, and to the life of that in which it was made.
func (id *identity) journalSeed() uint32 {
	return crc32.Update(segment.Seed(id.salt, 0, 0), castagnoli, binary.LittleEndian.AppendUint32(id.node[:], id.journal))
}

// openJournal deals with the journal of the last life, and begins that of this one.
func (s *Store) openJournal() (err error) {
	f := s.identityFile
	switch {
	case s.o.ReadOnly:
		s.fs, err = f.id.withJournal(s.fs)
		return err
	case f.id.journal != 0:
		err = f.redoJournal(false)
	default:
		err = f.dropJournal()
	}
	if err == nil && s.o.JournalSize > 0 {
		err = s.beginJournal()
	}
	s.identity = f.id
	return err
}

// Journal returns the journal that the buckets share, nil if there is none.
func (s *Store) Journal() *journal.Journal { return s.journal }

// beginJournal makes the journal, and lets the buckets write through it. The store can do without, unless store.state
// may name it.
func (s *Store) beginJournal() error {
	f := s.identityFile
	named := f.id
	named.journal = 1 + uint32(s.o.Rand.Uint64n(journalMax))
	j, err := journal.Create(s.fs, named.journalSeed(), s.o.JournalSize, s.o.Hooks)
	if err != nil {
		s.Warnings = append(s.Warnings, fmt.Sprintf("each bucket syncs for itself, since there is no journal: %v", err))
		_ = s.fs.Remove(journal.Name) // else the next start does
		return nil
	}
	s.journal, s.fs, f.id.journal = j, j, named.journal
	return f.save()
}

// endJournal leaves the store in the lowest format that its files need. After an error the next start does that.
func (s *Store) endJournal() error {
	j := s.journal
	if j == nil {
		return nil
	}
	s.journal, s.fs = nil, j.FS
	if err := j.Close(); err != nil {
		return err
	}
	return s.identityFile.dropJournal()
}

// dropJournal removes a journal whose content is in its places, or what a crash has left of one that was being made or
// removed.
func (f *identityFile) dropJournal() error {
	if f.id.journal != 0 {
		f.id.journal = 0
		if err := f.save(); err != nil {
			return err
		}
	}
	if err := f.fs.Remove(journal.Name); errors.Is(err, vfs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	return f.fs.SyncDir(".") // it may have events that are erased later
}

// ErrJournalDamaged says what to do about a journal that has lost a batch.
var ErrJournalDamaged = errors.New("acknowledged events of any bucket may be lost: replace this node if it is one of " +
	"several, or go on without them by sierradb repair --accept-loss --yes")

// redoJournal is step 0 of recovery: it puts what a crash has left in the journal into the segments. With acceptLoss it
// does so even if a batch is lost, unless other nodes may have that.
func (f *identityFile) redoJournal(acceptLoss bool) error {
	c, err := journal.Read(f.fs, f.id.journalSeed())
	if err != nil {
		return err
	}
	if c.Damage != nil && (!acceptLoss || f.id.public().HasPeers()) {
		return fmt.Errorf("%w; %w", c.Damage, ErrJournalDamaged)
	}
	if !c.Empty() {
		f.hooks.Sometimes("journal: redone")
	}
	if err := c.Redo(f.fs); err != nil {
		return err
	}
	for b := 0; (c.Torn || c.Damage != nil) && f.id.public().HasPeers() && b < f.id.buckets; b++ {
		f.hooks.Sometimes("journal: torn")
		id := event.BucketID(b)
		if err := bucket.NoteAmnesia(f.fs, bucketDir(id), segment.Seed(f.id.salt, id, 0)); err != nil {
			return err
		}
	}
	return f.dropJournal()
}

// RedoJournal does that for a tool that is going to change a store, and holds its [Lock].
func RedoJournal(fs vfs.FS, acceptLoss bool) error {
	f := newIdentityFile(fs, nil)
	err := f.load(Options{ReadOnly: true}, vfs.Write)
	switch {
	case errors.Is(err, vfs.ErrNotExist) || errors.Is(err, event.ErrDamaged):
		// The tool will find that itself, but not that a journal can't be read without it.
		if _, missing := vfs.ReadFile(fs, journal.Name, 0); missing != nil || acceptLoss {
			err = nil
		} else {
			err = fmt.Errorf("%w, so the %s can't be read; %w", err, journal.Name, ErrJournalDamaged)
		}
	case err == nil && f.id.journal != 0:
		if err = f.sync(); err == nil { // see load
			err = f.redoJournal(acceptLoss)
		}
	}
	return errors.Join(err, f.close())
}

// WithJournal returns the files of a store as its next start will find them, for a tool that only reads.
func WithJournal(fs vfs.FS) (files vfs.FS, err error) {
	for range 2 { // a server that stops just now removes its journal
		f := newIdentityFile(fs, nil)
		if err := errors.Join(f.load(Options{ReadOnly: true}, vfs.Read), f.close()); err != nil {
			return nil, err
		}
		if files, err = f.id.withJournal(fs); err == nil {
			break
		}
	}
	return files, err
}

func (id *identity) withJournal(fs vfs.FS) (vfs.FS, error) {
	if id.journal == 0 {
		return fs, nil
	}
	c, err := journal.Read(fs, id.journalSeed())
	if err != nil {
		return nil, err
	}
	if c.Damage != nil {
		return nil, fmt.Errorf("%w; %w", c.Damage, ErrJournalDamaged)
	}
	return c.Over(fs), nil
}

// ReadIdentityFile returns the bytes of store.state for another node, which may be too old for format 4. The journal
// is nothing to it: a running store has all of that in the pages of its segments.
func ReadIdentityFile(fs vfs.FS) ([]byte, error) {
	file, err := vfs.ReadFile(fs, stateName, IdentitySize)
	for at := 0; at+slotSize <= len(file); at += slotSize {
		if id, ok, _ := decodeIdentity(file[at:][:slotSize]); ok {
			id.journal = 0
			copy(file[at:], id.encode())
		}
	}
	return file, err
}
