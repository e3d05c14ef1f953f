package peer

import (
	"encoding/binary"
	"testing"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/journal"
	"sierradb/vfs"
)

// Another node reads store.state to repair its files. It gets no journal, so the file must not name one.
func TestShelf_HidesTheJournal(t *testing.T) {
	fs := vfs.NewMem(vfs.MemOptions{})
	store, err := core.Open(fs, core.Options{
		Buckets: 2, Partitions: 2, JournalSize: journal.SizeMin, Rand: actor.NewRand(1),
	})
	if err == nil {
		err = store.Journal().Begin()
	}
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	s, copied := shelf{fs: fs}, vfs.NewMem(vfs.MemOptions{})
	file, err := s.answer(nil, askPart, "store.state", partMax, 0)
	if err == nil {
		err = vfs.WriteFile(copied, "store.state", file)
	}
	if err != nil {
		t.Fatal(err)
	}
	id, warnings, err := core.ReadIdentity(copied)
	if err != nil || len(warnings) > 0 || id.Node != store.ID() {
		t.Errorf("node %s, %q, %v", id.Node, warnings, err)
	}
	stored, _ := fs.ReadFile("store.state")
	journalsOf := func(state []byte) (ids [2]uint32) {
		for slot := range ids {
			ids[slot] = binary.LittleEndian.Uint32(state[slot*core.IdentitySize/2+88:]) >> 2
		}
		return ids
	}
	if journalsOf(stored) == [2]uint32{} || journalsOf(file) != [2]uint32{} {
		t.Errorf("the slots name the journals %v on disk, and %v for others", journalsOf(stored), journalsOf(file))
	}
}
