package plan

import "slices"

// The fault model says what the product promises to survive (docs/guarantees.md). The plan of a run alone
// decides on which side of it the run is: no state of a node does.

// latentKinds are the faults in which a disk reports success, and has or returns other bytes than were written.
var latentKinds = []FaultKind{
	BitFlip, ZeroSector, LostWrite, MisdirectedWrite, MisdirectedRead, BitFlipRead, MisdirectedReads, Amnesia,
}

// Corrupts says whether a fault of the plan corrupts the disk of a node, or loses it.
func (p *Plan) Corrupts(node int) bool {
	return slices.ContainsFunc(p.Faults, func(f Fault) bool { return f.Node == node && f.corrupts() })
}

func (f Fault) corrupts() bool { return f.Kind == Lose || slices.Contains(latentKinds, f.Kind) }

// HasAmnesia says whether any disk may lose what it has confirmed, so that others must have it, too.
func (p *Plan) HasAmnesia() bool { return p.corrupt() > 0 }

func (p *Plan) corrupt() (nodes int) {
	for node := range p.Knobs.NodeCount() {
		if p.Corrupts(node) {
			nodes++
		}
	}
	return nodes
}

// Strict says whether the plan corrupts only a minority of the replicas of each bucket, or none. Such a run may lose
// nothing. Any other one has a single node, which must only return no wrong bytes, and report what is lost.
func (p *Plan) Strict() bool {
	replicas := p.Knobs.NodeCount()
	if p.Knobs.Copies > 0 {
		replicas = p.Knobs.Copies
	}
	return 2*p.corrupt() < replicas
}
