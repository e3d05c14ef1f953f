package plan

import "sierradb/core/actor"

// tickClass has the faults of the monotonic clocks from which nodes take their ticks.
var tickClass = FaultClass{"tick-clock", "the clock for ticks runs too fast, too slowly, or stands still",
	func(d faultGen) []Fault {
		return d.upTo(3, func() Fault {
			return Fault{
				Kind: TickDrift, Node: d.Intn(d.k.NodeCount()), At: d.duration(choose(d.Rand, 50, 2000)),
				Arg: choose[int64](d.Rand, 0, 0, 500, 1001, 3000),
			}
		})
	}}

// drawOrder draws what concerns the order across buckets.
func (p *Plan) drawOrder(r *actor.Rand) {
	k := &p.Knobs
	k.TickSkew = choose[int64](r, 0, 5, 5000, 365*Day)
	if k.Buckets > 1 {
		k.Chain = choose(r, 0, 20, 40)
	}
	if p.Mode == "calm" {
		return
	}
	k.TickStep = choose(r, 0, 0, 0, 10*actor.Millisecond, actor.Second)
	if k.Buckets > 1 {
		k.ChainLag = choose(r, 0, 40*actor.Millisecond, 150*actor.Millisecond)
	}
	if r.Chance(1, 2) {
		return
	}
	for _, f := range tickClass.draw(faultGen{r, k}) {
		f.Class = tickClass.Name
		p.Faults = append(p.Faults, f)
	}
}
