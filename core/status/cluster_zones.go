package status

import "slices"

// Zone returns the zone of a node, "" if it has none or that is not known. Once the map has zones, the map decides.
func (c *Cluster) Zone(node int) string {
	if zone := c.Map.Zone(node); zone != "" {
		return zone
	}
	return c.Nodes[node].Zone
}

// Zones returns the zones of all nodes, sorted and each once.
func (c *Cluster) Zones() (zones []string) {
	for node := range c.Nodes {
		if zone := c.Zone(node); zone != "" && !c.Nodes[node].Gone {
			zones = append(zones, zone)
		}
	}
	slices.Sort(zones)
	return slices.Compact(zones)
}

// ZonesAtRisk returns, sorted, each zone whose loss would leave a bucket without a quorum of voters that are up. For a
// bucket that has lost its quorum already, the result is empty.
func (c *Cluster) ZonesAtRisk(bucket int) (zones []string) {
	voters := 0
	var up []string // the zone of each voter that is up
	for node := range c.Nodes {
		if !c.CountsOn(bucket, node) {
			continue
		}
		voters++
		if c.Nodes[node].Condition == Up {
			up = append(up, c.Zone(node))
		}
	}
	if 2*len(up) <= voters {
		return nil
	}
	for _, zone := range up {
		others := slices.DeleteFunc(slices.Clone(up), func(other string) bool { return other == zone })
		if zone != "" && 2*len(others) <= voters {
			zones = append(zones, zone)
		}
	}
	slices.Sort(zones)
	return slices.Compact(zones)
}

// BucketsAtZoneRisk returns the buckets that the loss of one zone would stop. A cluster in a single zone is not meant
// to survive that loss, so the result is empty for such a cluster.
func (c *Cluster) BucketsAtZoneRisk() (buckets []int) {
	if len(c.Zones()) < 2 {
		return nil
	}
	for b := range c.Leaders {
		if len(c.ZonesAtRisk(b)) > 0 {
			buckets = append(buckets, b)
		}
	}
	return buckets
}
