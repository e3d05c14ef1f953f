package peer

import (
	"testing"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/journal"
	"sierradb/vfs"
)

// A node of an older version has to read store.state to repair its files, and refuses format 4.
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
	if err != nil || len(warnings) > 0 || id.Node != store.ID() || file[8] != 1 || file[4096+8] != 1 {
		t.Errorf("formats %d and %d, node %s, %q, %v", file[8], file[4096+8], id.Node, warnings, err)
	}
}
