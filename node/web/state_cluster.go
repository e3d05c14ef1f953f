package web

import (
	"strconv"
	"sync"

	"sierradb/core/placement"
	"sierradb/core/status"
)

// The metrics of a node among others: who is there, who is behind, and what moves.

func (s scrape) nodes(c *status.Cluster, outlook *status.Outlook) {
	for i := range c.Nodes {
		if c.Nodes[i].Gone {
			continue
		}
		node := strconv.Itoa(i)
		s.gaugeBy("node", node, "node_up", "1 if this node can hear that node.", one(c.Nodes[i].Condition == status.Up))
		s.gaugeWith([]string{"node", "role"}, []string{node, c.Role(i, outlook)},
			"node_role", "Always 1; the label role has the node's role.", 1)
	}
	s.gauge("buckets_at_zone_risk", "Buckets that the loss of one zone would stop.", float64(len(c.BucketsAtZoneRisk())))
	worst := make(map[int]status.Follower)
	for b, own := range c.Nodes[c.Node].Buckets {
		for _, f := range own.Followers {
			if shouldKeepUp(c, b, f.Node) {
				w := worst[f.Node]
				worst[f.Node] = status.Follower{Behind: max(f.Behind, w.Behind), For: max(f.For, w.For)}
			}
		}
	}
	for i, f := range worst {
		s.gaugeBy("node", strconv.Itoa(i), "replica_behind_entries",
			"Transactions that a node lacks; the maximum over the buckets that this node leads.", float64(f.Behind))
		s.gaugeBy("node", strconv.Itoa(i), "replica_behind_seconds",
			"Time that a node is behind; the maximum over the buckets that this node leads.", seconds(f.For))
	}
}

// shouldKeepUp is false for a replica that is just being made, or that has moved away.
func shouldKeepUp(c *status.Cluster, bucket, node int) bool {
	return c.CountsOn(bucket, node) || c.Map.IsHome(bucket, node) && moveTo(c, bucket, node) == placement.NoMove
}

// moveTo returns why a node is getting a replica of a bucket.
func moveTo(c *status.Cluster, bucket, node int) placement.Reason {
	if !c.Map.Known() || c.Map.Buckets[bucket].Move.To != node {
		return placement.NoMove
	}
	return c.Map.Buckets[bucket].Move.Why
}

// moves counts each move on the node that gets the replica.
func (s scrape) moves(c *status.Cluster, outlook *status.Outlook) {
	moves := map[placement.Reason]float64{
		placement.Balance: 0, placement.Drain: 0, placement.Loss: 0, placement.Shortage: 0, placement.Crowding: 0,
	}
	var remaining int64
	for b := range c.Leaders {
		if why := moveTo(c, b, c.Node); why != placement.NoMove {
			has, of := c.Progress(b, c.Node)
			moves[why]++
			remaining += of - has
		}
	}
	for why, n := range moves {
		s.gaugeBy("reason", why.String(), "moves", "Replicas that are moving to this node.", n)
	}
	s.gauge("move_remaining_bytes", "Bytes left of the replicas that are moving to this node.", float64(remaining))
	s.gauge("moves_held", "Number of reasons why replica moves are blocked.", float64(len(outlook.Waiting)))
	s.gauge("settled", "1 if no replica in the cluster moves, or is about to.", one(outlook.Settled))
}

// archive has only the state off on a node without backup.to.
func (s scrape) archive(a *status.ArchiveState) {
	const stateHelp = "1 for the state of the archive; ok means that it can be restored."
	s.gaugeBy("state", "off", "backup_state", stateHelp, one(a == nil))
	if a == nil {
		return
	}
	for _, condition := range status.ArchiveConditions() {
		s.gaugeBy("state", string(condition), "backup_state", stateHelp, one(a.Condition == condition))
	}
	for _, kind := range status.ArchiveWarnings() {
		s.gaugeBy("kind", string(kind), "backup_warning", "1 if the archive has that warning.", one(a.Warnings[kind] != ""))
	}
	s.gauge("backup_shipped_ratio", "Share of all log entries that the archive has.", a.ShippedRatio())
	s.gauge("backup_age_seconds", "Time since the latest moment of which the archive has everything.", seconds(a.Age))
	s.gauge("backup_interval_seconds", "The setting backup.interval_ms.", seconds(a.Interval))
	s.gauge("backup_failing", "1 if the archive does not work.", one(a.Err != ""))
}

// eventCount counts the events of the whole store. What a node knows of a bucket goes back a little when its source
// changes, and Prometheus would take that for a restart from 0: so the most that was seen is kept.
type eventCount struct {
	mu   sync.Mutex
	most []uint64 // by bucket
}

func (e *eventCount) total(c *status.Cluster) (sum uint64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	own := c.Nodes[c.Node].Buckets
	if e.most == nil {
		e.most = make([]uint64, len(own))
	}
	for b := range own {
		e.most[b] = max(e.most[b], own[b].Events)
		if !c.CountsOn(b, c.Node) {
			for i := range c.Nodes {
				if there := c.Nodes[i].Buckets; there != nil {
					e.most[b] = max(e.most[b], there[b].Events)
				}
			}
		}
		sum += e.most[b]
	}
	return sum
}
