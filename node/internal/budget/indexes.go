package budget

import (
	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/fact"
	"sierradb/core/status"
	"sierradb/internal/base/shares"
	"sierradb/node/replica"
)

// indexMemory counts the memory that follows the data, and that no refusal of the pool can bound: indexes and
// deletions. It asks the replicas for their size now and then.
type indexMemory struct {
	limit   int64   // of the process, without what is outside the limit
	tables  int64   // the fixed part for indexes
	indexes []int64 // in bytes, by bucket

	deletions *deletion.Memory // which indexes includes
	part      *shares.Part     // of deletions
	// partMax is the most that deletions take of the pool. Their own limit may follow the machine, and exceed the pool.
	partMax int64
}

const (
	// surveyEvery is how often replicas are asked.
	surveyEvery = 10 * actor.Second
	// surveyToken identifies the timer for it.
	surveyToken = 1
)

func newIndexMemory(o *Options) indexMemory {
	d := &o.Division
	return indexMemory{
		limit: d.Limit, tables: d.Tables, indexes: make([]int64, o.Buckets), deletions: o.Deletions,
		part: o.Pool.Part(shares.Lasting, 0), partMax: min(d.Limit/shares.Deletions, d.Pool),
	}
}

// countDeletions tells the pool what deletions take now.
func (x *indexMemory) countDeletions() { x.part.Set(min(x.deletions.Taken(), x.partMax)) }

// indexSum returns what the indexes and deletions of all buckets take.
func (x *indexMemory) indexSum() (sum int64) {
	for _, n := range x.indexes {
		sum += n
	}
	return sum
}

// observe reports how much the process may need: the limit, and what indexes and deletions have outside it. With a
// lower limit, the Go runtime would spend its time collecting garbage.
func (x *indexMemory) observe(env *actor.Env) {
	deletions := x.deletions.Taken()
	outside := max(x.indexSum()-deletions-x.tables, 0) + max(deletions-x.partMax, 0)
	f := fact.MemoryNeeded{Bytes: x.limit + outside, Limit: x.limit, Indexes: x.indexSum()}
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

// answered takes the answer of one replica.
func (x *indexMemory) answered(env *actor.Env, s *status.BucketState) {
	x.indexes[s.Bucket] = s.IndexBytes
	x.observe(env)
}
