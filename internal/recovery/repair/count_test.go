package repair_test

import (
	"errors"
	"testing"

	"sierradb/internal/recovery/inspect"
	"sierradb/internal/recovery/repair"
	"sierradb/internal/testkit/storetest"
)

// TestRepair_Counts: of a lost segment, the backup has only a part. The repair says how many entries that is, and names
// no segment that never existed.
func TestRepair_Counts(t *testing.T) {
	s, err := storetest.New(1, 1, 4)
	if err == nil {
		err = errors.Join(s.Append(3, 300), s.SaveCommits())
	}
	if err != nil {
		t.Fatal(err)
	}
	old := copyOf(t, s.FS)
	if err := errors.Join(s.Append(4, 300), s.SaveCommits(), s.Close(), s.FS.Remove(first)); err != nil {
		t.Fatal(err)
	}
	saved, err := storetest.Entries(old)
	if err != nil {
		t.Fatal(err)
	}
	p, err := repair.New(s.FS, repair.Options{From: old})
	if err != nil {
		t.Fatal(err)
	}
	have := uint64(len(saved[0]))
	if len(p.Actions) != 1 || p.Actions[0].Entries != have || len(p.Left) != 1 || p.Left[0].First != have+1 ||
		p.Left[0].File != inspect.SegmentPath(0, 1) {
		t.Errorf("the backup has %d entries: %+v, left %+v", have, p.Actions, p.Left)
	}
}
