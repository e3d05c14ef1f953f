package sim

import (
	"bytes"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/inspect"
	"sierradb/core/segment"
	"sierradb/sim/plan"
	"sierradb/vfs"
)

// A replica that damage has hit at the end of its log may take that for a crash and cut it
// (docs/format.md, 8). It has then forgotten what it had confirmed to its leader, and goes on with
// amnesia (node/replica). Without that, or if it ends before the replica has asked enough others, it can
// help another one to lead that lags, and lacks committed entries. Nothing can be demanded of the cluster
// any more, and the run ends.

// noteWhole notes for each damaged bucket of a cluster's node the last entry that it would have without the damage, and
// whether its raft.state is lost: then the replica knows that it has forgotten something, however long nobody tells it
// what. That counts until a start serves the bucket: one that fails may have cut the log before.
func (m *machine) noteWhole() {
	if len(m.w.machines) == 1 {
		return
	}
	for i := range m.w.model.buckets {
		m.voteLost[i] = false
		if !m.disk.IsCorrupt(i) {
			continue
		}
		_, voted := m.disk.StateAtStart(i)
		m.voteLost[i] = !voted
		if log := m.disk.Log(i); len(log) > 0 {
			m.whole[i] = max(m.whole[i], log[len(log)-1].Entry.Index)
		}
	}
}

// noteForgotten notes which replicas have started without entries that they had before.
func (w *World) noteForgotten(m *machine) {
	for i := range w.knobs.Buckets {
		b, err := m.node.Store().Bucket(event.BucketID(i))
		if err != nil || m.isMending(i) {
			continue
		}
		whole := m.whole[i]
		m.whole[i] = 0
		if b.Frozen() != nil || b.LastIndex() >= whole {
			continue
		}
		m.logf("bucket %d has forgotten the entries from %d to %d: damage looked like a crash", i, b.LastIndex()+1, whole)
		m.hasForgotten[i] = true
		// An amnesia of an earlier term does not cover what it has confirmed since.
		if st := b.HardState(); !m.voteLost[i] && (st.Amnesia == 0 || st.Amnesia != st.Term) {
			w.giveUp()
			return
		}
	}
}

// noteAmnesia is called when a replica begins to ask what it has forgotten, and when it goes on as usual.
func (w *World) noteAmnesia(m *machine, f *event.Amnesia) {
	if !f.Over {
		m.logf("bucket %d asks the others what it has forgotten", f.Bucket)
		m.amnesias++
		return
	}
	m.logf("bucket %d knows what it had forgotten", f.Bucket)
	m.amnesias--
	m.amnesiaOverAt = w.sched.Now()
	if m.hasForgotten[f.Bucket] && !f.Known && !m.voteLost[f.Bucket] {
		m.logf("bucket %d has found nobody who knows what it has forgotten", f.Bucket)
		w.giveUp()
	}
	m.hasForgotten[f.Bucket] = false
}

func (w *World) giveUp() {
	w.counters.Add("runs given up", 1)
	w.givenUp = true
}

// forget damages the last entries of a bucket on this node. Before, the other followers don't hear from the leader for
// a while, so that this one is needed for each acknowledgement. Afterwards the leader is cut off: the others must
// elect without what it alone has.
func (m *machine) forget(f *plan.Fault) {
	w := m.w
	i, leader := w.ledByOther(m, int(f.Arg))
	if i < 0 {
		return
	}
	life := m.process.Life
	alone := f.For / 4
	w.linksBrokenUntil = max(w.linksBrokenUntil, w.sched.Now()+alone+f.For)
	for _, o := range w.machines {
		if o != m && o.index != leader {
			w.net.Cut(leader, o.index, w.sched.Now()+alone)
		}
	}
	w.sched.After(alone, func() {
		if w.healed || w.violation != nil || m.process.Life != life || !m.process.Alive() {
			return
		}
		m.kill("to forget")
		m.disk.PowerCut(m.rand, vfs.CutLosesAll) // raft.state may name the last entries
		if log := m.disk.Log(i); len(log) > 0 {
			last := log[len(log)-1].Entry.Index
			m.damageEnd(i, last-min(last, m.rand.Uint64n(3)))
		}
		w.net.Isolate(leader, w.sched.Now()+f.For)
		m.rebootIn(actor.Instant(m.rand.Uint64n(uint64(50 * actor.Millisecond))))
	})
}

// ledByOther returns a bucket that another machine leads, and which, or -1. It looks from a bucket on.
func (w *World) ledByOther(m *machine, from int) (bucket, leader int) {
	for n := range w.model.buckets {
		i := (from + n) % len(w.model.buckets)
		if l := w.model.buckets[i].leaders; len(l) > 0 && l[len(l)-1].node != m.index {
			return i, l[len(l)-1].node
		}
	}
	return -1, 0
}

// damageEnd destroys the frames of a bucket's log from an entry on, as far as they are in plain files.
func (m *machine) damageEnd(bucket int, from uint64) {
	leavesZeros := m.rand.Chance(1, 2) // as if it had never been written
	for _, f := range m.disk.Log(bucket) {
		if f.Entry.Index >= from && !f.Packed {
			m.spoil(f.File, f.Offset, f.Size, leavesZeros, "the end of a log is damaged")
		}
	}
}

// damageState destroys a bucket's raft.state.
func (m *machine) damageState(bucket int) {
	m.spoil(inspect.StatePath(event.BucketID(bucket)), 0, segment.StateSize, false, "raft.state is damaged")
}

// spoil flips all bits of a part of a file, or leaves only zeros there.
func (m *machine) spoil(name string, off, size int64, leavesZeros bool, why string) {
	data, err := m.disk.ReadFile(name)
	if err != nil {
		panic("sim: " + err.Error())
	}
	wrong := bytes.Clone(data[off:min(int64(len(data)), off+size)])
	for i := range wrong {
		if wrong[i] ^= 0xff; leavesZeros {
			wrong[i] = 0
		}
	}
	m.disk.Damage(name, off, wrong, why)
}
