package sim

import (
	"fmt"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/segment"
	"sierradb/sim/damage"
)

// mendedWithin is how long a node of a cluster may take to mend what a read found damaged.
const mendedWithin = 10 * actor.Second

// awaitMended waits until the nodes of a cluster have mended what they found damaged when they started.
func (w *World) awaitMended() {
	if len(w.machines) == 1 {
		return
	}
	hurt := func() int { return slices.IndexFunc(w.members, (*machine).isHurt) }
	w.runUntil(w.sched.Now()+serveMax, func() bool { return hurt() < 0 })
	if w.checked("D6 damage is mended"); hurt() >= 0 {
		w.violate(violated("D6 damage is mended", "node %d has not mended its buckets within %s, which all others have whole",
			w.members[hurt()].index, seconds(serveMax)))
	}
}

// loseVote damages raft.state of a node that is down. To replace it, the node has to hear from all others, one of which
// is cut off when it starts.
func (w *World) loseVote(c *Client) bool {
	if w.plan.Mode == "calm" || w.rand.Chance(1, 2) {
		return true
	}
	m, bucket := w.machines[c.at], w.rand.Intn(w.knobs.Buckets)
	if !m.holds(bucket) {
		return true
	}
	m.kill("to lose how it has voted")
	m.damageState(bucket)
	w.net.Isolate(w.nextMember(m, 1).index, w.sched.Now()+actor.Second)
	m.boot()
	w.counters.Add("votes lost", 1)
	return w.awaitStart()
}

// woundNode flips bits in the log of a node that serves. The first read of what is there finds that, and the node has
// to mend it with the help of the others, while it goes on.
func (w *World) woundNode(c *Client) bool {
	m, bucket := w.machines[c.at], w.rand.Intn(w.knobs.Buckets)
	if w.plan.Mode == "calm" || !m.holds(bucket) {
		return true
	}
	if w.knobs.Deletes() || w.hasGroups { // no read would find a wound in an event of the bucket's own
		return w.woundSwept(c, m, bucket)
	}
	log := m.disk.Log(bucket)
	first, length, wounds := w.rand.Intn(len(log)), w.rand.Range(1, 3), 0
	if w.rand.Chance(1, 4) {
		length *= 20
	}
	for _, f := range log[first:min(first+length, len(log))] {
		if f.Entry.Kind == segment.Transaction && f.Entry.Index <= m.served(bucket).Applied() {
			data, err := m.disk.ReadFile(f.File)
			if err != nil {
				panic("sim: " + err.Error())
			}
			at := f.Offset + int64(w.rand.Intn(segment.FrameHead+len(f.Entry.Data)))
			if m.disk.Damage(f.File, at, []byte{data[at] ^ 1<<w.rand.Intn(8)},
				fmt.Sprintf("a bit of entry %d flips", f.Entry.Index)) {
				wounds++
			}
		}
	}
	if wounds == 0 {
		return true
	}
	w.counters.Add("wounds", uint64(wounds))
	return w.awaitHealed(c, m, bucket, func() bool { return m.disk.IsRestored(bucket) })
}

// awaitHealed reads everything, and waits until a node has mended what that finds.
func (w *World) awaitHealed(c *Client, m *machine, bucket int, mended func() bool) bool {
	if !w.readEverything(c) {
		return false
	}
	for end := w.sched.Now() + mendedWithin; w.sched.Now() < end && !w.over() && !mended(); {
		w.pass(tick)
	}
	w.checked("D6 damage is mended")
	if w.violation == nil && !mended() {
		w.violate(violated("D6 damage is mended", "node %d has found damage in bucket %d, and has not mended it within %s",
			m.index, bucket, seconds(mendedWithin)))
	}
	return w.violation == nil
}

// woundSwept damages a segment that a node has swept, while the others find no room to do so. What it gets from them
// has the deleted event, and has to be swept again.
func (w *World) woundSwept(c *Client, m *machine, bucket int) bool {
	for _, o := range w.members {
		o.cannotSweep = o != m
	}
	secret := c.gen.appendSecret(bucket)
	if !w.insist(c, secret) || !w.insist(c, c.gen.understood("EERASE", secret.Append.Landed[0].ID.String())) {
		return false
	}
	erased := w.proofs[len(w.proofs)-1]
	if !w.awaitDone(c, erased, true, m) {
		return false
	}
	live := w.rand.Chance(1, 2)
	if !live {
		m.kill("to lose a block of a packed segment")
	}
	f := m.disk.Log(bucket)[secret.Append.Index-1]
	data, err := m.disk.ReadFile(f.File)
	if err != nil || !f.Packed {
		w.violate(violated("D11 swept", "node %d is done, and %s is not packed: %v", m.index, f.File, err))
		return false
	}
	at, size := damage.BlockOf(data, f.Offset)
	at += int64(w.rand.Intn(int(size)))
	m.disk.Damage(f.File, at, []byte{^data[at]}, "a byte of a packed segment is wrong") // one bit would need no help
	w.counters.Add("wounds of swept segments", 1)
	if live {
		m.evict(bucket, secret.Append.Landed[0])
	} else if m.boot(); !w.awaitStart() {
		return false
	}
	c.at = m.index
	if !w.awaitHealed(c, m, bucket, func() bool { m.disk.Review(); return !m.disk.IsCorrupt(bucket) }) ||
		!w.awaitDone(c, erased, false, m) {
		return false
	}
	for _, o := range w.members {
		o.cannotSweep = false
	}
	return w.awaitDone(c, erased, false, nil)
}

// evict makes the node forget the blocks that it has unpacked of the segment with an event.
func (m *machine) evict(bucket int, r *Record) {
	m.inspected = true
	defer func() { m.inspected = false }()
	at, found, err := m.served(bucket).Find(r.ID, r.Partition, false)
	if !found || at.Segment.Evict() != nil {
		m.w.violate(violated("I12 index", "node %d does not find %s: %v", m.index, r, err))
	}
}
