package status

import (
	"fmt"

	"sierradb/core/placement"
)

// awaitHandOvers adds to an outlook the buckets that demoted nodes still lead. An operator waits for the end of that
// before the maintenance begins, unless the map has no better leader for them.
func (c *Cluster) awaitHandOvers(o *Outlook) {
	for _, node := range c.Map.Demoted() {
		var led []int
		for b := range c.Leaders {
			if c.Leaders[b].Leader == node {
				led = append(led, b)
				o.Settled = o.Settled && c.Map.IsDemoted(c.Map.PreferredLeader(b))
			}
		}
		if len(led) > 0 {
			o.Waiting = append(o.Waiting, fmt.Sprintf("node %d is demoted, and leads bucket %s until a voter that is not "+
				"demoted can take over", node, placement.List(led)))
		}
	}
}
