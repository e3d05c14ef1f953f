package core

import (
	"encoding/binary"

	"sierradb/core/event"

	"github.com/google/uuid"
)

// A restored store keeps its descent in its cluster id, because all nodes and backups get that id, and older releases
// preserve it. Bytes 0 to 6 are those of the source: positions name the database by them ([event.ClusterOf]), and they
// have the mark of [IsProtected]. The others are new, so that a node of the lost cluster is a stranger:
//
//	 7  revision  3    random; with the bits revisedMark, drawn by the last restore that has rewritten frames
//	10  random    2
//	12  parent    u16  the history of the source
//	14  history   u16  random; less its multiples of event.UnknownHistory-1, and plus 1, the history of the store
const (
	revisionAt  = 7
	revisionEnd = 10
	parentAt    = 12
	historyAt   = 14

	revisedMark = 0xc0 // in byte 8, where no random UUID has both bits
)

// Restored returns the identity of a store that is restored from this one, on a new node with a random id. The store
// goes on without other nodes: see [Identity.Alone]. isRevised says that the restore has undone deletions.
func (id Identity) Restored(node uuid.UUID, restoredAt uint64, isRevised bool) Identity {
	parent, grandparent := histories(id.Cluster, id.RestoredAt())
	source := id.Cluster
	id.Node = node
	copy(id.Cluster[revisionAt:], node[revisionAt:])
	if isRevised {
		id.Cluster[8] |= revisedMark
	} else if revisionOf(source) != "" {
		copy(id.Cluster[revisionAt:], revisionOf(source))
	}
	binary.BigEndian.PutUint16(id.Cluster[parentAt:], uint16(parent))
	for drawnHistory(id.Cluster) == parent || drawnHistory(id.Cluster) == grandparent {
		id.Cluster[historyAt+1]++
	}
	return id.Alone(restoredAt)
}

// SameRevision reports whether the same deletions are undone in two directories of a store. If not, a frame may have
// the same checksum in both, and yet another meaning.
func (id Identity) SameRevision(other Identity) bool {
	return revisionOf(id.Cluster) == revisionOf(other.Cluster)
}

// Histories returns the history that the store's positions name, and that of the store from which it was restored.
// parent is [event.UnknownHistory] if there is no such store.
func (s *Store) Histories() (own, parent event.History) {
	return histories(s.Cluster(), s.RestoredAt())
}

func histories(cluster uuid.UUID, restoredAt uint64) (own, parent event.History) {
	if restoredAt == 0 {
		return 0, event.UnknownHistory
	}
	return drawnHistory(cluster), min(event.History(binary.BigEndian.Uint16(cluster[parentAt:])), event.UnknownHistory)
}

func drawnHistory(cluster uuid.UUID) event.History {
	return 1 + event.History(binary.BigEndian.Uint16(cluster[historyAt:]))%(event.UnknownHistory-1)
}

// revisionOf returns the bytes that the last restore with an undo has drawn, or "" if there was none.
func revisionOf(cluster uuid.UUID) string {
	if cluster[8]&revisedMark != revisedMark {
		return ""
	}
	return string(cluster[revisionAt:revisionEnd])
}
