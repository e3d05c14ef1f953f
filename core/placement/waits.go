package placement

import (
	"fmt"
	"slices"
)

// What moves wait for, in words for an operator.

// isCalm reports whether the cluster can afford moves that only spread the work.
func (p *planning) isCalm() bool { return p.awaited() == "" }

// awaited says what has to happen before the cluster is calm, or "" if it is calm.
func (p *planning) awaited() string {
	if absent := p.absent(); len(absent) > 0 {
		return fmt.Sprintf("node %s is back, or its replicas are made anew", List(absent))
	}
	var joining, leaderless, weak []int
	for node, n := range p.Nodes {
		if now := &p.view.Nodes[node]; n.State == Joining && !now.Away && !p.LacksZone(now) {
			joining = append(joining, node)
		}
	}
	for b, now := range p.view.Buckets {
		if len(now.Members) == 0 {
			leaderless = append(leaderless, b)
		} else if now.Weak {
			weak = append(weak, b)
		}
	}
	switch {
	case len(leaderless) > 0:
		return fmt.Sprintf("bucket %s has a leader", List(leaderless))
	case len(weak) > 0:
		return fmt.Sprintf("all voters of bucket %s work again", List(weak))
	case len(joining) > 0:
		return fmt.Sprintf("node %s has joined", List(joining))
	}
	return ""
}

// absent returns the nodes that have replicas and are not up.
func (p *planning) absent() (nodes []int) {
	for node, load := range p.loads {
		if load > 0 && !p.view.Nodes[node].Up {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// holdLeaderless says so if buckets have no leader that would carry out a move which is under way or needed.
func (p *planning) holdLeaderless() {
	var buckets []int
	leaves := func(node int) bool { return p.State(node) != Active || p.view.Nodes[node].Lost }
	for b, k := range p.Buckets {
		shouldMove := k.Move.Why != NoMove || len(k.Homes) != p.replicas(b) || slices.ContainsFunc(k.Homes, leaves)
		if len(p.view.Buckets[b].Members) == 0 && (shouldMove || b == 0 && p.changed) { // bucket 0 stores the next map
			buckets = append(buckets, b)
		}
	}
	if len(buckets) > 0 {
		p.hold("replicas move when bucket %s has a leader", List(buckets))
	}
}

func (p *planning) holdSurplus(silent int) {
	p.hold("buckets keep their surplus replicas until node %d is back, or is replaced", silent)
}

// holdSurplusVotes says so if a node has failed after the map took replicas from a bucket, and before the leader took
// their votes. The leader does that only while all remaining voters answer.
func (p *planning) holdSurplusVotes() {
	for b := range p.Buckets {
		voters := 0
		for _, m := range p.view.Buckets[b].Members {
			if m.Role == Voter {
				voters++
			}
		}
		remaining := p.Buckets[b].Voting()
		silent := slices.IndexFunc(remaining, func(node int) bool { return !p.view.Nodes[node].Up })
		if voters > len(remaining) && silent >= 0 {
			p.holdSurplus(remaining[silent])
		}
	}
}
