package checker

import (
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/internal/base/allowance"
	"sierradb/internal/base/lending"
	"sierradb/internal/base/shares"
	"sierradb/node"
	"sierradb/node/coordinator"
	"sierradb/node/gateway"
	"sierradb/node/replica"
	"sierradb/sim/internal/model"
	"sierradb/sim/plan"
)

// Memory checks the memory budget and the pool of a node ("D7 memory"). All clients together hold no more than the
// budget lends, and the pool counts exactly what its takers have.
//
// The pool of a simulated node is as small as its least memory budget, so that its takers compete for it.
type Memory struct {
	*Run
	m *Machine

	allowances allowances
	lent       int64 // within the memory budget, after its last Step
}

// NewMemory returns the checker for a machine.
func NewMemory(r *Run, m *Machine) *Memory { return &Memory{Run: r, m: m} }

// cacheFixed is the least size of the cache for index files.
const cacheFixed = 2 << 10

// Tune divides the memory as the checks expect. It is the node's Startup.TuneMemory.
func (ck *Memory) Tune(d *shares.Division) {
	d.Pool = ck.Knobs.MemoryBudget
	d.ReadAhead = ck.Knobs.MemoryBudget
	d.Queue = QueueFixed(ck.Knobs)
	d.Cache = cacheFixed
}

// QueueFixed returns the fixed memory of each queue. Only a queue that is small anyway needs the pool.
func QueueFixed(k *plan.Knobs) int64 {
	if k.QueueBytes >= 1<<20 {
		return shares.QueueCopies * k.QueueBytes
	}
	return k.QueueBytes
}

// CheckLoans checks the books of the memory budget after each of its Steps: only one session may have
// borrowed beyond the budget, and none that has ended may have anything.
func (ck *Memory) CheckLoans(b *node.MemoryBudget, ev *actor.Event) *model.Violation {
	ck.Checked("D7 memory")
	state := b.State()
	sum := b.Sum()
	beyond := b.Beyond()
	grown := state.Lent-beyond > ck.lent // else other takers of the pool may have grown into what was lent before
	ck.lent = state.Lent - beyond
	ck.Peak("memory lent, % of the budget", uint64(state.Lent-beyond), uint64(state.Budget))
	switch {
	case ev.Kind == lending.SessionEnded && b.Knows(ev.From):
		return model.Violated("D7 memory", "%s has ended, and still has a loan or waits for one", ev.From)
	case ev.Kind == lending.SessionEnded && b.HasAllowance(ev.From):
		return model.Violated("D7 memory", "%s has ended, and still has an allowance", ev.From)
	case sum != state.Lent:
		return model.Violated("D7 memory", "the budget counts %d bytes as lent, and its loans are %d",
			state.Lent, sum)
	case grown && state.Lent-beyond > state.Budget:
		return model.Violated("D7 memory", "%d bytes are lent and %d beyond the budget, which has %d",
			state.Lent-beyond, beyond, state.Budget)
	}
	return nil
}

// allowances is what a memory budget has allowed each session to keep of the events that other nodes have sent.
type allowances struct {
	budget  *node.MemoryBudget // of the present life
	granted map[actor.ID]int64
	sum     int64
}

// CheckAllowances checks a Step of the budget: it grants nothing while the others have its share, and a session
// holds no more than it was granted.
func (ck *Memory) CheckAllowances(b *node.MemoryBudget, ev *actor.Event) *model.Violation {
	a := &ck.allowances
	if a.budget != b {
		*a = allowances{budget: b, granted: make(map[actor.ID]int64)}
	}
	q, isRequest := ev.Body.(*allowance.Request)
	before, had := a.granted[ev.From]
	if isRequest || had && !b.HasAllowance(ev.From) {
		a.sum -= before
		delete(a.granted, ev.From)
	}
	if !isRequest {
		return nil
	}
	ck.Checked("D7 memory")
	others, share := a.sum, ck.Knobs.MemoryBudget/2
	a.granted[ev.From], a.sum = q.Granted, a.sum+q.Granted
	switch {
	case q.Held > before:
		return model.Violated("D7 memory", "%s holds %d bytes of other nodes' events, and was allowed %d", ev.From,
			q.Held, before)
	case q.Granted > 0 && (others >= share || q.Granted > max(share-others, q.Least)):
		return model.Violated("D7 memory", "%s is allowed %d bytes of other nodes' events, and the others have %d of %d",
			ev.From, q.Granted, others, share)
	}
	return nil
}

// CheckPool checks the pool after a Step of the memory budget, when all other actors have ended their batches: it
// counts what its takers have, and the budget and the cache have no more than what they leave.
func (ck *Memory) CheckPool(b *node.MemoryBudget) *model.Violation {
	m := ck.m
	if m.Node() == nil {
		return nil
	}
	pool := ck.memoryPool()
	ck.Checked("D7 memory")
	lasting, queued := b.Lasting(), int64(0)
	for i := range event.BucketID(ck.Knobs.Buckets) {
		if c, ok := m.Process.Actor(coordinator.ID(i)).(*coordinator.Coordinator); ok {
			lasting += c.EventMemory()
		}
		if g, ok := m.Process.Actor(replica.ID(i)).(*gateway.Gateway); ok {
			queued += max(g.QueueMemory()-QueueFixed(ck.Knobs), 0)
		}
	}
	left, cached := max(pool.Size()-lasting-queued, 0), m.Node().Store().Cache().Bytes()
	switch {
	case pool.Used(shares.Lasting) != lasting || pool.Used(shares.Queued) != queued:
		return model.Violated("D7 memory", "the pool counts %d lasting and %d queued bytes, and its takers have %d and %d",
			pool.Used(shares.Lasting), pool.Used(shares.Queued), lasting, queued)
	case b.State().Budget > ck.Knobs.MemoryBudget+left:
		return model.Violated("D7 memory", "the budget is %d bytes, with a fixed part of %d and %d left in the pool",
			b.State().Budget, ck.Knobs.MemoryBudget, left)
	case cached > cacheFixed+max(left-pool.Used(shares.Lent), 0):
		return model.Violated("D7 memory", "the cache has %d bytes, with a fixed part of %d, %d left in the pool and %d lent",
			cached, cacheFixed, left, pool.Used(shares.Lent))
	}
	return nil
}

// groupsGranted is what two groups of a bucket may have however full the pool is: 16 events each, at 512 bytes, and as
// much again for replayed and parked events.
const groupsGranted = 2 * 2 * 16 * 512

// CheckReadAhead checks that the groups of a bucket keep to the pool.
func (ck *Memory) CheckReadAhead(id actor.ID, c *coordinator.Coordinator) *model.Violation {
	if ck.m.Node() == nil || ck.memoryPool() == nil {
		return nil
	}
	ck.Checked("D7 memory")
	has, most := c.EventMemory(), ck.memoryPool().Size()+groupsGranted
	ck.Peak("bytes of the groups of a bucket, % of their bound", uint64(has), uint64(most))
	if has > most {
		return model.Violated("D7 memory", "the groups of %s have %d bytes of events, expected at most %d", id, has, most)
	}
	return nil
}

func (ck *Memory) memoryPool() *shares.Pool {
	return ck.m.Node().MemoryPool()
}
