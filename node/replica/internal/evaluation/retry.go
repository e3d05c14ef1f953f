package evaluation

import (
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/segment"
)

// CheckRetry decides on an append whose event ids are known (rule S13): with the first
// result if it is the same transaction, with a conflict otherwise. Any other append
// stays Undecided.
func (e *Evaluator) CheckRetry(env *actor.Env, a *event.Append) Verdict {
	t := &a.Transaction
	for i := range t.Events {
		if !t.Events[i].GivenID {
			continue
		}
		id := t.Events[i].ID
		if index, ok := e.uncommitted.ids[idRef{t.Partition, id}]; ok {
			return e.retryOfUncommitted(env, a, &t.Events[i], index)
		}
		pos, ok, err := e.log.Find(id, t.Partition, false)
		if corrupt, _ := e.log.CorruptRange(t.Partition); err != nil && corrupt == nil {
			// With a corrupt range, the partition takes no appends: see Evaluate.
			return readFailed("look for an earlier append of this event id", err)
		}
		if ok {
			return e.RetryOfCommitted(env, a, &t.Events[i], pos)
		}
	}
	return Verdict{}
}

// retryOfUncommitted compares an append with one that is under way, and has the id of its event ev.
func (e *Evaluator) retryOfUncommitted(env *actor.Env, a *event.Append, ev *event.NewEvent, index uint64) Verdict {
	first := e.replica.Pending(index)
	if first == nil {
		// The first one timed out. What it holds is known again once it is committed.
		a.Repeated = true
		return Verdict{Outcome: Repeat, Index: index}
	}
	if differs := compareWithPending(&a.Transaction, ev, &first.Transaction); differs != 0 {
		return refuse(&event.IDConflictError{ID: ev.ID, Differs: differs}, index)
	}
	env.Hooks.Sometimes("replica: retry joins its original")
	a.First, a.Repeated = first.First, true
	a.Assigned = append(a.Assigned[:0], first.Assigned...)
	return Verdict{Outcome: Await, Index: index}
}

// RetryOfCommitted answers an append that is in the log already. If another transaction has the id of its event
// ev, it returns the refusal instead.
func (e *Evaluator) RetryOfCommitted(
	env *actor.Env, a *event.Append, ev *event.NewEvent, pos segment.Position,
) Verdict {
	stored, err := TransactionWith(e.log, ev.ID, a.Transaction.Partition, pos)
	if err != nil {
		return readFailed("compare with the first append of this event id", err)
	}
	if differs := compareWithStored(a, ev, &stored.Body); differs != 0 {
		return refuse(&event.IDConflictError{ID: ev.ID, Differs: differs}, 0)
	}
	env.Hooks.Sometimes("replica: retry finds its original")
	a.First = stored.First
	a.Place = stored.Behind
	a.Repeated = true
	return answer(nil)
}

// TransactionWith reads the transaction in which the index has an event. A disk may return another frame, with a right
// checksum; its partition is compared too, since another one may have an event of the same id.
func TransactionWith(log Log, id [16]byte, p event.PartitionID, pos segment.Position) (segment.Stored, error) {
	stored, err := log.Transaction(pos)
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
