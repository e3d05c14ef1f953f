package core

import (
	"testing"

	"sierradb/core/actor"
	"sierradb/core/bucket"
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
		if event.ClusterOf(id.Cluster) != event.ClusterOf(original.Cluster) || id.Cluster.Version() != clusterIDVersion ||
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

// A release before 0.5.0 has drawn the end of the cluster id at random, and has handed out the history 0.
func TestRestored_ByAnOlderRelease(t *testing.T) {
	const term = 3*bucket.CutTerms + 7
	r := actor.NewRand(1)
	id := Identity{Cluster: newCluster(r)}.Alone(term)
	if own, parent := histories(id.Cluster, term); own != 0 || parent != event.UnknownHistory {
		t.Errorf("the store has the history %d and the parent %d", own, parent)
	}
	id = id.Restored(NewNode(r), term+1, false)
	if own, parent := histories(id.Cluster, term+1); own == 0 || parent != 0 {
		t.Errorf("its restore has the history %d and the parent %d", own, parent)
	}
	if got := parentRestoredAt(id.Cluster, term+1); got != 3*bucket.CutTerms {
		t.Errorf("the parent is said to be restored at term %d", got)
	}
}
