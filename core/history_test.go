package core

import (
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
)

func TestRestored_KnowsItsDescent(t *testing.T) {
	r := actor.NewRand(1)
	original := Identity{Cluster: newCluster(r)}
	node := NewNode(r) // each restore draws the same history, unless it avoids that
	seen := []event.History{0}
	for id := original; len(seen) < 3; {
		id = id.Restored(node, 5, false)
		own, parent := histories(id.Cluster, id.RestoredAt())
		if parent != seen[len(seen)-1] || own == parent || own == 0 || own >= event.UnknownHistory {
			t.Fatalf("after %v, a store has the history %d and the parent %d", seen, own, parent)
		}
		if event.ClusterOf(id.Cluster) != event.ClusterOf(original.Cluster) || !IsProtected(id.Cluster) ||
			!id.SameRevision(original) {
			t.Fatalf("%v is restored as %v", original.Cluster, id.Cluster)
		}
		seen = append(seen, own)
	}

	undone := original.Restored(NewNode(r), 5, true)
	if undone.SameRevision(original) || undone.SameRevision(original.Restored(NewNode(r), 5, true)) ||
		undone.SameRevision(undone.Restored(NewNode(r), 6, true)) {
		t.Error("an undo has no revision of its own")
	}
	if !undone.SameRevision(undone.Restored(NewNode(r), 6, false)) {
		t.Error("a plain restore has changed the revision")
	}
}
