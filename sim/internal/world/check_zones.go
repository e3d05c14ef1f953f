package world

import (
	"slices"

	"sierradb/core/event"
	"sierradb/core/fact"
	"sierradb/core/placement"
	"sierradb/sim/internal/model"
)

// checkZonesOfMap checks a new map: it has the zones of all nodes or of none, and gives up no safety that it can keep.
func (ck *PlacementChecker) checkZonesOfMap(m *placement.Map) *model.Violation {
	if ck.Knobs.Zones == "" {
		return nil
	}
	ck.Checked("S28 zones")
	for node, n := range m.Nodes {
		takesPart := n.State == placement.Active || n.State == placement.Draining
		if m.Zoned() && takesPart && n.Zone != ck.Knobs.Zone(node) {
			return model.Violated("S28 zones", "map %d has zones, and node %d in %q instead of %q",
				m.Number, node, n.Zone, ck.Knobs.Zone(node))
		}
	}
	i := slices.IndexFunc(ck.Maps, func(known *placement.Map) bool { return known.Number+1 == m.Number })
	if i < 0 || !hasSafePlacement(m, activeNodes(m), m.Factor) {
		return nil
	}
	for b, k := range m.Buckets {
		before := &ck.Maps[i].Buckets[b]
		isTakenBack := before.Move.Why != placement.NoMove && !m.IsHome(b, before.Move.To)
		if survivesZone(m, before.Voting()) && !survivesZone(m, k.Voting()) && !isTakenBack {
			return model.Violated("S28 zones", "map %d moves bucket %d from the nodes %v to %v, in the zones %s",
				m.Number, b, before.Homes, k.Homes, ck.Knobs.Zones)
		}
	}
	return nil
}

// checkZonesOfVotes checks that a joint change does not lead from safe voters to unsafe ones on the way to safe ones.
// Its leader may have gone by any map that asks for the change, so one such map that allows it is enough.
func (ck *PlacementChecker) checkZonesOfVotes(f *fact.Regrouped) *model.Violation {
	if ck.Knobs.Zones == "" || len(f.Leaving) == 0 {
		return nil
	}
	ck.Checked("S28 zones")
	before, after := nodesOfMembers(f.Leaving), nodesOfMembers(f.Voters)
	isForbidden := false
	for _, m := range ck.Maps {
		wanted := m.Buckets[f.Bucket].Voting()
		strays := func(node int) bool {
			votes := slices.Contains(after, node)
			return votes != slices.Contains(before, node) && votes != slices.Contains(wanted, node)
		}
		if slices.ContainsFunc(slices.Concat(before, after), strays) {
			continue
		}
		if !survivesZone(m, before) || survivesZone(m, after) || !survivesZone(m, wanted) {
			return nil
		}
		isForbidden = true
	}
	if isForbidden {
		return model.Violated("S28 zones", "the votes of bucket %d go from the nodes %v to %v, in the zones %s",
			f.Bucket, before, after, ck.Knobs.Zones)
	}
	return nil
}

func nodesOfMembers(members []event.Member) (nodes []int) {
	for _, m := range members {
		nodes = append(nodes, int(m.Node))
	}
	return nodes
}
