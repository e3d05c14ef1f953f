package node

import (
	"sierradb/core/actor"
	"sierradb/core/status"
	"sierradb/node/gateway"
	"sierradb/node/internal/reporter"
	"sierradb/node/wire"
)

func newReporter(n *Node, gateways []*gateway.Gateway) *reporter.Reporter {
	o := &n.o
	var locate func(dir string) string
	if store, ok := o.Archive.(interface{ Locate(dir string) string }); ok {
		locate = store.Locate
	}
	return reporter.New(reporter.Options{
		Node: o.Node, Nodes: n.nodes(), Promised: max(o.Nodes, len(n.store.Members())), Buckets: o.Buckets,
		Self: wire.Report{
			Life: n.store.Life(), ID: n.store.ID(), Version: n.routing.Info.Version, Address: o.ClientAddress, Zone: o.Zone,
		},
		RepairAfter: actor.Instant(o.RepairAfter), HasArchive: o.Archive != nil,
		ArchiveInterval: actor.Instant(o.ArchiveInterval), ArchiveUndo: actor.Instant(o.ArchiveUndo),
		LocateArchive: locate, Router: n.router(), Maps: n.maps, Policy: &n.policy, Clocks: &n.clocks, Ledger: n.ledger,
		LastTurn:  func(bucket int) actor.Instant { return gateways[bucket].LastTurn() },
		HasOthers: n.hasOthers, CorruptPlaces: n.corruptPlaces, SyncTimes: n.syncs.times,
	})
}

// reportSession tells the reporter that a session has begun.
func (n *Node) reportSession(id actor.ID, address string) {
	client := &status.Client{ID: id.N, Address: address}
	n.host.Post(status.Reporter, actor.Event{From: id, Kind: reporter.SessionBegan, Body: client})
}
