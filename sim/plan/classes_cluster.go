package plan

import (
	"slices"

	"sierradb/core/actor"
)

// latentClasses are the classes of faults in which the device reports success. In a cluster they strike one node: what
// a majority has lost is gone for good.
var latentClasses = []string{"bit-flip", "zero-sector", "lost-write", "misdirected-write", "misdirected-read"}

func (c *FaultClass) isLatent() bool { return slices.Contains(latentClasses, c.Name) }

// link draws a fault of the link between two nodes.
func (d faultGen) link(kind FaultKind) Fault {
	n := d.k.NodeCount()
	from := d.Intn(n)
	return Fault{
		Kind: kind, Node: from, To: (from + d.Range(1, max(1, n-1))) % n, At: d.when(),
		For: d.duration(choose(d.Rand, 300, 3000, 8000)),
	}
}

// LongAbsence is how long a node stays away in about one seed of thirty.
const LongAbsence = 40 * actor.Second

// afterRush draws a time when most other faults are over, so that they hide less.
func (d faultGen) afterRush() actor.Instant { return 4*actor.Second + d.duration(8000) }

// clusterClasses are the faults that only a cluster has. They name their nodes.
var clusterClasses = []FaultClass{
	{"link-cut", "messages from one node to another are lost for a while, or all from and to a node",
		func(d faultGen) []Fault {
			return d.upTo(4, func() Fault {
				f := d.link(choose(d.Rand, LinkCut, LinkCut, Isolate))
				if f.Kind == Isolate {
					f.To = 0
				}
				return f
			})
		}},
	{"link-clog", "messages from one node to another are held back, and then all arrive", func(d faultGen) []Fault {
		var out []Fault
		for range d.Intn(5) {
			f := d.link(LinkClog)
			out = append(out, f)
			if d.Chance(1, 2) { // what arrives then is from or for an earlier life
				out = append(out, Fault{Kind: Kill, Node: choose(d.Rand, f.Node, f.To), At: f.At + f.For/2})
			}
		}
		return out
	}},
	{"leader-cut", "the leader of a bucket is cut off from the other nodes, but not from its clients",
		func(d faultGen) []Fault {
			return d.upTo(3, func() Fault {
				return Fault{
					Kind: CutLeader, At: d.when(), For: d.duration(choose(d.Rand, 300, 3000, 8000)), Arg: int64(d.Intn(d.k.Buckets)),
				}
			})
		}},
	{"link-flap", "the link between two nodes breaks and mends again and again", func(d faultGen) []Fault {
		return d.upTo(1, func() Fault {
			f := d.link(LinkFlap)
			f.Arg = choose[int64](d.Rand, 20, 200, 1500)
			return f
		})
	}},
	{"node-gone", "a node is down for seconds", func(d faultGen) []Fault {
		return d.upTo(2, func() Fault {
			return Fault{Kind: Down, Node: d.Intn(d.k.NodeCount()), At: d.when(), For: d.duration(choose(d.Rand, 3000, 20_000))}
		})
	}},
	{"crash-loop", "a node dies again and again, soon after each start", func(d faultGen) (out []Fault) {
		node, at := d.Intn(d.k.NodeCount()), d.when()
		for range d.Intn(8) {
			out = append(out, Fault{Kind: Kill, Node: node, At: at})
			at += d.duration(choose(d.Rand, 100, 500, 1000))
		}
		return out
	}},
	{"unrest", "leaders are cut off one after the other, each for a moment", func(d faultGen) (out []Fault) {
		at := d.when()
		for range d.Intn(12) {
			out = append(out, Fault{
				Kind: CutLeader, At: at, For: d.duration(choose(d.Rand, 100, 500)), Arg: int64(d.Intn(d.k.Buckets)),
			})
			at += d.duration(choose(d.Rand, 100, 500, 1000))
		}
		return out
	}},
	{"echoes", "a node dies again and again, and hears what was sent in its last life, or is heard",
		func(d faultGen) (out []Fault) {
			node := d.Intn(d.k.NodeCount())
			at := actor.Second + d.duration(2000)
			life := d.Range(200, 1000)
			for i := range d.Intn(6) {
				if i == 0 {
					out = append(out, Fault{
						Kind: LinkEcho, Node: node, At: at, For: actor.Instant(life*6) * actor.Millisecond,
						Arg: int64(life + d.Range(-100, 100)),
					})
				}
				at += actor.Instant(life) * actor.Millisecond
				out = append(out, Fault{Kind: Kill, Node: node, At: at})
			}
			return out
		}},
	{"forgotten", "a node loses entries that only the leader has, too, and the leader is cut off",
		func(d faultGen) []Fault {
			out := d.upTo(2, func() Fault {
				return Fault{
					Kind: Amnesia, At: actor.Second + d.duration(2000), For: d.duration(choose(d.Rand, 1000, 5000)),
					Arg: int64(d.Intn(d.k.Buckets)),
				}
			})
			if len(out) > 0 && d.Chance(1, 12) { // no timer may end the wait for it
				out[0].At, out[0].For = d.afterRush(), LongAbsence
			}
			return out
		}},
	{"blackout", "all nodes lose power at once", func(d faultGen) (out []Fault) {
		for range d.Intn(3) {
			at := d.when()
			for n := range d.k.NodeCount() {
				out = append(out, Fault{Kind: Power, Node: n, At: at, Cut: d.cut()})
			}
		}
		return out
	}},
	{"deposed", "a leader is cut off with clients that want the same as others, and hears late what was sent to it before",
		func(d faultGen) []Fault {
			return d.upTo(2, func() Fault {
				return Fault{
					Kind: Depose, At: d.afterRush(), For: 150*actor.Millisecond + d.duration(choose(d.Rand, 100, 750)),
					Arg: int64(d.Intn(d.k.Buckets)), Drop: d.Chance(1, 4),
				}
			})
		}},
	{"relived", "a node starts again and hears only what was sent in its last life", func(d faultGen) []Fault {
		node := d.Intn(d.k.NodeCount())
		bucket := int64(d.Intn(d.k.Buckets))
		at := d.afterRush()
		gone := d.duration(300)
		life := gone + d.duration(600) + 200*actor.Millisecond
		if d.Chance(1, 3) {
			return nil
		}
		out := []Fault{
			{Kind: Rivalry, Node: node, At: at, For: life, Arg: bucket},
			{Kind: Rivalry, Node: node, At: at + life, For: life, Arg: bucket},
			{Kind: LinkEcho, Node: node, At: at, For: life, Arg: int64(life / actor.Millisecond)},
			{Kind: Down, Node: node, At: at, For: gone},
			{Kind: Down, Node: node, At: at + life, For: gone},
		}
		for other := range d.k.NodeCount() { // what is new is lost, what comes again is not
			if other != node {
				out = append(out, Fault{Kind: LinkCut, Node: other, To: node, At: at + life, For: life})
			}
		}
		return out
	}},
	{"reinstated", "a leader is cut off, leads again, and hears then what was sent to it the first time",
		func(d faultGen) []Fault {
			bucket, at := d.Intn(d.k.Buckets), d.afterRush()
			again := d.duration(1500) + 3400*actor.Millisecond // leadership goes back after some seconds
			if d.Chance(1, 3) {
				return nil
			}
			node, short := bucket%d.k.NodeCount(), 300*actor.Millisecond
			return []Fault{
				{Kind: Rivalry, Node: node, At: at, For: short, Arg: int64(bucket)},
				{Kind: LinkEcho, Node: node, At: at, For: short, Arg: int64(again / actor.Millisecond)},
				{Kind: Depose, At: at + short, For: short, Arg: int64(bucket), Drop: true},
				{Kind: Rivalry, Node: node, At: at + again, For: 2 * short, Arg: int64(bucket)},
			}
		}},
}

// drawClusterFaults adds faults that only a cluster has. Latent ones strike the node whose disk the plan corrupts.
func (p *Plan) drawClusterFaults(d faultGen, corrupt int) {
	for _, class := range clusterClasses {
		keep := d.Chance(1, 2)
		for _, f := range class.draw(d) {
			if f.Kind == Amnesia {
				f.Node = corrupt
			}
			f.Class = class.Name
			if keep || p.Mode == "all" {
				p.Faults = append(p.Faults, f)
			}
		}
	}
}
