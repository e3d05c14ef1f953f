package core

import (
	"encoding/binary"
	"math"

	"sierradb/core/bucket"
	"sierradb/core/event"

	"github.com/google/uuid"
)

// A restored store keeps its descent in its cluster id, because all nodes and backups get that id, and older releases
// preserve it. Bytes 0 to 6 are those of the source: positions name the database by them ([event.ClusterOf]), and they
// have the [clusterIDVersion]. The others are new, so that a node of the lost cluster is a stranger:
//
//	 7  revision  3    random, but for the marks; with revisedMark, drawn by the last restore that has rewritten frames
//	10  term      u16  the RestoredAt of the source, divided by bucket.CutTerms
//	12  parent    u16  the history of the source
//	14  history   u16  random; less its multiples of event.UnknownHistory-1, and plus 1, the history of the store
const (
	revisionAt  = 7
	revisionEnd = 10
	termAt      = 10
	parentAt    = 12
	historyAt   = 14

	// The marks are the top two bits of byte 8. A random UUID has 10 there, and so has the id of a store that a release
	// before 0.5.0 has restored.
	markAt       = 8
	restoredMark = 0x40
	revisedMark  = 0xc0 // includes restoredMark
)

// Restored returns the identity of a store that is restored from this one, on a new node with a random id. The store
// goes on without other nodes: see [Identity.Alone]. isRevised says that the restore has undone deletions.
func (id Identity) Restored(node uuid.UUID, restoredAt uint64, isRevised bool) Identity {
	parent, grandparent := histories(id.Cluster, id.RestoredAt())
	source := id.Cluster
	id.Node = node
	copy(id.Cluster[revisionAt:], node[revisionAt:])
	if isRevised {
		id.Cluster[markAt] |= revisedMark
	} else {
		id.Cluster = InheritRevision(id.Cluster, source)
	}
	binary.BigEndian.PutUint16(id.Cluster[termAt:], uint16(min(id.RestoredAt()/bucket.CutTerms, math.MaxUint16)))
	binary.BigEndian.PutUint16(id.Cluster[parentAt:], uint16(parent))
	for drawnHistory(id.Cluster) == parent || drawnHistory(id.Cluster) == grandparent {
		id.Cluster[historyAt+1]++
	}
	return id.Alone(restoredAt)
}

// InheritRevision returns a random cluster id with the revision of its source, or with the mark that it has none.
func InheritRevision(random, source uuid.UUID) uuid.UUID {
	random[markAt] = random[markAt]&^revisedMark | restoredMark
	copy(random[revisionAt:], RevisionOf(source))
	return random
}

// HasRevisionMark reports whether a restore or a split has noted a revision, or the lack of one, in a cluster id. The
// splits of releases before 0.10.0 have not.
func HasRevisionMark(cluster uuid.UUID) bool { return cluster[markAt]&restoredMark != 0 }

// SameRevision reports whether the same deletions are undone in two directories of a store. If not, a frame may have
// the same checksum in both, and yet another meaning.
func (id Identity) SameRevision(other Identity) bool {
	return RevisionOf(id.Cluster) == RevisionOf(other.Cluster)
}

// Histories returns the history that the store's positions name, and that of the store from which it was restored.
// parent is [event.UnknownHistory] if there is no such store.
func (s *Store) Histories() (own, parent event.History) {
	return histories(s.Cluster(), s.RestoredAt())
}

// IsRestoredFrom reports whether the last restore of a store had a directory of the other one as its source.
func IsRestoredFrom(store, source Identity) bool {
	_, parent := histories(store.Cluster, store.RestoredAt())
	own, _ := histories(source.Cluster, source.RestoredAt())
	return parent == own
}

// hasDescent reports whether [Identity.Restored] has made a cluster id.
func hasDescent(cluster uuid.UUID, restoredAt uint64) bool {
	return restoredAt > 0 && HasRevisionMark(cluster)
}

// parentRestoredAt returns [bucket.Options.ParentRestoredAt].
func parentRestoredAt(cluster uuid.UUID, restoredAt uint64) uint64 {
	if !hasDescent(cluster, restoredAt) {
		return 0
	}
	return uint64(binary.BigEndian.Uint16(cluster[termAt:])) * bucket.CutTerms
}

func histories(cluster uuid.UUID, restoredAt uint64) (own, parent event.History) {
	if !hasDescent(cluster, restoredAt) {
		return 0, event.UnknownHistory
	}
	return drawnHistory(cluster), min(event.History(binary.BigEndian.Uint16(cluster[parentAt:])), event.UnknownHistory)
}

func drawnHistory(cluster uuid.UUID) event.History {
	return 1 + event.History(binary.BigEndian.Uint16(cluster[historyAt:]))%(event.UnknownHistory-1)
}

// RevisionOf returns the bytes that the last restore with an undo has drawn, or "" if there was none.
func RevisionOf(cluster uuid.UUID) string {
	if cluster[markAt]&revisedMark != revisedMark {
		return ""
	}
	return string(cluster[revisionAt:revisionEnd])
}
