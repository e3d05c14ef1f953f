package router

import (
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/internal/await"
	"sierradb/node/replica"
)

// tasks is the part of a router that runs deletions, their listings, and the operators' commands for groups.
type tasks struct {
	awaited   []awaited
	completed *event.Query // by the task that has just been resumed; a task that never waited could not return it
}

// awaited is an append or a query that a task has made. Unlike a lookup, it has no field for its owner.
type awaited struct {
	task   *await.Task
	append *event.Append
	query  *event.Query
}

// resumeTask gives a task an answer, and returns the query that this completes, or nil.
func (r *Router) resumeTask(env *actor.Env, k *await.Task, answer any) (q *event.Query) {
	k.Resume(env, answer)
	if r.groups != nil {
		r.beginGroupCall(env)
	}
	q, r.completed = r.completed, nil
	return q
}

// passToOwner takes every request that is done. It returns a request of the session unchanged. Any other one resumes
// its task, which may complete a query of the session.
func (r *Router) passToOwner(env *actor.Env, a *event.Append, q *event.Query) (*event.Append, *event.Query) {
	i := slices.IndexFunc(r.awaited, func(w awaited) bool { return w.append == a && w.query == q })
	if i < 0 {
		return a, q
	}
	k := r.awaited[i].task
	r.awaited = slices.Delete(r.awaited, i, i+1)
	return nil, r.resumeTask(env, k, a)
}

func (r *Router) awaitQuery(k *await.Task, q *event.Query) error {
	r.awaited = append(r.awaited, awaited{task: k, query: q})
	r.Query(k.Env, q)
	k.Next()
	return q.Err
}

func (r *Router) awaitLookup(k *await.Task, s event.Selection, b event.BucketID) *replica.Lookup {
	r.sendLookup(k.Env, &replica.Lookup{Owner: k, Selection: s}, b)
	return k.Next().(*replica.Lookup)
}

// askEverywhere sends a lookup to each bucket, and returns how many answers the task has to take.
func (r *Router) askEverywhere(k *await.Task, s event.Selection) int {
	for b := range r.o.Buckets {
		r.sendLookup(k.Env, &replica.Lookup{Owner: k, Selection: s}, event.BucketID(b))
	}
	return r.o.Buckets
}
