package plan

import "sierradb/core/actor"

// Plans in which clients delete.

// CompactionPhase is how long faults strike at least in such a run: compactions begin when most clients have finished.
const CompactionPhase = 4 * actor.Second

// recognizedPayload is enough bytes for a payload to be recognized in a file.
const recognizedPayload = 40

// Deletes says whether clients delete events and set retention policies.
func (k *Knobs) Deletes() bool { return k.SweepAfter > 0 }

// drawDeletions lets the clients of a third of the runs delete. In the others those commands are only sent malformed.
func (k *Knobs) drawDeletions(r *actor.Rand, shares []Share) {
	if r.Chance(1, 3) {
		k.SweepAfter = choose(r, 200*actor.Millisecond, 3*actor.Second, 3600*actor.Second)
		k.KeepEvery = choose(r, actor.Second, 4*actor.Second)
		k.PayloadMax = max(k.PayloadMax, recognizedPayload)
		k.PlainSegments = choose(r, 0, 0, 1, 2)
		return
	}
	for i, share := range shares {
		if share.Deletes {
			k.Weights[i] = 0
		}
	}
}

// compactionClass has the faults that only such a run has.
var compactionClass = FaultClass{"in-sweep", "a crash or an error at the n-th file operation of all sweeps of a node",
	func(d faultGen) []Fault {
		return d.upTo(6*min(3, d.k.NodeCount()), func() Fault {
			f := Fault{Node: d.Intn(d.k.NodeCount()), InSweep: true, Op: d.Range(1, choose(d.Rand, 25, 100))}
			f.Kind = choose(d.Rand, PowerAtOp, PowerAtOp, KillAtOp, WriteError, ReadError)
			if f.Kind == PowerAtOp {
				f.Cut = d.cut()
			}
			if faultKinds[f.Kind].killsProcess {
				f.Where = choose(d.Rand, "before", "mid", "after")
			}
			return f
		})
	}}

// drawCompactionFaults adds these.
func (p *Plan) drawCompactionFaults(d faultGen) {
	if p.Mode == "calm" || p.Mode == "swarm" && d.Chance(1, 4) {
		return
	}
	for _, f := range compactionClass.draw(d) {
		f.Class = compactionClass.Name
		p.Faults = append(p.Faults, f)
	}
}
