package node

import (
	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/placement"
	"sierradb/core/segment"
	"sierradb/internal/base/shares"
	"sierradb/internal/recovery/archive"
	"sierradb/node/internal/archiver"
)

// ArchiveStore is an object store that holds an archive. If it is an [io.Closer], a [DB] closes it when it stops, which
// must end the requests that are under way.
type ArchiveStore = archive.Store

func (n *Node) newArchiver(tune func(*archive.Options)) *archiver.Archiver {
	o, store := &n.o, n.store
	memory := shares.ArchiveBytes(o.Memory)
	options := archiver.Options{
		Options: archive.Options{
			Node:    uint32(store.Node()),
			Cluster: store.Cluster(), Salt: store.Salt(), Buckets: o.Buckets, Partitions: o.Partitions,
			Identity: archivedIdentity(store), Interval: actor.Instant(o.ArchiveInterval), Undo: actor.Instant(o.ArchiveUndo),
			// A piece is in memory up to three times, and a quarter of the memory is for the records of a purge.
			PieceBytes: min(archive.PieceBytes, memory/4), Memory: memory,
		},
		Store: o.Archive, Peers: n.otherNodes, Format: store.Format, Table: n.table,
	}
	if tune != nil {
		tune(&options.Options)
	}
	return archiver.New(options)
}

// archivedIdentity returns what makes the store.state under which the archive appears in a format. It is that of a node
// with all buckets, which no real node has been.
func archivedIdentity(store *core.Store) func(segment.StoreFormat) []byte {
	own := store.Identity()
	return func(format segment.StoreFormat) []byte {
		id := own.Alone(own.RestoredAt())
		id.Node = id.Cluster
		id.Format = format
		return core.EncodeIdentity(id)
	}
}

// otherNodes returns the indexes of the other nodes of the cluster. It may be called from any goroutine.
func (n *Node) otherNodes() (nodes []uint32) {
	m := n.maps.Get()
	count := n.nodes()
	if m.Known() {
		count = len(m.Nodes)
	}
	for node := range count {
		isGone := m.Known() && (m.State(node) == placement.Unused || m.State(node) == placement.Removed)
		if node != n.store.Node() && !isGone {
			nodes = append(nodes, uint32(node))
		}
	}
	return nodes
}

// FinishArchive has the archive take all that was acknowledged so far, before the node stops. An actor calls done when
// that has happened, or after three seconds, and later if a single server has just started after a crash. done is
// called at once without an archive, and on a removed node, whose buckets the other nodes ship.
func (n *Node) FinishArchive(done func()) {
	m := n.maps.Get()
	if n.o.Archive == nil || m.Known() && m.State(n.store.Node()) == placement.Removed {
		done()
		return
	}
	n.host.Post(archiver.ID, actor.Event{Kind: archiver.FinishRequest, Body: done})
}
