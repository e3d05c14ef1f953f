package web

import (
	"context"

	"sierradb/core/event"
	"sierradb/core/status"
)

// lags say how far consumers and groups are behind. The value is read-only.
type lags struct {
	connected, reconnecting []status.Client
	failures                []status.Failure
	groups                  []event.GroupReport
}

// askLags needs answers of all buckets. While one is late, it repeats the lags of the last scrape: a gap or a lower
// value would end their alerts just when consumers fall behind.
//
// Groups belong to the whole store, so only the leader of bucket 0 reports them. It has half of the time of a scrape: a
// bucket without a leader must not make this node count as down.
func (sc *stateCollector) askLags(ctx context.Context, c *status.Cluster) (_ *lags, err error) {
	isLate := stateAge(c) > 0
	if last := sc.lastLags.Load(); isLate && last != nil {
		return last, nil
	}
	now := new(lags)
	if now.connected, now.reconnecting, err = sc.node().Consumers(ctx); err != nil {
		return nil, err
	}
	if n, ok := sc.node().(failureNode); ok {
		if now.failures, err = n.Failures(ctx); err != nil {
			return nil, err
		}
	}
	if n, ok := sc.node().(groupNode); ok && c.Nodes[c.Node].Buckets[0].Leader == c.Node && !isLate {
		ctx, cancel := context.WithTimeout(ctx, askMax/2)
		defer cancel()
		now.groups = n.Groups(ctx)
	}
	sc.lastLags.Store(now)
	return now, nil
}

// stateAge returns the age in seconds of the oldest state of the node's own buckets; 0: all have answered.
func stateAge(c *status.Cluster) (age float64) {
	own := c.Nodes[c.Node].Buckets
	for b := range own {
		age = max(age, seconds(own[b].Age))
	}
	return age
}
