package coordinator

import (
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/group"
	"sierradb/internal/base/logpoint"
	"sierradb/node/feed"
	"sierradb/node/internal/await"
	"sierradb/node/internal/timing"
	"sierradb/node/replica"
	"sierradb/node/wire"
)

// This file has the asks that wait for events: OpDeal, OpPeek, OpState and OpWatch.

// awaitEvents lets an ask wait for the events that were appended before the ask arrived. A fetch that is parked at the
// feed proves that there are no such events. Otherwise the reply to an append, and the client's next ask, may have
// overtaken the answer to the fetch, so the ask waits for a survey.
func (t *table) awaitEvents(env *actor.Env, req *Request) {
	t.awaitingEvents = append(t.awaitingEvents, req)
	req.survey, req.commits = 0, nil
	if req.Op == wire.OpState {
		req.commits = new(commitWait)
		t.sendSurvey(env, &replica.Survey{Owner: req.commits})
		return
	}
	if t.fetching == nil || t.canFill(req) {
		return
	}
	if stage, _ := t.fetching.Progress(); stage == feed.Parked {
		return
	}
	t.surveysSent++
	req.survey = t.surveysSent
	t.sendSurvey(env, &replica.Survey{Owner: tableSurvey{t, req.survey}})
}

// tableSurvey is the owner of such a survey.
type tableSurvey struct {
	table  *table
	number uint64
}

// commitWait lets an OpState count each acknowledged append. A follower can acknowledge an append that its leader has
// not synced yet. The ask waits for the leader's own commit index, which normally needs no message.
type commitWait struct{ isOver bool }

func (c *Coordinator) takeCommitSurvey(env *actor.Env, w *commitWait, s *replica.Survey) {
	w.isOver = s.Unapplied.Index == 0
	if !w.isOver {
		l := &replica.Lookup{Owner: w, Selection: event.Selection{Kind: replica.ReadIndex}}
		l.SetReadIndex(logpoint.ReadIndex{Point: s.Unapplied})
		env.Tell(replica.ID(c.opts.Bucket), actor.Event{Kind: replica.LookupRequest, Body: l})
	}
}

// canFill reports whether a request is an OpDeal or an OpPeek for which the group has enough events ready.
func (t *table) canFill(req *Request) bool {
	ready, _ := t.group.Ready()
	return req.Op != wire.OpState && ready >= req.Count
}

// answerIfRead answers an ask of awaitEvents, unless the answer would be better after more reading. It returns false
// if the request has to wait longer.
func (t *table) answerIfRead(env *actor.Env, req *Request) bool {
	ready, _ := t.deliverable(env)
	isCurrent := req.survey <= t.surveysAnswered && (req.commits == nil || req.commits.isOver)
	isCurrent = isCurrent && (ready > 0 || t.hasScannedFor(env, req))
	hasReadEnough := t.canFill(req) || t.hasReadAhead() && isCurrent
	if !hasReadEnough && env.Now-req.arrivedAt < readWaitMax {
		return false
	}
	if req.Op == wire.OpState {
		t.startInTurn(env, func(k *await.Task) { t.describe(k, req) })
		return true
	}
	if req.Op == wire.OpPeek {
		if ready == 0 && hasReadEnough {
			req.Answer.Count = 1
		}
		t.answer(env, req, t.readErr)
		return true
	}
	t.woken = max(t.woken-1, 0)
	if ready == 0 {
		t.answer(env, req, t.readErr)
		return true
	}
	demand := group.Demand{
		Holder: req.Holder, Consumer: req.Consumer, Count: req.Count, Bytes: req.Bytes, First: req.First,
	}
	req.Answer.Dealt, req.Answer.Alone = t.group.Deal(demand, env.Now)
	env.Hooks.Observe(&Dealing{
		Bucket: t.opts.Bucket, Group: t.id, Holder: req.Holder, Dealt: req.Answer.Dealt, Move: t.group.MoveNumber(),
	})
	t.answer(env, req, nil)
	return true
}

// beginWatch takes an OpWatch. A short watch gets a timer of its own, because the next tick may be too late.
func (t *table) beginWatch(env *actor.Env, req *Request) {
	t.watches = append(t.watches, req)
	if req.Time < WatchMax {
		t.activateAfter(env, max(req.arrivedAt+req.Time-env.Now, 1))
	}
}

func (r *Request) isLongWatch() bool { return r.Op == wire.OpWatch && r.Time >= WatchMax }

// endOfWatch returns when the time of a watch is up. The long watches of other nodes all end at the same moments, which
// differ by bucket, so that the consumers of a node share the messages that renew them.
func (c *Coordinator) endOfWatch(watch *Request) actor.Instant {
	end := watch.arrivedAt + min(watch.Time, WatchMax)
	if watch.inbound != nil && watch.isLongWatch() {
		end -= (end + actor.Instant(c.opts.Bucket)*timing.TickEvery) % WatchMax
	}
	return end
}

// endWatch answers an OpUnwatch, and the watch that the request names.
func (t *table) endWatch(env *actor.Env, req *Request) {
	before := len(t.watches)
	t.watches = t.answerMatching(env, t.watches, func(watch *Request) bool {
		return watch.Holder == req.Holder && watch.Call == req.Call
	})
	if len(t.watches) == before { // the consumer was woken already, but takes the events of another bucket
		t.woken = max(t.woken-1, 0)
	}
	t.answer(env, req, nil)
}

// wakeWatches answers one watch for each stream that is ready, and all watches whose time is up.
func (t *table) wakeWatches(env *actor.Env) {
	ready, streams := t.deliverable(env)
	t.watches = t.answerMatching(env, t.watches, func(watch *Request) bool {
		if t.woken < streams {
			watch.Answer.Count = uint64(ready)
			t.woken++
			return true
		}
		isOver := env.Now >= t.endOfWatch(watch)
		if isOver {
			watch.Answer.Err = t.readErr
		}
		return isOver
	})
}
