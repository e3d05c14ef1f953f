package sim

import (
	"testing"

	"sierradb/core/actor"
	"sierradb/internal/heavy"
	"sierradb/sim/plan"
)

// TestCluster_MinorityGone: a cluster answers while one of three nodes, or two of five, are down.
func TestCluster_MinorityGone(t *testing.T) {
	heavy.Skip(t)
	answers := uint64(0)
	for seed := range uint64(6) {
		nodes := 3 + int(seed%2)*2
		p := NewClusterPlan(seed, nodes)
		p.Mode, p.Faults = "swarm", nil
		p.Knobs.LinkDropOneIn, p.Knobs.NeverReads, p.Knobs.IdleMax, p.Knobs.Requests = 0, false, 2*actor.Second, 300
		for n := range nodes / 2 {
			p.Faults = append(p.Faults, plan.Fault{
				Kind: plan.Down, Node: (int(seed) + n) % nodes, At: actor.Second, For: plan.WorkPhase,
			})
		}
		r := Run(p, options(t))
		if r.Violation != nil {
			t.Errorf("seed %d: %v", seed, r.Violation)
		}
		answers += r.Counters["checked D8 majority"]
	}
	if answers < 500 {
		t.Errorf("only %d requests were answered without the lost nodes", answers)
	}
}
