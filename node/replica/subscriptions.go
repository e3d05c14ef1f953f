package replica

import (
	"errors"
	"fmt"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/feed"
)

// Subscriptions live in the replica's Feed. This file says when they begin and end.

// sessionGone takes the place of the sender of a Lookup whose session is gone.
var sessionGone actor.ID

// subscribe answers a Lookup of kind event.Subscribe.
func (r *Replica) subscribe(env *actor.Env, from actor.ID, l *Lookup) {
	if from == sessionGone {
		return
	}
	for _, src := range l.Sources {
		if !src.Home {
			continue
		}
		if next, lost := r.feed.NextNumber(src); next == 0 && lost == nil {
			l.Err = r.checkNoOtherKey(env, src.Stream.ID)
			if l.Err != nil {
				return
			}
		}
	}
	l.Subscriber, l.Err = r.feed.Subscribe(env, from, &l.Subscription)
	if l.Resume && errors.Is(l.Err, event.ErrWrongPosition) {
		l.Subscriber, l.Err = r.resume(env, from, l)
	}
	if l.ToFork && errors.Is(l.Err, event.ErrWrongPosition) {
		r.goBackToFork(l)
	}
}

// stepFetch takes a Fetch.
func (r *Replica) stepFetch(env *actor.Env, from actor.ID, f *feed.Fetch) {
	over := r.whyNoReads()
	if over == nil && r.feed.Postpone(f) {
		r.serveRead(env, request{from: from}, f.Subscriber)
		return
	}
	r.feed.Fetch(env, f, over)
}

// endSubscriptions ends the subscriptions that wait for events, since this replica can't know
// whether there are any.
func (r *Replica) endSubscriptions(env *actor.Env) {
	why := fmt.Errorf("bucket %d: %w: no leader is known to this node; go on at another one",
		r.o.Bucket, event.ErrUnavailable)
	switch {
	case r.halted != "":
		why = r.haltedError()
	case r.disk.full:
		why = r.elsewhereError()
	}
	r.feed.End(env, why)
}

// closeSession drops all subscribers of a session, and those that it has asked for.
func (r *Replica) closeSession(session actor.ID) {
	r.filterRequests(func(_ list, q *request) bool {
		if q.from == session && q.lookup != nil && q.lookup.Kind == event.Subscribe {
			q.lookup.Sources = nil
			q.lookup.Next = nil
			q.from = sessionGone
		}
		return false
	})
	r.postponed.dropSession(session)
	r.feed.CloseSession(session)
}
