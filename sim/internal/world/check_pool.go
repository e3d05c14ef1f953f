package world

import (
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/internal/base/shares"
	"sierradb/node"
	"sierradb/node/coordinator"
	"sierradb/node/gateway"
	"sierradb/node/replica"
	"sierradb/sim/internal/model"
)

// The pool of a simulated node is as small as its least memory budget, so that its takers compete for it.

// cacheFixed is the least size of the cache for index files.
const cacheFixed = 2 << 10

// tuneMemory is the node's Startup.TuneMemory.
func (w *World) tuneMemory(d *shares.Division) {
	d.Pool = w.Knobs.MemoryBudget
	d.ReadAhead = w.Knobs.MemoryBudget
	d.Queue = w.queueFixed()
	d.Cache = cacheFixed
}

// queueFixed returns the fixed memory of each queue. Only a queue that is small anyway needs the pool.
func (w *World) queueFixed() int64 {
	if w.Knobs.QueueBytes >= 1<<20 {
		return shares.QueueCopies * w.Knobs.QueueBytes
	}
	return w.Knobs.QueueBytes
}

// queueLimit returns the most bytes of appends in a queue that has the whole pool.
func (w *World) queueLimit() int64 {
	if m := w.Machines[0]; w.Knobs.MemoryBudget == 0 || len(m.Files) > 0 {
		return w.Knobs.QueueBytes
	}
	return min(w.Knobs.QueueBytes, (w.queueFixed()+w.Knobs.MemoryBudget)/shares.QueueCopies)
}

// checkPool checks the pool after a Step of the memory budget, when all other actors have ended their batches: it
// counts what its takers have, and the budget and the cache have no more than what they leave.
func (m *Machine) checkPool(b *node.MemoryBudget) *model.Violation {
	if m.Node == nil {
		return nil
	}
	w, pool := m.World, m.memoryPool()
	w.Checked("D7 memory")
	lasting, queued := b.Lasting(), int64(0)
	for i := range event.BucketID(w.Knobs.Buckets) {
		if c, ok := m.Process.Actor(coordinator.ID(i)).(*coordinator.Coordinator); ok {
			lasting += c.EventMemory()
		}
		if g, ok := m.Process.Actor(replica.ID(i)).(*gateway.Gateway); ok {
			queued += max(g.QueueMemory()-w.queueFixed(), 0)
		}
	}
	left, cached := max(pool.Size()-lasting-queued, 0), m.Node.Store().Cache().Bytes()
	switch {
	case pool.Used(shares.Lasting) != lasting || pool.Used(shares.Queued) != queued:
		return model.Violated("D7 memory", "the pool counts %d lasting and %d queued bytes, and its takers have %d and %d",
			pool.Used(shares.Lasting), pool.Used(shares.Queued), lasting, queued)
	case b.State().Budget > w.Knobs.MemoryBudget+left:
		return model.Violated("D7 memory", "the budget is %d bytes, with a fixed part of %d and %d left in the pool",
			b.State().Budget, w.Knobs.MemoryBudget, left)
	case cached > cacheFixed+max(left-pool.Used(shares.Lent), 0):
		return model.Violated("D7 memory", "the cache has %d bytes, with a fixed part of %d, %d left in the pool and %d lent",
			cached, cacheFixed, left, pool.Used(shares.Lent))
	}
	return nil
}

// groupsGranted is what two groups of a bucket may have however full the pool is: 16 events each, at 512 bytes, and as
// much again for replayed and parked events.
const groupsGranted = 2 * 2 * 16 * 512

// checkReadAhead checks that the groups of a bucket keep to the pool.
func (m *Machine) checkReadAhead(id actor.ID, c *coordinator.Coordinator) *model.Violation {
	if m.Node == nil || m.memoryPool() == nil {
		return nil
	}
	m.World.Checked("D7 memory")
	has, most := c.EventMemory(), m.memoryPool().Size()+groupsGranted
	m.World.Peak("bytes of the groups of a bucket, % of their bound", uint64(has), uint64(most))
	if has > most {
		return model.Violated("D7 memory", "the groups of %s have %d bytes of events, expected at most %d", id, has, most)
	}
	return nil
}

func (m *Machine) memoryPool() *shares.Pool {
	return m.Node.MemoryPool()
}
