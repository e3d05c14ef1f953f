package world

import (
	"bytes"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/segment"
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
func (m *Machine) keepNotes() {
	for b := 0; len(m.World.Machines) > 1 && b < m.World.Knobs.Buckets; b++ {
		if f, err := m.Disk.Open(inspect.StatePath(event.BucketID(b)), vfs.Write); err == nil {
			_, _ = f.Sync(), f.Close() // nothing injects errors here
		}
	}
}

// causeAmnesia corrupts the last entries of a bucket on this node. Before, the other followers don't hear from the
// leader for a while, so that this one is needed for each acknowledgement. Afterwards the leader is cut off: the others
// must not elect without what it alone has.
func (m *Machine) causeAmnesia(f *plan.Fault) {
	w := m.World
	i, leader := w.ledByOther(m, int(f.Arg))
	if i < 0 {
		return
	}
	life, alone := m.Process.Life, min(f.For/4, actor.Second)
	for _, o := range w.Machines {
		if o != m && o.Index != leader {
			w.Net.Cut(leader, o.Index, w.Sched.Now()+alone)
		}
	}
	w.AppendOnce(w.Machines[leader], i)
	w.Sched.After(alone, func() {
		if w.Healed || w.Violation != nil || m.Process.Life != life || !m.Process.Alive() {
			return
		}
		m.Kill("to forget")
		leavesZeros := m.Rand.Chance(1, 3) // as if it had never been written
		if leavesZeros {
			m.keepNotes()
		}
		if m.Rand.Chance(2, 3) {
			m.LoseUnsynced() // raft.state may name the last entries
		}
		if log := m.Disk.Log(i); len(log) > 0 {
			last := log[len(log)-1].Entry.Index
			m.CorruptEnd(i, last-min(last, m.Rand.Uint64n(3)), leavesZeros)
		}
		w.Net.Isolate(leader, w.Sched.Now()+f.For-alone)
		m.RebootIn(actor.Instant(m.Rand.Uint64n(uint64(50 * actor.Millisecond))))
	})
}

// AppendOnce lets a new client append to a bucket through a node, whether that works or not.
func (w *World) AppendOnce(m *Machine, bucket int) {
	if w.Plan.Script == nil {
		c := w.AddClient(m.Index)
		c.Queue = []*Request{c.Gen.AppendTo(c.Gen.SharedStream(bucket).ID, event.Expected{})}
		c.Wake(0)
	}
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

// CorruptEnd destroys the frames of a bucket's log from an entry on, as far as they are in plain files.
func (m *Machine) CorruptEnd(bucket int, from uint64, leavesZeros bool) {
	m.corruptFrames(bucket, func(index uint64) bool { return index >= from }, leavesZeros, "the end of a log is damaged")
}

// CorruptEntries destroys the frames of some entries of a node that is down, as far as they are in plain files.
func (m *Machine) CorruptEntries(bucket int, entries ...uint64) {
	m.corruptFrames(bucket, func(index uint64) bool { return slices.Contains(entries, index) }, false,
		"an entry is corrupted")
}

// MisplaceEntry moves the frame of an entry over that of a later one, as a misdirected write does, on a node that is
// down. It does nothing unless the frames have the same size and are in the same plain file.
func (m *Machine) MisplaceEntry(bucket int, entry, over uint64) {
	if m.Disk.IsCorrupt(-1) || m.redoJournal(nil) != nil {
		return
	}
	log := m.Disk.Log(bucket)
	from, to := log[entry-1], log[over-1]
	data, err := m.Disk.ReadFile(from.File)
	if err != nil || from.Packed || from.File != to.File || from.Size != to.Size {
		return
	}
	moved := bytes.Clone(data[from.Offset:][:from.Size])
	m.Spoil(from.File, from.Offset, from.Size, true, "a write is lost")
	m.injectStray(to.File, to.Offset, moved)
}

func (m *Machine) corruptFrames(bucket int, isHit func(index uint64) bool, leavesZeros bool, why string) {
	if m.Disk.IsCorrupt(-1) || m.SpaceShort || m.redoJournal(nil) != nil { // a redo would repair the corruption
		return
	}
	for _, f := range m.Disk.Log(bucket) {
		if isHit(f.Entry.Index) && !f.Packed {
			m.Spoil(f.File, f.Offset, f.Size, leavesZeros, why)
		}
	}
}

// CorruptState destroys a bucket's raft.state.
func (m *Machine) CorruptState(bucket int) {
	m.Spoil(inspect.StatePath(event.BucketID(bucket)), 0, segment.StateSize, false, "raft.state is damaged")
}

// Spoil flips all bits of a part of a file, or leaves only zeros there.
func (m *Machine) Spoil(name string, off, size int64, leavesZeros bool, why string) {
	data, err := m.Disk.ReadFile(name)
	if err != nil {
		panic("sim: " + err.Error())
	}
	wrong := bytes.Clone(data[off:min(int64(len(data)), off+size)])
	for i := range wrong {
		wrong[i] ^= 0xff
		if leavesZeros {
			wrong[i] = 0
		}
	}
	m.Disk.Inject(name, off, wrong, why)
}
