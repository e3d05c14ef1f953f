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
	n := r.firstSources(env, l)
	for _, src := range l.Sources[:n] {
		l.Err = r.checkHome(env, src)
		if l.Err != nil {
			return
		}
	}
	l.Subscriber, l.Err = r.makeSubscriber(env, from, l, n)
	if l.Resume && errors.Is(l.Err, event.ErrWrongPosition) {
		l.Subscriber, l.Err = r.resume(env, from, l, n)
	}
	if l.ToFork && errors.Is(l.Err, event.ErrWrongPosition) {
		r.goBackToFork(l)
	}
}

// checkHome refuses a stream that is empty under its default key, and exists under another one.
func (r *Replica) checkHome(env *actor.Env, src event.Source) error {
	if !src.Home {
		return nil
	}
	if next, lost := r.feed.NextNumber(src); next > 0 || lost != nil {
		return nil
	}
	return r.checkNoOtherKey(env, src.Stream.ID)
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
