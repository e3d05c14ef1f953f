package placement

import (
	"cmp"
	"math"
	"slices"
)

// Replicas move for balance only from a node above its share to one below it. A difference of one stays, so nothing
// ever moves back. Which bucket moves is free, and is chosen so that few pairs of nodes have buckets in common: two
// disks that die together stop a bucket of three replicas only if both have it.
//
// With 32 buckets placed at random on 12 nodes, three of four pairs of nodes would share a bucket, and with this choice
// 33 to 40 % do. A ring of nodes would do as well, but adding a node to a ring also moves replicas between the old
// nodes.
//
// No replica moves for balance while a voter is missing. A voter with a full disk stops no move, because a move keeps
// the number of working voters.

// choice is the best move that was found so far.
type choice struct {
	bucket int
	move   Move
	cost   float64
	silent int            // assigned nodes of the bucket that are not up: such buckets go first
	pairs  map[[2]int]int // how many buckets two nodes have in common
	busy   bool           // the target node has to finish another replica first
}

// begins reports whether the move can begin now. Moves beyond MovesMax accept only the best target node, since any
// other would add pairs.
func (c *choice) begins() bool { return c.move.Why != NoMove && !c.busy }

func compareBool(a, b bool) int {
	if a == b {
		return 0
	} else if b {
		return -1
	}
	return 1
}

// consider compares the moves of a bucket to some nodes with the best one.
func (p *planning) consider(best *choice, b, from int, why Reason, targets []int) {
	if best.pairs == nil {
		best.pairs = p.pairs()
	}
	silent := 0
	for _, node := range p.Buckets[b].Homes {
		if !p.view.Nodes[node].Up {
			silent++
		}
	}
	for _, to := range targets {
		busy := p.isBusy(to, b, len(targets) == 1)
		if busy && p.receivers() < MovesMax {
			continue
		}
		// By the root, the first bucket that a pair has in common costs most, and each further one less.
		cost := 0.0
		for _, other := range p.Buckets[b].Homes {
			if why != Shortage && other == from {
				continue
			}
			with := float64(best.pairs[pair(other, to)])
			cost += math.Sqrt(with+1) - math.Sqrt(with)
			if old := float64(best.pairs[pair(other, from)]); why != Shortage {
				cost -= math.Sqrt(old) - math.Sqrt(old-1)
			}
		}
		order := cmp.Or(cmp.Compare(best.silent, silent), cmp.Compare(cost, best.cost),
			compareBool(busy, best.busy), cmp.Compare(p.view.Buckets[b].Bytes, p.view.Buckets[best.bucket].Bytes),
			cmp.Compare(p.loads[to], p.loads[best.move.To]))
		if best.move.Why == NoMove || order < 0 {
			best.bucket = b
			best.move = Move{From: from, To: to, Why: why}
			best.cost = cost
			best.silent = silent
			best.busy = busy
		}
	}
}

func pair(a, b int) [2]int { return [2]int{min(a, b), max(a, b)} }

func (p *planning) pairs() map[[2]int]int {
	pairs := make(map[[2]int]int)
	for b := range p.Buckets {
		for i, x := range p.Buckets[b].Homes {
			for _, y := range p.Buckets[b].Homes[:i] {
				pairs[pair(x, y)]++
			}
		}
	}
	return pairs
}

// shares reports whether a node gets a share of the replicas.
func (p *planning) shares(node int) bool { return p.State(node) == Active && p.view.Nodes[node].Up }

// share returns between how many replicas each node has when all are spread evenly.
func (p *planning) share() (least, most int) {
	replicas, nodes := 0, 0
	for b := range p.Buckets {
		replicas += p.replicas(b)
	}
	for node := range p.Nodes {
		if p.shares(node) {
			nodes++
		}
	}
	nodes = max(1, nodes)
	return replicas / nodes, (replicas + nodes - 1) / nodes
}

// holdBalance says so if nodes go without their share because the cluster is not calm.
func (p *planning) holdBalance() {
	_, targets := p.uneven()
	// While a node is absent, the shares of the others seem larger than they will be.
	targets = slices.DeleteFunc(targets, func(node int) bool { return p.loads[node]+1 >= slices.Max(p.loads) })
	if p.Zoned() {
		targets = p.gainers()
	}
	if len(targets) == 1 {
		p.hold("node %s gets its share when %s", List(targets), p.awaited())
	} else if len(targets) > 1 {
		p.hold("nodes %s get their shares when %s", List(targets), p.awaited())
	}
}

// balance begins moves from the fullest nodes to the emptiest, and reports whether any are under way or left.
func (p *planning) balance() (busy bool) {
	if p.Zoned() {
		return p.balanceZones()
	}
	for {
		var best choice
		sources, targets := p.uneven()
		for b := range p.Buckets {
			settled := p.view.Buckets[b].Settled(&p.Buckets[b])
			takers := slices.DeleteFunc(slices.Clone(targets), func(node int) bool { return !p.takes(node, b) })
			busy = busy || !settled
			for _, from := range p.Buckets[b].Homes {
				if len(takers) == 0 || !slices.Contains(sources, from) {
					continue
				}
				busy = true
				if settled && p.mayBegin(b) {
					p.consider(&best, b, from, Balance, takers)
				}
			}
		}
		if !busy {
			p.holdFull(targets)
		}
		if !best.begins() {
			return busy
		}
		p.begin(best.bucket, best.move)
	}
}

// holdFull says that nodes, if there are any, go without their share because of their disks.
func (p *planning) holdFull(nodes []int) {
	if len(nodes) > 0 {
		p.hold("node %s should get more replicas, but its disk would be over %d%% full", List(nodes), FullPercent)
	}
}

// uneven returns the nodes that should give a replica, and those that should take one. Each of the former has two more
// than each of the latter.
func (p *planning) uneven() (sources, targets []int) {
	least, most := p.least, p.most
	having := func(from, to int) (nodes []int) {
		for node, load := range p.loads {
			if p.shares(node) && from <= load && load <= to {
				nodes = append(nodes, node)
			}
		}
		return nodes
	}
	sources, targets = having(most+1, math.MaxInt), having(0, least-1)
	switch {
	case len(sources) > 0 && len(targets) == 0:
		targets = having(least, most-1)
	case len(sources) == 0 && len(targets) > 0:
		sources = having(least+1, most)
	}
	return sources, targets
}

// spreadLeaders changes the order of assigned nodes, which moves no data. Of two nodes the first has all votes:
// otherwise either one would stop buckets when it fails.
func (p *planning) spreadLeaders() {
	leads := make([]int, len(p.Nodes))
	for b := range p.Buckets {
		leads[p.Buckets[b].Homes[0]]++
	}
	for again := true; again; {
		again = false
		for b := range p.Buckets {
			assigned := p.Buckets[b].Homes
			next := slices.MinFunc(assigned, func(x, y int) int { return leads[x] - leads[y] })
			if len(assigned) == 2 {
				next = slices.Min(assigned)
			} else if len(assigned)%2 == 0 || leads[assigned[0]] < leads[next]+2 {
				continue
			}
			if at := slices.Index(assigned, next); at > 0 {
				leads[assigned[0]]--
				leads[next]++
				assigned[0], assigned[at] = next, assigned[0]
				p.changed, again = true, true
			}
		}
	}
}
