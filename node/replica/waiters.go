package replica

import (
	"errors"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/segment"
)

// waiter is a request that is answered when the entry at index is applied.
type waiter struct {
	request
	index   uint64
	refusal error   // what to answer instead of success
	next    *waiter // others that wait for the same entry
}

// errReevaluate, as the refusal of a waiter, sends its append back to the queue instead of answering it.
var errReevaluate = errors.New("evaluate again")

// waiters is a queue, ordered by ascending index. No waiter outlives the leadership in which it was added, so the entry
// that is applied at its index is always the entry that it waits for.
type waiters struct {
	list []waiter
	head int
}

// add puts a waiter at the end of the queue, or with those that wait for the same
// entry.
func (q *waiters) add(w waiter) {
	if first := q.find(w.index); first != nil {
		other := w // not &w: that would allocate for each append
		other.next, first.next = first.next, &other
		return
	}
	q.list = append(q.list, w)
}

// find returns the first waiter for an entry, nil if there is none.
func (q *waiters) find(index uint64) *waiter {
	lo, hi := q.head, len(q.list)
	if lo < hi && q.list[hi-1].index < index { // as for each new entry
		return nil
	}
	for lo < hi {
		mid := (lo + hi) / 2
		if q.list[mid].index < index {
			lo = mid + 1
		} else {
			hi = mid
		}
	}
	if lo < len(q.list) && q.list[lo].index == index {
		return &q.list[lo]
	}
	return nil
}

// pop takes the first waiter if its index is at most index.
func (q *waiters) pop(index uint64) (waiter, bool) {
	if q.head == len(q.list) || q.list[q.head].index > index {
		return waiter{}, false
	}
	w := q.list[q.head]
	q.list[q.head] = waiter{}
	q.head++
	if q.head == len(q.list) {
		q.list, q.head = q.list[:0], 0
	} else if q.head > 1024 && q.head*2 > len(q.list) {
		n := copy(q.list, q.list[q.head:])
		clear(q.list[n:])
		q.list, q.head = q.list[:n], 0
	}
	return w, true
}

// each visits all waiters in order.
func (q *waiters) each(visit func(*waiter)) {
	for i := q.head; i < len(q.list); i++ {
		for w := &q.list[i]; w != nil; w = w.next {
			visit(w)
		}
	}
}

func (q *waiters) reset() { q.list, q.head = nil, 0 }

// addWaiter lets a request wait for the entry at index, which is proposed already or in the batch; with index 0 it
// waits for no entry. The waiter becomes a part of the batch. If Raft refuses the batch, all of its requests go back
// into the queue, so that each request is decided after the earlier ones of its client.
func (r *Replica) addWaiter(index uint64, w waiter) {
	w.index = index
	r.batch.waiters = append(r.batch.waiters, w)
}

// keepWaiter moves a waiter from a proposed batch to r.waiters. If its entry is applied already, the waiter is a
// refusal that only needs confirming.
func (r *Replica) keepWaiter(w waiter) {
	if w.index > r.log.Applied() {
		r.waiters.add(w)
		return
	}
	r.confirmRefusal(w.request, w.refusal)
}

// confirmRefusal queues a refusal that depends on committed state only. A refusal is a read: it is sent once a read
// index has proved that this state was the newest (contract D4).
func (r *Replica) confirmRefusal(q request, refusal error) {
	q.append.Err = refusal
	r.reads.add(q)
}

// completeWaiters answers everyone who waited for an entry that is applied now.
func (r *Replica) completeWaiters(env *actor.Env, e segment.Entry) {
	for {
		first, ok := r.waiters.pop(e.Index)
		if !ok {
			return
		}
		for w := &first; w != nil; w = w.next {
			r.completeWaiter(env, w)
		}
	}
}

// completeWaiter ends the wait of one request whose entry is applied: it is answered, evaluated again, or goes on to
// wait for a read index.
func (r *Replica) completeWaiter(env *actor.Env, w *waiter) {
	switch {
	case w.append == nil: // it timed out, or is a hold record
		r.queuedBytes -= w.size
	case w.refusal == errReevaluate:
		r.queue = append(r.queue, w.request)
	case w.refusal != nil && !r.group.alone():
		// The commit of the entry does not prove that this replica still led when it decided on the refusal, because
		// another leader may have committed the entry. A read index does prove it.
		r.confirmRefusal(w.request, w.refusal)
	default:
		if w.origin == nil && !w.append.Repeated {
			r.forwarded.landed = max(r.forwarded.landed, w.arrival)
		}
		w.append.Place = r.behindApplied(w.append)
		r.replyAppend(env, w.request, w.refusal)
	}
}

// behindApplied returns the place in the log behind the last event of an append. The append's entry must be the last
// one applied.
func (r *Replica) behindApplied(a *event.Append) event.Place {
	at := r.log.End()
	at.Item = uint16(len(a.Transaction.Events) - 1)
	return at
}
