package plan

import "sierradb/core/actor"

// demotionClass has no faults: no request may fail because a node is demoted.
var demotionClass = FaultClass{"demote", "a node is demoted, for a while or until after the restart of all nodes",
	func(d faultGen) []Fault {
		return d.upTo(2, func() Fault {
			return Fault{Kind: Demote, Node: d.Intn(d.k.NodeCount()), At: d.soon(), For: choose(d.Rand, 0, d.duration(8000))}
		})
	}}

// drawDemotions lets the operator demote nodes in half of the spread clusters.
func (p *Plan) drawDemotions(r *actor.Rand) {
	if r.Chance(1, 2) {
		return
	}
	for _, f := range demotionClass.draw(faultGen{r, &p.Knobs}) {
		f.Class = demotionClass.Name
		p.Faults = append(p.Faults, f)
	}
}
