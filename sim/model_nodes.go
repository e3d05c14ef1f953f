package sim

import (
	"cmp"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/home"
	"sierradb/sim/damage"
)

// nodeLog is what one node shows of the log of a bucket.
type nodeLog struct {
	next  uint64          // index of the next entry that this life must state
	seen  []actor.Instant // when each entry was first visible there, in any life
	steps []uint64        // when each entry became visible in this life

	loss *damage.Loss // what damage on the disk of the node may cost

	id            uint64 // of the node's copy in its Raft group
	away, wasAway bool   // other nodes serve its sessions, or did so in this life

	syncFailed bool // in this life: no entry may become visible any more
	// unwritten is the first entry of a sync that failed for a shortage, while that was neither cut off nor written again.
	unwritten uint64
}

// shown is the last entry that was visible on the node in any life.
func (n *nodeLog) shown() uint64 { return uint64(len(n.seen)) }

// show notes that all entries up to an index are visible.
func (n *nodeLog) show(index uint64, m *Model) {
	for n.shown() < index {
		n.seen = append(n.seen, m.lastVisibleAt)
	}
}

// visibleAt is how many entries were visible at a step of this life.
func (n *nodeLog) visibleAt(step uint64) uint64 {
	i, _ := slices.BinarySearch(n.steps, step+1)
	return uint64(i)
}

// visibleOn returns the records of a bucket that are visible on a node now. They are in the order
// of the log.
func (m *Model) visibleOn(node, bucket int, records []*Record) []*Record {
	b := m.buckets[bucket]
	if len(b.nodes) == 1 || b.nodes[node].away {
		return records
	}
	return recordsUpTo(records, b.nodes[node].next-1)
}

// recordsUpTo returns the records of the entries up to an index.
func recordsUpTo(records []*Record, index uint64) []*Record {
	i, _ := slices.BinarySearchFunc(records, index+1, func(r *Record, index uint64) int {
		return cmp.Compare(r.Index, index)
	})
	return records[:i]
}

// visibleSince is when a record was first visible on the machine's node. It must have been.
func (m *machine) visibleSince(r *Record) actor.Instant {
	log := m.log(m.w.model.bucketOf(r.Partition))
	if len(m.w.machines) == 1 || log.away || r.Index > log.shown() {
		return r.At
	}
	return log.seen[r.Index-1]
}

// noteSide notes who serves the sessions of the machine's node for a bucket.
func (m *machine) noteSide(bucket int, h *home.Home) {
	log := m.log(bucket)
	log.away, log.wasAway = h.Away(), log.wasAway || h.Away()
	if h.Replica() != nil {
		log.id = h.Replica().ID()
	}
}

// servers returns the machines whose disks may have served a request.
func (w *World) servers(req *Request) []*machine {
	m := req.Conn.machine
	for b := range w.model.buckets {
		if m.log(b).wasAway && req.concerns(w.model, b) {
			return w.machines
		}
	}
	return []*machine{m}
}

// beginLife is called when a node starts: it will state every log from the beginning.
func (m *Model) beginLife(node int) {
	for _, b := range m.buckets {
		n := b.nodes[node]
		n.next, n.syncFailed, n.unwritten, n.steps, n.away, n.wasAway = 1, false, 0, nil, false, false
	}
}

// leader is a replica that leads the bucket in one term.
type leader struct {
	node  int
	term  uint64
	first uint64 // index of the first entry of the term
	life  int    // of its process
	since actor.Instant
}

// lastLed is the highest term in which a replica has led, 0 if there was none.
func (b *bucketLog) lastLed() uint64 {
	if len(b.leaders) == 0 {
		return 0
	}
	return b.leaders[len(b.leaders)-1].term
}

// lead checks a replica that begins to lead. It may be elected late, when others lead in a higher term and have
// committed more.
func (m *Model) lead(node, life int, f *event.Leading, now actor.Instant) *Violation {
	b := m.buckets[f.Bucket]
	m.checked("one leader")
	for _, l := range b.leaders {
		if l.term == f.Term && l.node != node {
			return violated("one leader", "nodes %d and %d both lead bucket %d in term %d", l.node, node, f.Bucket, f.Term)
		}
	}
	b.leaders = append(b.leaders, leader{node, f.Term, f.First, life, now})
	slices.SortStableFunc(b.leaders, func(x, y leader) int { return cmp.Compare(x.term, y.term) })
	m.checked("D1 leaders")
	if len(b.nodes) == 1 && b.nodes[0].loss.Possible {
		return nil // [Model.Apply] judges what it has lost
	}
	for i := f.First; i <= uint64(len(b.entries)); i++ {
		if e := &b.entries[i-1]; e.term < f.Term && e.led < f.Term {
			return violated("D1 leaders",
				"node %d leads bucket %d in term %d from entry %d on, but entry %d of term %d was visible before: %s",
				node, f.Bucket, f.Term, f.First, i, e.term, m.describe(i, e.data))
		}
	}
	return nil
}
