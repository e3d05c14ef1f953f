package sim

import (
	"slices"
	"testing"

	"sierradb/core/actor"
	"sierradb/internal/heavy"
	"sierradb/sim/plan"
)

// rivalryPlan is a run of three nodes with nothing but one fault.
func rivalryPlan(seed uint64, f plan.Fault) *plan.Plan {
	p := NewClusterPlan(seed, 3)
	p.Mode, p.Faults = "swarm", []plan.Fault{f}
	p.Knobs.LinkDropOneIn, p.Knobs.NeverReads, p.Knobs.Clients = 0, false, 4
	return p
}

// TestRivalry: while it lasts, every second client uses only the node, and the others do without it.
func TestRivalry(t *testing.T) {
	heavy.Skip(t)
	f := plan.Fault{Kind: plan.Rivalry, Node: 1, At: 5 * actor.Second, For: actor.Second}
	inside, outside := 0, 0
	for seed := range uint64(4) {
		r := Run(rivalryPlan(seed, f), options(t))
		if r.Violation != nil {
			t.Fatalf("seed %d: %v", seed, r.Violation)
		}
		for _, req := range r.world.history {
			if req.CallAt <= f.At || req.CallAt >= f.At+f.For {
				continue
			}
			there := req.Conn.machine.index == f.Node
			if there != (req.Client%2 == 0) {
				t.Fatalf("seed %d: %s is made at node %d", seed, req, req.Conn.machine.index)
			}
			if there {
				inside++
			} else {
				outside++
			}
		}
	}
	if inside < 30 || outside < 30 {
		t.Errorf("%d requests were made at the node, %d elsewhere, expected 30 and more", inside, outside)
	}
}

// TestDepose: the others elect while the old leader believes that it leads. Now and then their first campaigns fail.
func TestDepose(t *testing.T) {
	heavy.Skip(t)
	const seeds = 8
	f := plan.Fault{Kind: plan.Depose, At: 5 * actor.Second, For: 900 * actor.Millisecond}
	inTime := 0
	for seed := range uint64(seeds) {
		r := Run(rivalryPlan(seed, f), options(t))
		if r.Violation != nil {
			t.Fatalf("seed %d: %v", seed, r.Violation)
		}
		if slices.ContainsFunc(r.world.model.buckets[0].leaders,
			func(l leader) bool { return f.At < l.since && l.since < f.At+f.For }) {
			inTime++
		}
	}
	if inTime < seeds/2 {
		t.Errorf("in %d of %d runs another leader was elected before the old one heard anything", inTime, seeds)
	}
}
