package core

import (
	"errors"
	"fmt"
	"hash/crc32"

	"sierradb/core/actor"
	"sierradb/core/bucket"
	"sierradb/core/event"
	"sierradb/core/journal"
	"sierradb/core/segment"
	"sierradb/vfs"
)

// The journal is a redo log: it has synced writes that may not be durable in the segments yet (package core/journal).
// The journal's file exists only while the store is open, and after a crash. For just that time store.state names the
// journal.

// journalSeed returns the seed of the journal's checksums, which makes a journal from another node invalid.
func (id *identity) journalSeed() uint32 {
	return crc32.Update(segment.Seed(id.salt, 0, 0), castagnoli, id.node[:])
}

// openJournal is step 0 of recovery: it replays and removes the journal that the last run has left, and prepares the
// journal of this run.
func (s *Store) openJournal() error {
	f := s.identityFile
	left, err := readJournal(s.fs, f.id)
	switch {
	case err != nil:
		return err
	case left.Corruption != nil && (s.o.ReadOnly || !left.othersHaveAll()):
		return fmt.Errorf("%w; %w", left.Corruption, ErrJournalCorrupt)
	case s.o.ReadOnly:
		s.fs = left.Files
		return nil
	case left.Corruption != nil:
		s.o.Hooks.Sometimes("journal: corrupt in a cluster")
		s.Warnings = append(s.Warnings, fmt.Sprintf("%v; this node gets what it has lost from the other nodes",
			left.Corruption))
	case left.content != nil && left.content.Torn:
		s.Warnings = append(s.Warnings, "the journal's last write is incomplete, as after a power failure, and is skipped")
		fallthrough
	case left.content != nil:
		s.Warnings = append(s.Warnings, "the last run did not shut down gracefully: its journal is replayed")
	}
	if err = left.redo(s.o.Hooks, s.marks()); err == nil {
		err = f.dropJournal()
	}
	s.identity = f.id
	if err == nil && s.o.JournalSize > 0 {
		s.prepareJournal()
	}
	return err
}

// Journal returns the journal that the buckets share, or nil if there is none.
func (s *Store) Journal() *journal.Journal { return s.journal }

// prepareJournal makes the buckets write through a journal. The journal's file is created when they first need it.
func (s *Store) prepareJournal() {
	name := 1 + uint32(s.o.Rand.Uint64n(journalMax))
	s.journal = journal.New(s.fs, s.identity.journalSeed(), name, s.o.JournalSize, s.o.Hooks, func() error {
		return s.format.raise(func(id *identity) { id.journal = name })
	})
	s.fs = s.journal
}

// endJournal removes the journal. After an error, the next start does so.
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

