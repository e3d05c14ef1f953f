package status

import (
	"strings"
	"testing"
)

// inZones returns fourNodes, whose nodes say the zones of these letters. The map has none.
func inZones(zones string) *Cluster {
	c := fourNodes()
	for node, zone := range zones {
		c.Nodes[node].Zone = string(zone)
	}
	return c
}

func TestCluster_ZonesAtRisk(t *testing.T) {
	f := func(zones, want string, buckets int, down ...int) {
		t.Helper()
		c := inZones(zones)
		for _, node := range down {
			c.Nodes[node].Condition = Lost
		}
		if got := strings.Join(c.ZonesAtRisk(0), ""); got != want || len(c.BucketsAtZoneRisk()) != buckets {
			t.Errorf("%q without %v: the zones %q and the buckets %v are at risk", zones, down, got, c.BucketsAtZoneRisk())
		}
	}
	f("", "", 0)
	f("abca", "", 0)
	f("abca", "", 0, 3)
	f("abca", "ac", 1, 1)
	f("abca", "", 0, 1, 2)
	f("abbc", "b", 1)
	f("aaaa", "a", 0)
}
