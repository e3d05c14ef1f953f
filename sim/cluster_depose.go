package sim

import (
	"sierradb/core/actor"
	"sierradb/sim/plan"
)

// depose cuts a leader off while clients on both sides want the same streams.
//
// First it only hears nothing any more: what it proposes is stored by the others, and it does not know. Then
// the connections break, the others elect, and go on. At last, before it hears of a new term, the answers arrive that
// were under way.
func (w *World) depose(f *plan.Fault) {
	bucket := int(f.Arg) % len(w.model.buckets)
	leaders := w.model.buckets[bucket].leaders
	if len(leaders) == 0 {
		return
	}
	old := w.machines[leaders[len(leaders)-1].node]
	const after = 50 * actor.Millisecond
	until := w.sched.Now() + f.For
	w.logf("node %d, which leads bucket %d, hears nothing, and is cut off then for %s", old.index, bucket, seconds(f.For))
	for _, o := range w.machines {
		switch {
		case o == old:
		case f.Drop:
			w.net.Cut(o.index, old.index, until+after)
		default:
			w.net.Clog(o.index, old.index, until)
		}
	}
	w.takeSides(old.index, bucket, f.For+2*after)
	w.compete(true, 4, f.For/16, (*Gen).appendShared, (*Gen).appendTooEarly)
	w.sched.After(f.For/8, func() {
		if w.healed {
			return
		}
		w.net.Isolate(old.index, until+after)
		for _, o := range w.machines {
			if o != old {
				o.losePeer(old)
			}
		}
		w.compete(false, 6, f.For/2, (*Gen).appendShared)
	})
	w.sched.After(f.For*5/8, func() { w.compete(true, 4, f.For/4, (*Gen).appendShared) })
}
