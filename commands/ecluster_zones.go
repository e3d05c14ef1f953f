package commands

import (
	"fmt"
	"slices"
	"strings"

	"sierradb/core/placement"
	"sierradb/core/status"
)

// What ECLUSTER says about zones.

// zoneAtRisk returns a zone whose loss would stop a bucket, "" if there is none.
func zoneAtRisk(c *status.Cluster, bucket int) string {
	if zones := c.ZonesAtRisk(bucket); len(zones) > 0 {
		return zones[0]
	}
	return ""
}

// zoneText is the part of a node's line that names its zone.
func zoneText(c *status.Cluster, node int) string {
	if zone := c.Zone(node); zone != "" {
		return ", in zone " + zone
	}
	return ""
}

// isZoneDown reports whether the map has a node in a zone in which no node is up.
func isZoneDown(c *status.Cluster, node int) bool {
	for other := range c.Nodes {
		if c.Nodes[other].Condition == status.Up && c.Map.Zone(other) == c.Map.Zone(node) {
			return false
		}
	}
	return c.Map.Zone(node) != ""
}

// zoneAdvice says which zones the cluster can't lose, and which settings are probably mistakes.
func zoneAdvice(c *status.Cluster) (lines []string) {
	say := func(format string, args ...any) { lines = append(lines, "advice: "+fmt.Sprintf(format, args...)) }
	zones := c.Zones()
	if len(zones) == 0 {
		return nil
	}
	stopped := make(map[string][]int)
	for _, b := range c.BucketsAtZoneRisk() {
		for _, zone := range c.ZonesAtRisk(b) {
			stopped[zone] = append(stopped[zone], b)
		}
	}
	for i, zone := range zones {
		if buckets := stopped[zone]; len(buckets) > 0 {
			say("the loss of zone %s would stop %s: %s", zone, numbered("bucket", buckets), zoneRemedy(c, buckets))
		}
		if j := slices.IndexFunc(zones, func(other string) bool { return strings.EqualFold(other, zone) }); j < i {
			say("%s and %s count as two zones: if they are one, give all of its nodes the same --zone", zones[j], zone)
		}
	}
	if nodes := nodesWithoutZone(c); len(nodes) > 0 && c.Map == nil { // with a map, a waiting line names them
		say("some nodes have a zone: start %s with --zone too", numbered("node", nodes))
	}
	return lines
}

// nodesWithoutZone returns the nodes that are up and have no zone.
func nodesWithoutZone(c *status.Cluster) (nodes []int) {
	for node := range c.Nodes {
		if c.Nodes[node].Condition == status.Up && c.Zone(node) == "" {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// zoneRemedy says what lets some buckets survive the loss of any zone.
func zoneRemedy(c *status.Cluster, buckets []int) string {
	var down []int
	active := new(placement.Map) // the nodes that take replicas, in the zones that they have now
	zones := make(map[string]bool)
	for node := range c.Nodes {
		n := &c.Nodes[node]
		if n.Gone {
			continue
		}
		isNeeded := slices.ContainsFunc(buckets, func(b int) bool { return c.CountsOn(b, node) })
		if n.Condition != status.Up && isNeeded && c.Map.State(node) != placement.Draining {
			down = append(down, node)
		}
		if c.Map.State(node) != placement.Draining && c.Zone(node) != "" {
			active.Nodes = append(active.Nodes, placement.Node{State: placement.Active, Zone: c.Zone(node)})
			zones[c.Zone(node)] = true
		}
	}
	switch unnamed := nodesWithoutZone(c); {
	case slices.ContainsFunc(down, func(node int) bool { return c.Nodes[node].Refused }):
		return fmt.Sprintf("bring %s back into the cluster", numbered("node", down))
	case len(down) > 0:
		return fmt.Sprintf("start %s again", numbered("node", down))
	case len(unnamed) > 0:
		return fmt.Sprintf("start %s with --zone", numbered("node", unnamed))
	case len(zones) < 3:
		return "add a node in a third zone"
	case factorOf(c) == 1:
		return "send ECLUSTER FACTOR 3"
	case !active.CanSurvive(factorOf(c)):
		return "add nodes to the smaller zones, or send ECLUSTER FACTOR 3"
	}
	return "wait until the replicas have moved, and see to any waiting line above"
}
