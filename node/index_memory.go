package node

import (
	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/internal/allowance"
	"sierradb/internal/shares"
	"sierradb/node/replica"
)

// indexMemory tells the memory budget what is left for it. Indexes grow, so it asks the replicas
// for their size now and then.
type indexMemory struct {
	limit   int64 // Options.Memory
	fixed   int64 // of that, what is needed anyway, without indexes
	groups  int64 // the share of consumer groups
	lentMin int64
	indexes []int64 // in bytes, by bucket

	deletions     *deletion.Memory // which indexes includes
	subscriptions subscriptionMemory
	frames        allowance.Pool // that other nodes have sent
}

const (
	// surveyEvery is how often replicas are asked.
	surveyEvery = 10 * actor.Second
	// surveyToken identifies the timer for it.
	surveyToken = 1
	// QueueCopies is how often an append is in memory while a replica has it.
	QueueCopies = shares.QueueCopies
)

// init returns what may be lent before any index is known.
func (x *indexMemory) init(n *Node) (lent int64) {
	o := &n.o
	x.limit, x.lentMin = o.Memory, o.MemoryLentMin
	perBucket := o.bucketShare(shares.Feeds, shares.FeedBytesMin) + shares.QueueCopies*o.QueueBytes
	x.fixed = o.MemoryReserved + o.archiveMemory() + int64(o.Buckets)*perBucket
	x.groups = o.Memory / shares.Groups
	x.indexes = make([]int64, o.Buckets)
	return x.lent()
}

// sum returns what is not lent.
func (x *indexMemory) sum() int64 {
	return x.fixed + x.groups + x.subscriptions.sum + x.frames.Sum() + x.indexSum()
}

// indexSum returns what the indexes and deletions of all buckets take.
func (x *indexMemory) indexSum() (sum int64) {
	for _, n := range x.indexes {
		sum += n
	}
	return sum
}

func (x *indexMemory) lent() int64 { return max(x.limit-x.sum(), x.lentMin) }

// observe reports how much the process may need while so much may be lent. The share of groups is no reason to go
// beyond the limit: many nodes have none, and would fill it with garbage.
func (x *indexMemory) observe(env *actor.Env, lent int64) {
	f := event.MemoryNeeded{Bytes: max(x.limit, x.sum()-x.groups+lent), Limit: x.limit, Indexes: x.indexSum()}
	if x.deletions.IsFull(deletion.Trim) {
		f.DeletionsNeed = x.deletions.Needs()
	}
	env.Hooks.Observe(&f)
}

// ask asks the replicas.
func (x *indexMemory) ask(env *actor.Env) {
	for b := range x.indexes {
		env.Tell(replica.ID(event.BucketID(b)), actor.Event{Kind: replica.SurveyRequest, Body: new(replica.Survey)})
	}
	env.After(surveyEvery, surveyToken)
}

// answered takes the answer of one replica, and returns what may be lent now.
func (x *indexMemory) answered(env *actor.Env, s *event.BucketState) (lent int64) {
	x.indexes[s.Bucket] = s.IndexBytes
	lent = x.lent()
	x.observe(env, lent)
	return lent
}
