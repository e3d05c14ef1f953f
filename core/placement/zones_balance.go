package placement

import "slices"

// With zones, a node has no share that is known beforehand: the only node of a zone may need all buckets. So the moves
// that gain most come first: those out of a zone with too many replicas of a bucket, then those across the widest gap.

// gapMin is by how many replicas two nodes must differ for a move. A difference of one stays, so nothing moves back.
const gapMin = 2

// gainingMoves visits the moves of a bucket that the zones allow and that gain anything, whatever room the disks have.
func (p *planning) gainingMoves(b int, visit func(move Move, gain int)) {
	assigned := p.Buckets[b].Homes
	for _, from := range assigned {
		isCrowded := p.inZoneOf(from, assigned) > p.zoneMost[len(assigned)]
		for to := range p.Nodes {
			move := Move{From: from, To: to, Why: Balance}
			gain := p.loads[from] - p.loads[to]
			if isCrowded && p.Zone(from) != p.Zone(to) {
				move.Why = Crowding
				gain += 2*len(p.Buckets) + gapMin // more than any gap
			}
			if gain >= gapMin && p.shares(to) && !p.IsHome(b, to) && p.fits(b, from, to) {
				visit(move, gain)
			}
		}
	}
}

// gainers returns the nodes that should get more replicas.
func (p *planning) gainers() (nodes []int) {
	for b := range p.Buckets {
		p.gainingMoves(b, func(move Move, _ int) {
			if !slices.Contains(nodes, move.To) {
				nodes = append(nodes, move.To)
			}
		})
	}
	slices.Sort(nodes)
	return nodes
}

// balanceZones is balance for a map with zones.
func (p *planning) balanceZones() (busy bool) {
	for {
		var best choice
		highest := 0
		for b := range p.Buckets {
			settled := p.view.Buckets[b].Settled(&p.Buckets[b])
			busy = busy || !settled
			p.gainingMoves(b, func(move Move, gain int) {
				if gain < highest || !p.takes(move.To, b) {
					return
				}
				if gain > highest {
					highest = gain
					best = choice{pairs: best.pairs}
				}
				busy = true
				if settled && p.mayBegin(b) {
					p.consider(&best, b, move.From, move.Why, []int{move.To})
				}
			})
		}
		if !busy {
			p.holdFull(p.gainers())
		}
		if !best.begins() {
			return busy
		}
		p.begin(best.bucket, best.move)
	}
}

// countZoneMoves estimates how many moves balanceZones has yet to begin. It spoils the plan, because it makes them.
func (p *planning) countZoneMoves() (moves int) {
	for b := range p.Buckets {
		for range p.Buckets[b].Homes {
			var best Move
			highest := 0
			p.gainingMoves(b, func(move Move, gain int) {
				if gain > highest {
					best, highest = move, gain
				}
			})
			if highest == 0 {
				break
			}
			p.begin(b, best)
			moves++
		}
	}
	return moves
}
