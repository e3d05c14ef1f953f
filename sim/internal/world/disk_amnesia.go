package world

import (
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/internal/recovery/inspect"
	"sierradb/sim/plan"
	"sierradb/vfs"
)

// A replica that corruption has hit at the end of its log may take that for a crash and cut it
// (docs/internals/format.md, 8). That is amnesia: the replica has lost what it had confirmed to its leader, and must
// not help one to lead that lacks committed entries.

// keepNotes makes the unsynced notes in raft.state durable, as the kernel may at any time. It comes before each fault
// that can erase a synced write without a trace. A power cut that took the notes as well, while the only other holder
// is away, would be outside the fault model.
func (cr *Corrupter) keepNotes() {
	for b := 0; len(cr.m.World.Machines) > 1 && b < cr.Knobs.Buckets; b++ {
		if f, err := cr.m.Disk.Open(inspect.StatePath(event.BucketID(b)), vfs.Write); err == nil {
			_, _ = f.Sync(), f.Close() // nothing injects errors here
		}
	}
}

// causeAmnesia corrupts the last entries of a bucket on this node. Before, the other followers don't hear from the
// leader for a while, so that this one is needed for each acknowledgement. Afterwards the leader is cut off: the others
// must not elect without what it alone has.
func (cr *Corrupter) causeAmnesia(f *plan.Fault) {
	m, w := cr.m, cr.m.World
	i, leader := w.ledByOther(m, int(f.Arg))
	if i < 0 {
		return
	}
	life, alone := m.Process.Life, min(f.For/4, actor.Second)
	for _, o := range w.Machines {
		if o != m && o.Index != leader {
			w.Net.Cut(leader, o.Index, cr.Sched.Now()+alone)
		}
	}
	w.AppendOnce(w.Machines[leader], i)
	cr.Sched.After(alone, func() {
		if w.Healed || w.Violation != nil || m.Process.Life != life || !m.Process.Alive() {
			return
		}
		m.Kill("to forget")
		leavesZeros := m.Rand.Chance(1, 3) // as if it had never been written
		if leavesZeros {
			cr.keepNotes()
		}
		if m.Rand.Chance(2, 3) {
			m.LoseUnsynced() // raft.state may name the last entries
		}
		if log := m.Disk.Log(i); len(log) > 0 {
			last := log[len(log)-1].Entry.Index
			cr.CorruptEnd(i, last-min(last, m.Rand.Uint64n(3)), leavesZeros)
		}
		w.Net.Isolate(leader, cr.Sched.Now()+f.For-alone)
		m.RebootIn(actor.Instant(m.Rand.Uint64n(uint64(50 * actor.Millisecond))))
	})
}

// ledByOther returns a bucket that another machine leads, and which, or -1. It looks from a bucket on.
func (w *World) ledByOther(m *Machine, from int) (bucket, leader int) {
	for n := range w.Model.Buckets {
		i := (from + n) % len(w.Model.Buckets)
		if l := w.Model.Buckets[i].Leaders; len(l) > 0 && l[len(l)-1].Node != m.Index {
			return i, l[len(l)-1].Node
		}
	}
	return -1, 0
}
