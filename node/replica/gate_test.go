package replica

import (
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	groups "sierradb/node/group"
	"sierradb/node/wire"
)

// TestGate_ProgressOfAGroup: a group that was created while all nodes were up goes on while one of them is away.
func TestGate_ProgressOfAGroup(t *testing.T) {
	c := newTestCluster(t)
	c.cut[0][2], c.cut[2][0] = true, true
	c.elect(0)
	r, progress := c.nodes[0].replica, groups.ProgressStream(&event.Group{Name: "g"})
	for _, tc := range []struct {
		stream          string
		connected, away uint8 // versions of two nodes
		passes          bool
	}{
		{progress, wire.Version, 1, true}, {progress, wire.Version, wire.Placing, false},
		{progress, 1, wire.Version, false},
		{groups.CatalogStream, wire.Version, 1, false}, {groups.CatalogStream, wire.Version, wire.Deleting, true},
	} {
		env := &actor.Env{Hooks: actor.NoHooks{}, Peers: actor.Versions{wire.Version, tc.connected, tc.away}}
		own := &event.Transaction{Partition: event.PartitionID(r.o.Partitions), Events: []event.NewEvent{{Stream: tc.stream}}}
		if err := r.format3Gate(env, own); (err == nil) != tc.passes {
			t.Errorf("%+v: %v", tc, err)
		}
	}
}
