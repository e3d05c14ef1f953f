package world

import (
	"slices"
	"strconv"

	"sierradb/core/actor"
	"sierradb/core/placement"
	"sierradb/sim/internal/model"
)

// The operator of some spread clusters demotes nodes. Some stay demoted until all nodes have restarted.

// demotionDue returns the next command about a demotion, nil if the map shows all that the operator wants.
func (o *operator) demotionDue() []string {
	for node, demotes := range o.Demotes {
		switch {
		case !o.w.Placed.State(node).Belongs() || o.w.Placed.Nodes[node].Demoted == demotes:
		case demotes:
			return []string{"DEMOTE", strconv.Itoa(node)}
		default:
			return []string{"UNDEMOTE", strconv.Itoa(node)}
		}
	}
	return nil
}

// spareOnlyVoters lets the operator give up each demotion that the cluster refuses.
func (o *operator) spareOnlyVoters() {
	if !o.w.Placed.Known() {
		return
	}
	for _, b := range o.w.Placed.Buckets {
		if voting := b.Voting(); len(voting) == 1 && !o.w.Placed.Nodes[voting[0]].Demoted {
			o.Demotes[voting[0]] = false
		}
	}
}

// undemotedVoters returns the nodes that should vote in a bucket and are not demoted, in the order of the map.
func undemotedVoters(m *placement.Map, bucket int) []int {
	isDemoted := func(node int) bool { return m.Nodes[node].Demoted }
	return slices.DeleteFunc(slices.Clone(m.Buckets[bucket].Voting()), isDemoted)
}

// rightfulLeader returns the node that leads a bucket if nothing is wrong.
func rightfulLeader(m *placement.Map, bucket int) int {
	return append(undemotedVoters(m, bucket), m.Buckets[bucket].Homes[0])[0]
}

// EndDemotions demands that the demoted nodes give up their leaderships, and then undemotes them. All nodes must have
// restarted, so that no replica declines to lead because of an earlier fault. It returns false when the run is over.
func (o *operator) EndDemotions() bool {
	w := o.w
	if !slices.Contains(o.Demotes, true) {
		return true
	}
	w.Pass(7 * actor.Second) // the preferred leaders take over
	w.RunUntil(o.Sched.Now()+MovesMax, func() bool { return w.Checkers.Balance.ledByDemoted() < 0 })
	o.Checked("S28 demoted")
	if b := w.Checkers.Balance.ledByDemoted(); b >= 0 {
		w.Violate(model.Violated("S28 demoted", "node %d is demoted, and leads bucket %d for %s without faults",
			w.LeaderOf(b).Index, b, model.Seconds(MovesMax)))
	}
	clear(o.Demotes)
	o.Unsettle()
	return !w.Over() && o.Settle()
}
