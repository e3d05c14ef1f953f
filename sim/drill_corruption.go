package sim

import (
	"slices"

	"sierradb/core/actor"
	"sierradb/sim/internal/model"
	"sierradb/sim/internal/workload"
	"sierradb/sim/internal/world"
)

// These drills corrupt entries that they have appended themselves, and read them by id alone. So no other read can find
// the corruption first.

// corruptAdjacent corrupts adjacent entries on a node that serves. It returns false when the run is over.
func (w *runner) corruptAdjacent(c *world.Client) bool {
	m, bucket := w.AnyMachine(), w.Knobs.Buckets-1
	records, ok := w.appendEach(c, bucket, 6)
	w.AwaitLeaders()
	if !ok || w.Over() {
		return false
	}
	for _, f := range m.Disk.Log(bucket) {
		if !f.Packed && slices.ContainsFunc(records, func(r *model.Record) bool { return r.Index == f.Entry.Index }) {
			w.flipBitOf(m, f)
		}
	}
	return w.readUntilRepaired(c, m, bucket, records)
}

// loseReplacement brings a replaced entry back on a node that serves. It returns false when the run is over.
func (w *runner) loseReplacement(c *world.Client) bool {
	m, bucket := w.AnyMachine(), w.Rand.Intn(w.Knobs.Buckets)
	records, ok := w.appendEach(c, bucket, 1)
	w.AwaitLeaders()
	if !ok || w.Over() {
		return false
	}
	for _, f := range m.Disk.Log(bucket) {
		if f.Entry.Index == records[0].Index {
			m.Corrupter.ExposeReplaced(f)
		}
	}
	return w.readUntilRepaired(c, m, bucket, records)
}

// corruptPacked corrupts a segment that all nodes have compacted, on a node that serves. It returns false when the run
// is over.
func (w *runner) corruptPacked(c *world.Client) bool {
	if !w.Knobs.Deletes() {
		return true
	}
	m, bucket := w.AnyMachine(), w.Rand.Intn(w.Knobs.Buckets)
	erased, ok := w.eraseNew(c, bucket)
	if !ok {
		return false
	}
	w.corruptBlock(m, bucket, erased.Index)
	m.Evict(bucket, erased)
	return w.readUntilRepaired(c, m, bucket, []*model.Record{erased})
}

// misplaceEntry lets a node start with an entry that stands in the place of the next one, in some runs. It returns
// false when the run is over.
func (w *runner) misplaceEntry(c *world.Client) bool {
	if w.Rand.Chance(2, 3) {
		return true
	}
	m, bucket := w.AnyMachine(), w.Rand.Intn(w.Knobs.Buckets)
	records, ok := w.appendEach(c, bucket, 6)
	w.AwaitLeaders()
	if !ok || w.Over() {
		return false
	}
	m.Kill("to misplace an entry")
	m.Corrupter.MisplaceEntry(bucket, records[0].Index, records[1].Index)
	m.Boot()
	return w.AwaitStart() && w.readUntilRepaired(c, m, bucket, records)
}

// corruptTwoNodes corrupts different entries on two of three nodes, while the third node has only the first of those
// entries. Each entry has an intact replica, which no repair may destroy. It returns false when the run is over.
func (w *runner) corruptTwoNodes(c *world.Client) bool {
	if len(w.Machines) != 3 {
		return true
	}
	bucket := w.Rand.Intn(w.Knobs.Buckets)
	shared, ok := w.appendEach(c, bucket, 1)
	w.AwaitLeaders()
	if !ok || w.Over() {
		return false
	}
	lagging := w.NextMember(w.LeaderOf(bucket), w.Rand.Range(1, 2))
	first, second := w.NextMember(lagging, 1), w.NextMember(lagging, 2)
	lagging.Kill("so that it misses entries")
	later, ok := w.appendEach(c, bucket, 6)
	w.Pass(2 * actor.Second) // both nodes note that all of it is committed
	if !ok || w.Over() {
		return false
	}
	first.Kill("to corrupt two of its entries")
	second.Kill("to corrupt another entry")
	first.Corrupter.CorruptEntries(bucket, shared[0].Index, later[0].Index)
	second.Corrupter.CorruptEntries(bucket, later[2].Index)
	w.Counters.Add("clusters with two corrupt nodes", 1)
	lagging.Boot()
	first.Boot()
	w.Pass(world.Choose(w.Rand, 0, 3*actor.Second, 3*actor.Second)) // the first one finds only the node that lags
	second.Boot()
	return w.AwaitStart() && w.readUntilRepaired(c, first, bucket, []*model.Record{shared[0], later[0]}) &&
		w.readUntilRepaired(c, second, bucket, later)
}

// appendEach appends events to a bucket, each in an entry of its own.
func (w *runner) appendEach(c *world.Client, bucket, count int) (records []*model.Record, ok bool) {
	for range count {
		req := appendSecret(&c.Gen, bucket)
		if !w.Insist(c, req) {
			return nil, false
		}
		records = append(records, req.Append.Landed[0])
	}
	return records, true
}

// readUntilRepaired asks a node for events by their ids, and waits until it has repaired what that finds.
func (w *runner) readUntilRepaired(c *world.Client, m *world.Machine, bucket int, records []*model.Record) bool {
	c.Disconnect()
	c.At = m.Index
	for _, r := range records {
		if !w.Insist(c, workload.DrawGet(&c.Gen, r.ID)) {
			return false
		}
	}
	return w.demandRepair(m, bucket, func() bool {
		m.Disk.Review()
		return !m.Disk.IsCorrupt(bucket)
	})
}
