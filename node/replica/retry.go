package replica

import (
	"fmt"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/segment"
)

// answerRetry answers an append whose event ids are known (rule S13): with the first
// result if it is the same transaction, with a conflict otherwise. It reports whether
// the append was one.
func (r *Replica) answerRetry(env *actor.Env, q request) bool {
	t := &q.append.Transaction
	for i := range t.Events {
		if !t.Events[i].GivenID {
			continue
		}
		id := t.Events[i].ID
		if index, ok := r.uncommitted.ids[idRef{t.Partition, id}]; ok {
			r.retryOfUncommitted(env, q, &t.Events[i], index)
			return true
		}
		pos, ok, err := r.log.Find(id, t.Partition, false)
		if corrupt, _ := r.log.CorruptRange(t.Partition); err != nil && corrupt == nil {
			// With a corrupt range, the partition takes no appends: see evaluate.
			r.unreadable(env, err)
			r.replyAppend(env, q, fmt.Errorf("look for an earlier append of this event id: %w", err))
			return true
		}
		if ok {
			if conflict := r.retryOfCommitted(env, q, &t.Events[i], pos); conflict != nil {
				r.delayRefusal(env, q, conflict, 0)
			}
			return true
		}
	}
	return false
}

// retryOfUncommitted compares an append with one that is under way, and has the id of its event ev.
func (r *Replica) retryOfUncommitted(env *actor.Env, q request, ev *event.NewEvent, index uint64) {
	first := r.pendingAppend(index)
	if first == nil {
		// The first one timed out. What it holds is known again once it is committed.
		q.append.Repeated = true
		r.addWaiter(index, waiter{request: q, refusal: errReevaluate})
		return
	}
	if differs := compareWithPending(&q.append.Transaction, ev, &first.Transaction); differs != 0 {
		r.delayRefusal(env, q, &event.IDConflictError{ID: ev.ID, Differs: differs}, index)
		return
	}
	env.Hooks.Sometimes("replica: retry joins its original")
	q.append.First, q.append.Repeated = first.First, true
	q.append.Assigned = append(q.append.Assigned[:0], first.Assigned...)
	r.addWaiter(index, waiter{request: q})
}

// pendingAppend returns the append that made the entry at index, nil if it timed out.
func (r *Replica) pendingAppend(index uint64) *event.Append {
	if w := r.waiters.find(index); w != nil {
		return w.append
	}
	for _, w := range r.batch.waiters {
		if w.index == index {
			return w.append
		}
	}
	return nil
}

// retryOfCommitted answers an append that is in the log already. If another transaction has the id of its event
// ev, it returns the refusal instead.
func (r *Replica) retryOfCommitted(env *actor.Env, q request, ev *event.NewEvent, pos segment.Position) error {
	a := q.append
	stored, err := r.transactionWith(ev.ID, a.Transaction.Partition, pos)
	if err != nil {
		r.unreadable(env, err)
		r.replyAppend(env, q, fmt.Errorf("compare with the first append of this event id: %w", err))
		return nil
	}
	if differs := compareWithStored(a, ev, &stored.Body); differs != 0 {
		return &event.IDConflictError{ID: ev.ID, Differs: differs}
	}
	env.Hooks.Sometimes("replica: retry finds its original")
	a.First = stored.First
	a.Place = stored.Behind
	a.Repeated = true
	r.replyAppend(env, q, nil)
	return nil
}

// transactionWith reads the transaction in which the index has an event. A disk may return another frame, with a right
// checksum; its partition is compared too, since another one may have an event of the same id.
func (r *Replica) transactionWith(id [16]byte, p event.PartitionID, pos segment.Position) (segment.Stored, error) {
	stored, err := r.log.Transaction(pos)
	if err == nil && (stored.Partition != p || !containsID(&stored.Body, id)) {
		err = &event.CorruptionError{
			File: pos.Segment.Name(), Offset: pos.Offset, Reason: "another transaction stands here than the index says",
		}
	}
	return stored, err
}

// containsID says whether an event of the body has an id.
func containsID(body *segment.Body, id [16]byte) bool {
	defer body.Reset()
	var ev event.Event
	for body.Next(&ev) {
		if ev.ID == id {
			return true
		}
	}
	return false
}
