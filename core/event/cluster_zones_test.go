package event

import (
	"slices"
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

func TestCluster_ZonesWaitForFormat6(t *testing.T) {
	c := inZones("abca")
	if waiting := c.Outlook().Waiting; len(waiting) != 1 || !strings.Contains(waiting[0], "ECLUSTER UPGRADE") {
		t.Errorf("in format 5, this waits: %q", waiting)
	}
	c.Nodes[0].Buckets[0].Format6 = true
	if o := c.Outlook(); o.Settled || len(o.Waiting) > 0 {
		t.Errorf("in format 6, the map does not take the zones: %+v", o)
	}
	c.Nodes[2].Zone, c.Nodes[2].Speaks = "", knowsZones-1
	if waiting := c.Outlook().Waiting; len(waiting) != 1 || !strings.Contains(waiting[0], "node 2 runs an older") {
		t.Errorf("beside an older node, this waits: %q", waiting)
	}
	c.Map.Nodes[2].Zone = "last"
	if !slices.Equal(c.Zones(), []string{"a", "b", "last"}) {
		t.Errorf("the zones are %q", c.Zones())
	}
}
