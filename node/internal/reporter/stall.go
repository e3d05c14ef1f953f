package reporter

import (
	"errors"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/placement"
	"sierradb/node/internal/timing"
)

// moveWatch finds out whether the moves of a cluster are stalled. It goes by what the nodes report, and so needs to
// know no cause. Moves wait for each other, so the progress of any one counts for all.
type moveWatch struct {
	digest  uint64        // of how far the moves are
	since   actor.Instant // when that last changed
	stalled []int
}

// look takes the state of the cluster, at least once a second.
func (w *moveWatch) look(c *event.Cluster, now actor.Instant) {
	if !c.Map.Known() {
		return
	}
	var moving []int
	digest := c.Map.Number
	add := func(n uint64) { digest = actor.Mix(digest) + n }
	for b := range c.Leaders {
		leader, want := c.Leading(b), &c.Map.Buckets[b]
		if leader == nil || (&placement.BucketView{Members: leader.Members}).Settled(want) || isBlocked(c, b) {
			continue
		}
		moving = append(moving, b)
		add(uint64(b))
		for _, m := range leader.Members {
			add(uint64(m.Node))
			add(uint64(m.Role))
		}
		for _, node := range want.Homes {
			hasCaughtUp := func(m placement.Member) bool { return m.Node == node && m.Role != placement.Filling }
			if there := &c.Nodes[node].Buckets[b]; there.Absent || !slices.ContainsFunc(leader.Members, hasCaughtUp) {
				add(uint64(there.OnDisk()) + there.LastIndex)
			}
		}
	}
	if digest != w.digest {
		w.digest = digest
		w.since = now
	}
	w.stalled = nil
	if now-w.since >= timing.StalledAfter {
		w.stalled = moving
	}
}

// isBlocked says whether a node to which a bucket is assigned has a fault that the status names by itself.
func isBlocked(c *event.Cluster, bucket int) bool {
	return slices.ContainsFunc(c.Map.Buckets[bucket].Homes, func(node int) bool {
		n := &c.Nodes[node]
		return n.Condition != event.Up || n.MapUnsaved || errors.Is(n.Buckets[bucket].Err, event.ErrDiskFull)
	})
}
