package placement

import (
	"fmt"
	"slices"
)

// What the zones have against a drain. The receiver is the map in which the nodes have begun to drain.

// checkZoneSafety refuses to give up a safe placement for nodes that run. A zone that is lost can be given up.
func (m *Map) checkZoneSafety(before *Map, nodes []int, v *View) error {
	running := slices.DeleteFunc(slices.Clone(nodes), func(node int) bool { return !v.Nodes[node].Up })
	// A lost node whose replicas are rebuilt is about to be removed, so its zone makes nothing safe.
	isGone := func(node int) bool { return v.Nodes[node].Lost && len(v.Holds(before, node)) == 0 }
	if len(running) == 0 || !before.without(isGone).CanSurvive(m.Factor) || m.without(isGone).CanSurvive(m.Factor) {
		return nil
	}
	var zones []string
	for _, node := range nodes {
		zones = append(zones, m.Zone(node))
	}
	otherwise := ""
	if v.keepsQuorums(running) {
		otherwise = fmt.Sprintf(". To do without that safety, stop node %s, and repeat this command", List(running))
	}
	return fmt.Errorf("without node %s, the loss of one zone would stop buckets: let another node join in zone %s first%s",
		List(nodes), listZones(zones, " and "), otherwise)
}

// keepsQuorums reports whether each bucket is known to keep its quorum if some nodes stop.
func (v *View) keepsQuorums(stopping []int) bool {
	return !slices.ContainsFunc(v.Buckets, func(b BucketView) bool {
		voters, left := 0, 0
		for _, member := range b.Members {
			if member.Role != Voter {
				continue
			}
			voters++
			if member.Node < len(v.Nodes) && v.Nodes[member.Node].Up && !slices.Contains(stopping, member.Node) {
				left++
			}
		}
		return b.Weak || b.Full || 2*left <= voters
	})
}

// checkZoneRoom refuses a drain whose replicas may go to one zone only, and don't fit on the disks there. The replicas
// for a zone without a running node wait instead, so that the nodes of a lost zone can be drained one by one.
func (m *Map) checkZoneRoom(nodes []int, v *View) error {
	if !m.Zoned() {
		return nil
	}
	limits := m.zoneLimits()
	bytes := make(map[string]int64)
	for b := range m.Buckets {
		staying := slices.DeleteFunc(slices.Clone(m.Buckets[b].Homes), func(node int) bool { return m.State(node) != Active })
		replicas := m.Copies(b)
		var zones []string
		for node, n := range m.Nodes {
			if n.State == Active && !m.IsHome(b, node) && m.inZoneOf(node, staying) < limits[replicas] {
				zones = append(zones, n.Zone)
			}
		}
		if len(slices.Compact(zones)) == 1 {
			bytes[zones[0]] += int64(max(0, replicas-len(staying))) * v.Buckets[b].Bytes
		}
	}
	for _, n := range m.Nodes {
		room := m.roomOf(v, func(node int) bool { return m.Zone(node) == n.Zone })
		if bytes[n.Zone] > 0 && room.Up && !room.hasRoom(bytes[n.Zone]) {
			return fmt.Errorf("%d MiB of the replicas of node %s have to go to zone %s, and would fill the disks there to "+
				"more than %d%%: make room, or let another node join in that zone first",
				bytes[n.Zone]>>20, List(nodes), n.Zone, FullPercent)
		}
	}
	return nil
}