// dropJournal removes a journal whose content is durable in the segments. It also removes what a crash has left of a
// journal that was being created or removed.
func (f *identityFile) dropJournal() error {
	if f.id.journal != 0 || f.slotHasJournal {
		f.id.journal = 0
		if err := f.save(); err != nil {
			return err
		}
		f.slotHasJournal = false
	}
	if err := f.fs.Remove(journal.Name); errors.Is(err, vfs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	return f.fs.SyncDir(".") // else a power cut could bring the journal back after a tool has changed the segments
}

// ErrJournalCorrupt says what to do about a journal that has lost a batch.
var ErrJournalCorrupt = errors.New("the latest events of any bucket may be lost; " +
	"sierradb repair --accept-loss --yes keeps what can still be read, and --from BACKUP adds what a backup has")

// A LeftJournal is the journal that a server has left in a store, with the writes that the segments may lack. It is
// empty if the store has no journal.
type LeftJournal struct {
	// Files is a read-only view of the store with the journal's writes applied, as the next start will find it.
	Files vfs.FS
	// Corruption says where the journal is corrupt; nil if it is intact.
	Corruption *event.CorruptionError

	fs      vfs.FS
	id      identity
	content *journal.Content // nil if there is no journal
}

func readJournal(fs vfs.FS, id identity) (*LeftJournal, error) {
	if id.journal == 0 {
		return readUnnamedJournal(fs, id)
	}
	return readJournalNamed(fs, id, id.journal)
}

// readUnnamedJournal reads a journal that store.state does not name. A crash leaves an unnamed journal only if the
// segments have all of its content. If they don't, somebody has put an older store.state in place, and some events may
// exist only in the journal.
func readUnnamedJournal(fs vfs.FS, id identity) (*LeftJournal, error) {
	left, err := readJournalNamed(fs, id, 0)
	if err != nil {
		return nil, err
	}
	c := left.content
	c.Corruption, c.Torn = nil, false
	if c.Empty() {
		return &LeftJournal{Files: fs, fs: fs}, nil
	}
	inPlace, err := c.IsInPlace(fs)
	if !inPlace {
		c.Corruption = &event.CorruptionError{File: journal.Name,
			Reason: "it has what the segments lack, but store.state, which may be an older copy, does not name it"}
	}
	left.Corruption = c.Corruption
	return left, err
}

func readJournalNamed(fs vfs.FS, id identity, name uint32) (*LeftJournal, error) {
	c, err := journal.Read(fs, id.journalSeed(), name)
	if err != nil {
		return nil, err
	}
	return &LeftJournal{Files: c.Over(fs), Corruption: c.Corruption, fs: fs, id: id, content: c}, nil
}

func loadIdentity(fs vfs.FS) (identity, error) {
	f := newIdentityFile(fs, nil)
	err := errors.Join(f.load(Options{ReadOnly: true}, vfs.Read), f.close())
	return f.id, err
}

func isLost(err error) bool {
	return errors.Is(err, vfs.ErrNotExist) || errors.Is(err, event.ErrCorrupt)
}

// ReadJournal reads the journal for a tool, even while a server runs. If store.state is lost, ReadJournal takes the
// identity from the backup. If backup is nil as well, it reports no journal, and leaves it to the tool to say what is
// wrong.
func ReadJournal(fs, backup vfs.FS) (left *LeftJournal, err error) {
	for range 2 { // a server that stops just now removes its journal
		var id identity
		if id, err = loadIdentity(fs); isLost(err) {
			return readOrphanedJournal(fs, backup)
		} else if err != nil {
			return nil, err
		}
		if left, err = readJournal(fs, id); err != nil || left.Corruption == nil {
			break
		}
	}
	return left, err
}

func readOrphanedJournal(fs, backup vfs.FS) (*LeftJournal, error) {
	if _, err := vfs.ReadFile(fs, journal.Name, 0); !errors.Is(err, vfs.ErrNotExist) && backup != nil {
		if id, err := loadIdentity(backup); err == nil {
			return readJournalNamed(fs, id, 0)
		}
	}
	return readJournal(fs, identity{})
}

// othersHaveAll reports whether each bucket of the store has voters on other nodes, which can supply what a corrupt
// journal has lost. They can't make up for a journal that store.state does not name, because its writes may be older
// than the segments.
func (j *LeftJournal) othersHaveAll() bool {
	id := j.id.public()
	for b := 0; id.Placed && b < id.Buckets; b++ {
		if c, err := ReadReplicaInfo(j.fs, id, event.BucketID(b)); !errors.Is(err, ErrNoReplica) && !c.Shared && !c.Filling {
			return false
		}
	}
	return j.id.journal != 0 && id.HasPeers()
}

// Advice tells the operator what to do about j.Corruption. The error wraps ErrJournalCorrupt.
func (j *LeftJournal) Advice() error {
	if j.othersHaveAll() {
		return fmt.Errorf("start the node, which gets what it has lost from the others; without them, %w", ErrJournalCorrupt)
	}
	return ErrJournalCorrupt
}

// redo writes the journal's content into the segments. If the journal is torn or corrupt, a node with peers records
// amnesia in each bucket: the replica may have lost entries that it has confirmed to a leader.
func (j *LeftJournal) redo(hooks actor.Hooks, marks bucket.Marks) error {
	c := j.content
	if c == nil {
		return nil
	}
	if !c.Empty() {
		hooks.Sometimes("journal: redone")
	}
	if err := c.Redo(j.fs); err != nil {
		return err
	}
	for b := 0; (c.Torn || c.Corruption != nil) && j.id.public().HasPeers() && b < j.id.buckets; b++ {
		hooks.Sometimes("journal: torn")
		id, evidence := event.BucketID(b), bucket.Torn
		if c.Corruption != nil {
			evidence = bucket.Lost
		}
		if err := bucket.NoteAmnesia(j.fs, bucketDir(id), segment.Seed(j.id.salt, id, 0), marks, evidence); err != nil {
			return err
		}
	}
	return nil
}

// Redo writes the journal's content into the segments and removes the journal. The calling tool must have held the
// store's [Lock] since before it read the journal. Redo refuses a corrupt journal unless acceptLoss is set.
func (j *LeftJournal) Redo(acceptLoss bool) error {
	switch {
	case j.content == nil:
		return j.fs.SyncDir(".") // a killed process may have removed a journal without a sync
	case j.Corruption != nil && !acceptLoss:
		return fmt.Errorf("%w; %w", j.Corruption, j.Advice())
	}
	if err := j.redo(actor.NoHooks{}, bucket.Marks{}); err != nil {
		return err
	}
	f := newIdentityFile(j.fs, nil)
	err := f.load(Options{ReadOnly: true}, vfs.Write)
	if isLost(err) { // the tool restores a store.state that names no journal
		return errors.Join(f.close(), j.fs.Remove(journal.Name), j.fs.SyncDir("."))
	}
	if err == nil {
		err = f.sync() // see load
	}
	if err == nil {
		err = f.dropJournal()
	}
	return errors.Join(err, f.close())
}

// RedoJournal is [ReadJournal] followed by [LeftJournal.Redo].
func RedoJournal(fs vfs.FS, acceptLoss bool) error {
	left, err := ReadJournal(fs, nil)
	if err != nil {
		return err
	}
	return left.Redo(acceptLoss)
}

// ReadIdentityFile returns the bytes of store.state for another node, without the id of the journal. That node does
// not need the journal: while a store runs, reads of its segments return all that the
// journal has.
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
