package node

import (
	"sierradb/core"
	"sierradb/core/event"
	"sierradb/internal/base/shares"
	"sierradb/node/internal/budget"
)

// QueueCopies is how often an append is in memory while a replica has it.
const QueueCopies = shares.QueueCopies

// divideMemory makes the pool of a node whose memory is limited. tune may be nil.
func (n *Node) divideMemory(tune func(*shares.Division)) {
	o := &n.o
	if o.Memory == 0 {
		return
	}
	n.division = shares.Needs{
		Memory: o.Memory, Buckets: o.Buckets, HasArchive: o.Archive != nil, Program: o.MemoryReserved,
		Budget: o.MemoryLentMin,
	}.Divide()
	if tune != nil {
		tune(&n.division)
	}
	store, least := n.store, n.division.Cache
	// A cache that filled the pool would leave so little room for garbage that the collector took half of the time.
	n.pool = shares.NewPool(n.division.Pool, func(left int64) { core.ResizeCaches(store, least+left*2/3) })
	n.queues = make(map[event.BucketID]*shares.Part)
	for b := range o.Buckets {
		n.queues[event.BucketID(b)] = n.pool.Part(shares.Queued, n.division.Queue)
	}
}

// MemoryBudget is the actor that lends memory to sessions. What a session needs for small commands is its own
// (commands.Options.FreeBytes). It borrows more for a long command, a long reply or a long pipeline.
type MemoryBudget = budget.MemoryBudget

func newMemoryBudget(n *Node) *MemoryBudget { return budget.New(n.budgetOptions()) }

func (n *Node) budgetOptions() budget.Options {
	return budget.Options{
		Buckets: n.o.Buckets, Division: n.division, Pool: n.pool, Deletions: n.store.DeletionMemory(),
		FramesMax: n.framesLimit(), SubscriptionsMax: max(n.o.Memory, shares.MemoryMin) / shares.Subscriptions,
	}
}

// framesFree is how many bytes of events from other nodes are in the price of a connection.
const framesFree = 8 << 10

// framesLimit returns how many bytes of other nodes' events all sessions may keep. They are part of the least budget.
func (n *Node) framesLimit() int64 {
	if n.o.Memory == 0 {
		return shares.MemoryMin / shares.Fetched
	}
	return min(max(n.o.Memory, shares.MemoryMin)/shares.Fetched, n.division.Budget/2)
}

// bucketShare returns what each bucket gets of a share of Memory, or 0 if that is not limited.
func (o Options) bucketShare(share, least int64) int64 {
	if o.Memory == 0 {
		return 0
	}
	return shares.PerBucket(o.Memory, share, o.Buckets, least)
}

// MemoryPool returns the pool of [Options.Memory], or nil if that is not limited. The simulator checks it.
func (n *Node) MemoryPool() *shares.Pool { return n.pool }

// ConnectionMemory returns a new account for the connections of a server, or nil if memory is not limited. Package tcp
// counts its connections there.
func (db *DB) ConnectionMemory() *shares.Part {
	return db.node.pool.Part(shares.Lasting, db.node.division.Connections)
}
