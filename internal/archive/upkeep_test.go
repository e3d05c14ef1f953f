package archive_test

import (
	"slices"
	"testing"

	"sierradb/internal/archive"
)

func (r *rig) pieces() []archive.Piece {
	listed, _, err := archive.ListPieces(&r.store, archive.LogDirectory(archive.Directory(r.o.Cluster, 0), 0))
	must(r.T, err)
	return listed
}

// Under a lock the same pieces are made as without one. Afterwards all others go, also those beyond the limit.
func TestUpkeep_JoinsUnderALock(t *testing.T) {
	free, locked := newRig(t, 10), newRig(t, 10)
	locked.o.Limits.Obsolete = 2
	locked.store.refused = []string{"delete log"}
	free.grow()
	locked.grow()
	for _, want := range free.pieces() {
		isSame := func(p archive.Piece) bool { return p.First == want.First && p.Last == want.Last }
		if !slices.ContainsFunc(locked.pieces(), isSame) {
			t.Errorf("the piece %s is not made", want.Name())
		}
	}
	locked.store.refused = nil
	locked.grow()
	if got, want := locked.pieces(), free.pieces(); len(got) != len(want) {
		t.Errorf("after the lock, the pieces are %v, expected %v", got, want)
	}
}
