package reporter

import (
	"errors"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/placement"
	"sierradb/core/status"
	"sierradb/node/internal/timing"
)

// moveWatch finds out whether the moves of a cluster are stalled. It goes by what the nodes report, and so needs to
// know no cause. Moves wait for each other, so the progress of any one counts for all.
type moveWatch struct {
	digests  []uint64      // by bucket: of how far its move is; 0: it does not move
	idle     actor.Instant // for how long moves could have advanced, and have not
	lookedAt actor.Instant
	stalled  []int
}

// look takes the state of the cluster, at least once a second. A node's restart only interrupts the count.
func (w *moveWatch) look(c *status.Cluster, now actor.Instant) {
	if !c.Map.Known() {
		return
	}
	if w.digests == nil {
		w.digests = make([]uint64, len(c.Map.Buckets))
	}
	var moving []int
	hasAdvanced := false
	for b := range c.Leaders {
		if c.Leading(b) == nil || isBlocked(c, b) {
			continue
		}
		digest := moveDigest(c, b)
		hasAdvanced = hasAdvanced || digest != w.digests[b]
		w.digests[b] = digest
		if digest != 0 {
			moving = append(moving, b)
		}
	}
	if hasAdvanced {
		w.idle = 0
	} else if len(moving) > 0 {
		w.idle += now - w.lookedAt
	}
	w.lookedAt = now
	w.stalled = nil
	if w.idle >= timing.StalledAfter {
		w.stalled = moving
	}
}

// moveDigest sums up the members of a bucket and the sizes of its new replicas. It returns 0 if all are in place.
func moveDigest(c *status.Cluster, bucket int) uint64 {
	members, want := c.Leading(bucket).Members, &c.Map.Buckets[bucket]
	if (&placement.BucketView{Members: members}).Settled(want) {
		return 0
	}
	digest := want.Since
	add := func(n uint64) { digest = actor.Mix(digest + n) }
	for _, m := range members {
		add(uint64(m.Node))
		add(uint64(m.Role))
	}
	for _, node := range want.Homes {
		hasCaughtUp := func(m placement.Member) bool { return m.Node == node && m.Role != placement.Filling }
		if there := &c.Nodes[node].Buckets[bucket]; there.Absent || !slices.ContainsFunc(members, hasCaughtUp) {
			add(uint64(there.OnDisk()) + there.LastIndex)
		}
	}
	return digest | 1
}

// isBlocked says whether a node to which a bucket is assigned has a fault that the status names by itself.
func isBlocked(c *status.Cluster, bucket int) bool {
	return slices.ContainsFunc(c.Map.Buckets[bucket].Homes, func(node int) bool {
		n := &c.Nodes[node]
		return n.Condition != status.Up || n.MapUnsaved || errors.Is(n.Buckets[bucket].Err, event.ErrDiskFull)
	})
}
