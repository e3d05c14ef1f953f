package plan

import (
	"slices"

	"sierradb/core/actor"
)

// Plans of clusters whose nodes have only some of the buckets, and come and go.

// spares is how many machines wait to join such a cluster.
const spares = 2

// drawSpread draws the settings that only such a cluster has.
func (k *Knobs) drawSpread(r *actor.Rand, replicas int) {
	each := k.Partitions / k.Buckets
	k.Copies, k.Spares, k.Buckets = replicas, spares, choose(r, 2, 2, 3, 4) // bucket 0 has more replicas than others
	k.Partitions = each * k.Buckets
	k.Founders = min(choose(r, 1, 3, 3, 5), k.Nodes-spares)
	k.Founders -= 1 - k.Founders%2
	k.RepairAfter = choose(r, 6*actor.Second, 12*actor.Second)
}

// soon draws when an operator does something, so that most of it is over while faults strike.
func (d faultGen) soon() actor.Instant { return d.duration(choose(d.Rand, 100, 3000, 12_000)) }

// plannedClasses are no faults: they are what an operator does with a cluster that is well. No request may fail by
// them.
var plannedClasses = []FaultClass{
	{"join", "a machine joins the cluster", func(d faultGen) []Fault {
		return d.upTo(d.k.Spares, func() Fault { return Fault{Kind: Join, At: d.soon()} })
	}},
	{"drain", "a node is drained and removed, or is given copies again", func(d faultGen) []Fault {
		return d.upTo(2, func() Fault {
			f := Fault{Kind: Drain, Node: d.Intn(d.k.NodeCount()), At: d.soon()}
			if d.Chance(1, 4) {
				f.For = d.duration(5000)
			}
			return f
		})
	}},
	{"factor", "another number of copies is wished for a while", func(d faultGen) []Fault {
		if d.Chance(2, 3) {
			return nil
		}
		return []Fault{{Kind: Factor, At: d.soon(), For: d.duration(15_000), Arg: choose[int64](d.Rand, 1, 5)}}
	}},
}

// spreadClasses are the faults that only such a cluster has.
var spreadClasses = []FaultClass{
	{"node-lost", "a machine is lost for good, with its disk", func(d faultGen) []Fault {
		return d.upTo(1, func() Fault {
			return Fault{Kind: Lose, Node: d.Intn(d.k.NodeCount()), At: d.soon(), For: choose(d.Rand, 0, d.duration(8000))}
		})
	}},
	{"in-move", "a node dies or is cut off just when a copy is made, gets or loses its vote, or is deleted",
		func(d faultGen) []Fault {
			return d.upTo(6, func() Fault {
				f := Fault{Kind: PowerInMove, Op: d.Range(1, choose(d.Rand, 10, 60)), Cut: d.cut()}
				if d.Chance(1, 2) {
					f.Kind = IsolateInMove
					f.Cut = ""
					f.For = d.duration(choose(d.Rand, 300, 5000))
				}
				return f
			})
		}},
	{"starved-copy", "a new copy gets no entries, or its node is cut off until the move is taken back",
		func(d faultGen) []Fault {
			return d.upTo(1, func() Fault {
				f := Fault{Kind: StarveReplica, Op: d.Range(1, 3), For: d.duration(3000)}
				f.Drop = d.Chance(1, 2)
				if f.Drop {
					f.For += d.k.RepairAfter
				}
				return f
			})
		}},
	{"full-at-join", "a machine joins while another one has no room to store the map", func(d faultGen) []Fault {
		if d.Chance(1, 2) {
			return nil
		}
		at := d.soon()
		return []Fault{{Kind: DiskFull, Node: d.Intn(d.k.NodeCount()), At: at, For: d.duration(3000)}, {Kind: Join, At: at}}
	}},
}

// drawSpreadFaults adds what an operator does, and the faults that go with it. What a majority has lost is gone for
// good, so it is the corrupt node that is lost, and a single replica is requested only if no disk has amnesia.
func (p *Plan) drawSpreadFaults(d faultGen, corrupt int) {
	for i, class := range slices.Concat(plannedClasses, spreadClasses) {
		keep := i < len(plannedClasses) || p.Mode == "all" || p.Mode == "swarm" && d.Chance(1, 2)
		for _, f := range class.draw(d) {
			if f.Kind == Lose && p.HasAmnesia() {
				f.Node = corrupt
			}
			f.Class = class.Name
			if keep {
				p.Faults = append(p.Faults, f)
			}
		}
	}
	p.keepLastReplicas()
}

// keepLastReplicas removes the faults that would let corruption strike the only replica of a bucket.
func (p *Plan) keepLastReplicas() {
	if p.Knobs.Copies == 1 { // runs of one node try what corruption does to an only replica
		p.Faults = slices.DeleteFunc(p.Faults, Fault.corrupts)
	}
	if p.HasAmnesia() {
		p.Faults = slices.DeleteFunc(p.Faults, func(f Fault) bool { return f.Kind == Factor && f.Arg == 1 })
	}
}
