// Package plan describes runs of the simulator as data: the settings of node,
// scheduler, disk and clients, the faults and when they strike, and, if somebody
// wrote them down, the requests.
//
// [New] draws a general plan from a seed, and [Draw] lets some seeds concentrate on a [Profile]. [Plan.Text] writes a
// plan in a form that people read and edit, and [Parse] reads it back. Taking a fault or a class of faults out of a
// plan ([Plan.Without]) changes nothing else of it.
//
// A seed gives the same run only until the generator changes, so a regression test saves its plan as text. That text
// can also have the clients' requests, and shrinking works on those: generated requests depend on earlier ones, so
// removing one would change all that follow. A saved plan does not fix the order of scheduling, so the test runs it
// with several seeds.
package plan

import (
	"slices"

	"sierradb/core/actor"
)

// Plan is a run as data: everything that is decided before it begins.
type Plan struct {
	Seed    uint64
	Mode    string // "all", "swarm" or "calm"
	Profile string // the name of the [Profile] that it was drawn with; "": it is a general plan
	Knobs   Knobs
	Faults  []Fault
	Skip    []RequestID // requests that are drawn but not sent
	Script  []Request   // sent instead of drawing any; nil: they are drawn
	Finds   []Finding   // planted bugs that it shows
	Off     []string    // properties that are not checked
	Comment []string    // lines for the reader
}

// Clone returns a deep copy of what a run or a shrinker may change.
func (p *Plan) Clone() *Plan {
	c := *p
	c.Faults = slices.Clone(p.Faults)
	c.Skip = slices.Clone(p.Skip)
	c.Script = slices.Clone(p.Script)
	c.Knobs.Weights = slices.Clone(p.Knobs.Weights)
	return &c
}

// WorkPhase is how long clients work at most while faults strike, in virtual time.
const WorkPhase = 30 * actor.Second

// DrillsEvery divides the seeds that have the drills, which take longer than all that comes before them.
const DrillsEvery = 20

// Share is how often the requests of one command are made.
type Share struct {
	Command  string
	Weight   int  // relative to the other commands
	Optional bool // some seeds leave it out
	Deletes  bool // only runs with deletions have it
	Tags     bool // only runs with tags have it
}

// New draws the plan of a seed: a third of the seeds with all faults, half with a
// part of them (a fault may mask what another would show), a sixth with none.
// shares are those of the commands; their order is part of what a seed means. nodes is
// the size of the cluster; 0 lets the seed decide: half of them have one node, the others
// three or five, and some of the latter are spread. A seed has the same settings and faults
// with any number of nodes, but for those that only a cluster has.
func New(seed uint64, shares []Share, nodes int) *Plan {
	if nodes > 0 {
		return draw(seed, shares, nodes, 0)
	}
	nodes, replicas := drawShape(seed)
	if replicas > 0 {
		return NewSpread(seed, shares, nodes, replicas)
	}
	return draw(seed, shares, nodes, 0)
}

// drawShape draws the size of a cluster and, if that is spread, the number of replicas of a bucket.
func drawShape(seed uint64) (nodes, replicas int) {
	r := actor.NewRand(actor.Mix(seed) + 0x40de5)
	nodes = choose(r, 1, 1, 1, 1, 3, 3, 3, 5)
	if nodes == 5 && r.Chance(2, 3) {
		return nodes, 3
	}
	return nodes, 0
}

// NewSpread draws the plan of a cluster that begins with so many nodes, and has so many replicas of a bucket. Nodes
// join it, are drained and removed, and are lost.
func NewSpread(seed uint64, shares []Share, nodes, replicas int) *Plan {
	return draw(seed, shares, nodes+spares, replicas)
}

func draw(seed uint64, shares []Share, nodes, replicas int) *Plan {
	r := actor.NewRand(actor.Mix(seed) + 0x914)
	p := &Plan{Seed: seed, Mode: "all"}
	switch r.Intn(6) {
	case 0:
		p.Mode = "calm"
	case 1, 2, 3:
		p.Mode = "swarm"
	}
	p.Knobs = drawKnobs(r.Fork(1), p.Mode == "calm", shares)
	p.Knobs.ScrubEvery = choose(actor.NewRand(actor.Mix(seed)+0x5c2b), 0, 0, 0, 3*actor.Second, 8*actor.Second)
	p.Knobs.drawDeletions(actor.NewRand(actor.Mix(seed)+0xde1), shares)
	p.Knobs.drawTags(actor.NewRand(actor.Mix(seed)+0x7a95), shares)
	p.Knobs.Workers = choose(actor.NewRand(actor.Mix(seed)+0x961), 0, 0, 0, 0, 0, 0, 2, 4)
	p.Knobs.drawFormat(actor.NewRand(actor.Mix(seed) + 0xf08))
	p.Knobs.Drills = seed%DrillsEvery == 0
	cluster := actor.NewRand(actor.Mix(seed) + 0xc1)
	if nodes > 1 {
		drawCluster(cluster, &p.Knobs, nodes, p.Mode == "calm")
		p.Knobs.LeaderTimeout = choose(actor.NewRand(actor.Mix(seed)+0x1ead),
			0, 0, 0, 300*actor.Millisecond, 700*actor.Millisecond, 1300*actor.Millisecond)
	}
	if replicas > 0 {
		p.Knobs.drawSpread(cluster, replicas)
	}
	p.Knobs.EventWork = choose(actor.NewRand(actor.Mix(seed)+0xf10), 0, 16, 64)
	corrupt := 0
	if p.Mode != "calm" {
		p.Knobs.drawMemory(actor.NewRand(actor.Mix(seed) + 0x3e3))
		corrupt = cluster.Intn(nodes)
		d := faultGen{r.Fork(2), &p.Knobs}
		on := r.Fork(3)
		for _, class := range classes {
			keep := on.Chance(1, 2)
			draw := class.draw(faultGen{d.Fork(7), d.k})
			if p.Mode != "all" && !keep {
				continue
			}
			for _, f := range draw {
				f.Class = class.Name
				switch {
				case nodes > 1 && class.isLatent():
					f.Node = corrupt
				case nodes > 1:
					f.Node = cluster.Intn(nodes)
				}
				p.Faults = append(p.Faults, f)
			}
		}
		if nodes > 1 {
			p.drawClusterFaults(faultGen{cluster, &p.Knobs}, corrupt)
		}
	}
	if p.Knobs.Deletes() {
		p.drawCompactionFaults(faultGen{actor.NewRand(actor.Mix(seed) + 0x5ee), &p.Knobs})
		p.drawClockFaults(actor.NewRand(actor.Mix(seed) + 0xc10c))
	}
	if replicas > 0 {
		p.drawSpreadFaults(faultGen{cluster, &p.Knobs}, corrupt)
	}
	p.drawOrder(actor.NewRand(actor.Mix(seed) + 0x71c5))
	if replicas > 0 {
		p.drawZones(actor.NewRand(actor.Mix(seed) + 0x20e5))
		p.drawDemotions(actor.NewRand(actor.Mix(seed) + 0xde07))
		p.Knobs.HollowReserve = actor.NewRand(actor.Mix(seed)+0x2f5).Chance(1, 3)
	}
	return p
}
