package plan

import (
	"slices"

	"sierradb/core/actor"
)

// Day is a day in milliseconds, which is also the default of keep.clock_jump_ms.
const Day = 24 * 3600 * 1000

// clockClass has the faults of clocks that retention has to bear: they strike fewer than half of the nodes, and exceed
// keep.clock_jump_ms. Only runs with deletions have them.
var clockClass = FaultClass{"wrong-clock", "the clocks of a minority are off by months, or all machines sleep for days",
	func(d faultGen) (out []Fault) {
		n := d.k.NodeCount()
		f := Fault{Kind: WrongClock, Node: choose(d.Rand, 0, 0, d.Intn(n))}
		f.Arg = choose[int64](d.Rand, -365, -30, 30, 365) * Day
		for range 2 {
			f.At += f.For + d.duration(500)
			f.For, f.Arg = d.duration(4000), -f.Arg
			out = append(out, f)
			if n >= 5 && d.k.Copies == 0 {
				other := f
				other.Node = (f.Node + 1) % n
				out = append(out, other)
			}
		}
		if d.Chance(2, 3) {
			out = append(out, Fault{Kind: Suspend, At: d.duration(6000), Arg: 3 * Day})
		}
		return out
	}}

// drawClockFaults puts these in the place of the other faults of clocks in most runs.
func (p *Plan) drawClockFaults(r *actor.Rand) {
	if p.Mode == "calm" || r.Chance(1, 3) {
		return
	}
	p.Without("clock")
	for _, f := range clockClass.draw(faultGen{r, &p.Knobs}) {
		f.Class = clockClass.Name
		p.Faults = append(p.Faults, f)
	}
}

// AddClockErrors lets all clocks be wrong together by less than keep.clock_jump_ms, in a third of the plans whose
// groups may have AFTER. No node doubts such clocks.
func (p *Plan) AddClockErrors() {
	d := faultGen{actor.NewRand(actor.Mix(p.Seed) + 0xaf7e), &p.Knobs}
	if p.Mode == "calm" || d.k.Workers == 0 || p.Has(WrongClock, Suspend) || d.Chance(2, 3) {
		return
	}
	millis := choose[int64](d.Rand, -Day/12, 3000, 60_000, Day/12, Day/2)
	from, lasts := d.duration(2000), actor.Second+d.duration(4000)
	drifts := d.Chance(1, 4)
	for node := range d.k.NodeCount() {
		p.Faults = append(p.Faults,
			Fault{Class: "clock", Kind: ClockJump, Node: node, At: from, Arg: millis},
			Fault{Class: "clock", Kind: ClockJump, Node: node, At: from + lasts, Arg: -millis})
		if drifts {
			p.Faults = append(p.Faults, Fault{Class: "clock", Kind: ClockDrift, Node: node, Arg: int64(d.Range(-500, 1500))})
		}
	}
}

// Has says whether the plan has a fault of one of some kinds.
func (p *Plan) Has(kinds ...FaultKind) bool {
	return slices.ContainsFunc(p.Faults, func(f Fault) bool { return slices.Contains(kinds, f.Kind) })
}
