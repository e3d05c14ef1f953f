package status

import (
	"errors"
	"fmt"

	"sierradb/core/event"
	"sierradb/core/placement"
)

// diskWaits says which disks keep replicas from moving, because they take no map or no change of members.
func (c *Cluster) diskWaits() (waits []string) {
	var unsaved, blocked []int
	for i := range c.Nodes {
		if c.Nodes[i].Condition == Up && c.Nodes[i].MapUnsaved {
			unsaved = append(unsaved, i)
		}
	}
	for b := range c.Leaders {
		if c.isBlockedByFullDisks(b) {
			blocked = append(blocked, b)
		}
	}
	if len(unsaved) > 0 {
		waits = append(waits, fmt.Sprintf("node %s can't store the new placement map: make room on its disk, or see "+
			"its log for another cause", placement.List(unsaved)))
	}
	if len(blocked) > 0 {
		waits = append(waits, fmt.Sprintf("bucket %s can't store a move, because too many of its replicas have no room "+
			"for the end of its log: make room on their disks", placement.List(blocked)))
	}
	return waits
}

// isBlockedByFullDisks reports whether so many voters of a bucket lag on full disks that the others are no quorum.
func (c *Cluster) isBlockedByFullDisks(bucket int) bool {
	leader := c.Leading(bucket)
	if leader == nil {
		return false
	}
	voters, stuck := 0, 0
	for _, m := range leader.Members {
		if m.Role != placement.Voter {
			continue
		}
		voters++
		if m.Node < len(c.Nodes) && c.Nodes[m.Node].Condition == Up {
			there := &c.Nodes[m.Node].Buckets[bucket]
			if errors.Is(there.Err, event.ErrDiskFull) && there.LastIndex < leader.LastIndex {
				stuck++
			}
		}
	}
	return stuck > 0 && 2*stuck >= voters
}
