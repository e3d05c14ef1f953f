package feed

import (
	"container/heap"
	"errors"

	"sierradb/core/actor"
	"sierradb/vfs"
)

// While the replica does not wait for the disk, a read of the index may fail with vfs.ErrCold. The source then comes
// first among those of its subscriber, as after any failed read, so that no other source overtakes it. A fetch that has
// no event before that source is postponed, until the replica resumes it.

func isCold(err error) bool { return err != nil && errors.Is(err, vfs.ErrCold) }

// Postpone keeps a Fetch for [Feed.Resume] if its answer may take reads of the index, and reports whether it has.
func (f *Feed) Postpone(q *Fetch) bool {
	sub := q.Subscriber
	if len(sub.ready) == 0 {
		return false
	}
	sub.fetch, sub.isPostponed = q, true
	return true
}

// Resume serves the postponed Fetch of a subscriber, if there still is one. It returns false if that stays postponed.
func (f *Feed) Resume(env *actor.Env, sub *Subscriber) bool {
	if sub.isPostponed {
		sub.isPostponed = false
		f.Fetch(env, sub.fetch, nil)
	}
	return !sub.isPostponed
}

// RefusePostponed answers the postponed Fetch of a subscriber, if there still is one, with an error.
func (sub *Subscriber) RefusePostponed(env *actor.Env, why error) {
	if sub.isPostponed {
		sub.end(env, why)
	}
}

// repeatCold looks ahead again in all cold sources of a subscriber, so that their next reads go to the disk together.
func (f *Feed) repeatCold(sub *Subscriber) {
	if len(sub.ready) == 0 || !isCold(sub.ready[0].lost) {
		return
	}
	for _, a := range sub.ready {
		if cold := a.lost; isCold(cold) && !f.lookAhead(sub, a) {
			a.lost = cold // fill finds that the source has no event, and has it watched
		}
	}
	heap.Init(&sub.ready)
}

// DropAnswer takes back what [Feed.Subscribe] has put into a Fetch.
func (q *Fetch) DropAnswer() {
	clear(q.Events)
	q.Events, q.Ends = q.Events[:0], nil
	q.Subscriber = nil
	q.Err = nil
}
