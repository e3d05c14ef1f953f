package plan

import (
	"slices"

	"sierradb/core/actor"
)

// Zone returns the zone in which a machine stands, "" if the plan has no zones.
func (k *Knobs) Zone(node int) string {
	if k.Zones == "" {
		return ""
	}
	return string(k.Zones[node%len(k.Zones)])
}

// ZoneClassName is the name of the class of faults that only plans with zones have.
const ZoneClassName = "zones"

var zoneClass = FaultClass{ZoneClassName,
	"all nodes of a zone are down or cut off for a while, and the founders get their zones by a rolling restart",
	func(d faultGen) (out []Fault) {
		if d.k.ZonesLate {
			at := d.duration(3000)
			for node := range d.k.Founders {
				out = append(out, Fault{Kind: Shutdown, Node: node, At: at})
				at += 3 * actor.Second
			}
		}
		for range d.Intn(3) {
			zone := d.k.Zone(d.Intn(d.k.NodeCount()))
			f := Fault{Kind: choose(d.Rand, Down, Isolate), At: d.soon(), For: d.duration(choose(d.Rand, 3000, 8000))}
			for node := range d.k.NodeCount() {
				if d.k.Zone(node) == zone {
					f.Node = node
					out = append(out, f)
				}
			}
		}
		return out
	}}

// drawZones puts the machines of half of the spread clusters into one to five zones of unequal sizes.
func (p *Plan) drawZones(r *actor.Rand) {
	k := &p.Knobs
	if r.Chance(1, 2) {
		return
	}
	zones := choose(r, 1, 2, 3, 3, 3, 3, 4, 5)
	letters := make([]byte, k.Nodes)
	for node := range letters {
		letters[node] = byte('a' + r.Intn(zones))
		if node < zones {
			letters[node] = byte('a' + node)
		}
	}
	for node := range k.Nodes - k.Spares { // all zones have a node without the spares, but not always a founder
		other := r.Intn(node + 1)
		letters[node], letters[other] = letters[other], letters[node]
	}
	k.Zones = string(letters)
	if p.Mode == "calm" {
		return
	}
	k.ZonesLate = r.Chance(1, 3)
	// A node with amnesia depends on the others in ways that the faults of that class have arranged.
	hasAmnesia := slices.ContainsFunc(p.Faults, func(f Fault) bool { return f.Kind == Amnesia })
	for _, f := range zoneClass.draw(faultGen{r, k}) {
		f.Class = zoneClass.Name
		if f.Kind == Shutdown || !hasAmnesia {
			p.Faults = append(p.Faults, f)
		}
	}
}
