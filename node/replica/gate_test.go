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
	c.elect(0)
	r, progress := c.nodes[0].replica, groups.ProgressStream(&event.Group{Name: "g"})
	for _, tc := range []struct {
		stream string
		speaks uint8
		passes bool
	}{
		{progress, 1, true}, {progress, wire.Placing, false},
		{groups.CatalogStream, 1, false}, {groups.CatalogStream, wire.Forgetting, true},
	} {
		env := &actor.Env{Hooks: actor.NoHooks{}, Peers: actor.Versions{wire.Version, wire.Version, tc.speaks}}
		own := &event.Transaction{Partition: event.PartitionID(r.o.Partitions), Events: []event.NewEvent{{Stream: tc.stream}}}
		if err := r.gate(env, own); (err == nil) != tc.passes {
			t.Errorf("%s beside a node of version %d: %v", tc.stream, tc.speaks, err)
		}
	}
}
