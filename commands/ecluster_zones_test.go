package commands_test

import (
	"slices"
	"strings"
	"testing"

	. "sierradb/commands"
	"sierradb/core/actor"
	"sierradb/core/placement"
	"sierradb/core/status"
)

// clusterInZones has a node for each letter, in that zone, and one bucket. With assigned nodes it has a map.
func clusterInZones(zones string, assigned ...int) *status.Cluster {
	c := &status.Cluster{Leaders: make([]status.Leadership, 1), RepairAfter: 600 * actor.Second}
	state := status.BucketState{Served: true, Format: 8, Placed: 1}
	if len(assigned) > 0 {
		c.Map = &placement.Map{Number: 1, Factor: len(assigned), Buckets: []placement.Bucket{{Homes: assigned}}}
	}
	for _, node := range assigned {
		state.Members = append(state.Members, placement.Member{Node: node, Role: placement.Voter})
	}
	for _, letter := range zones {
		zone := strings.TrimSpace(string(letter))
		c.Nodes = append(c.Nodes, status.NodeState{
			Condition: status.Up, Speaks: 7, Free: 1 << 30, Zone: zone, Buckets: []status.BucketState{state},
		})
		if c.Map != nil {
			c.Map.Nodes = append(c.Map.Nodes, placement.Node{State: placement.Active, Zone: zone})
		}
	}
	return c
}

func TestECluster_ZoneAdvice(t *testing.T) {
	f := func(c *status.Cluster, want ...string) {
		t.Helper()
		lines := slices.DeleteFunc(ClusterLines(c), func(line string) bool { return !strings.HasPrefix(line, "advice: ") })
		if got := strings.ReplaceAll(strings.Join(lines, "\n"), "advice: ", ""); got != strings.Join(want, "\n") {
			t.Errorf("got\n%s\nwant %q", got, want)
		}
	}
	const stops = "the loss of zone a would stop bucket 0: "
	f(clusterInZones("abc"))
	f(clusterInZones("aaa"))
	f(clusterInZones("aab"), stops+"add a node in a third zone")
	f(clusterInZones("aaabc"), stops+"add nodes to the smaller zones, or send ECLUSTER FACTOR 3")
	f(clusterInZones("abc", 0), stops+"send ECLUSTER FACTOR 3")
	f(clusterInZones("aabc", 0, 1, 2), stops+"wait until the replicas have moved, and see to any waiting line above")
	f(clusterInZones("ab "), "some nodes have a zone: start node 2 with --zone too")
	f(clusterInZones("aAb"), "A and a count as two zones: if they are one, give all of its nodes the same --zone")

	c := clusterInZones("abca", 0, 1, 2)
	c.Nodes[2].Condition, c.Nodes[2].Silent = status.Lost, 20*actor.Second
	f(c, "no node of zone c is up: start node 2 again; if its disk is lost, add a new node in that zone, and then send "+
		"ECLUSTER DRAIN 2", stops+"start node 2 again", "the loss of zone b would stop bucket 0: start node 2 again")
	if text := strings.Join(ClusterLines(c), "\n"); strings.Count(text, ", in zone ") != 4 || ZoneAtRisk(c, 0) != "a" {
		t.Errorf("zone %q is at risk in\n%s", ZoneAtRisk(c, 0), text)
	}
	c.Map.Nodes[2].State = placement.Draining
	if got := ZoneRemedy(c, []int{0}); got != "add a node in a third zone" {
		t.Errorf("while the only node of zone c is drained: %s", got)
	}
}

// TestECluster_JoinsWithoutZone: only a restart helps, so status --wait has nothing to wait for.
func TestECluster_JoinsWithoutZone(t *testing.T) {
	c := clusterInZones("abc ", 0, 1, 2)
	c.Map.Nodes[3].State = placement.Joining
	text := strings.Join(ClusterLines(c), "\n")
	if !c.Outlook().Settled || !strings.Contains(text, "waiting: node 3 has no zone, and gets no replicas") {
		t.Errorf("settled: %t, in\n%s", c.Outlook().Settled, text)
	}
}
