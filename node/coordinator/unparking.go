package coordinator

import (
	"fmt"
	"math"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/group"
	"sierradb/node/replica"
	"sierradb/node/wire"
)

// This file has the ways in which an event stops being parked: a late acknowledgement, a replay, and a discard.

// acknowledge carries out an OpAck. If some receipts name parked events, the answer waits until these events are read.
func (t *table) acknowledge(env *actor.Env, req *Request) {
	var ofParked []event.Receipt
	among := group.Span{From: math.MaxUint64}
	for _, r := range req.Receipts {
		if done := t.group.Ack(r, env.Now); done > 0 {
			req.Answer.Count += uint64(done)
		} else if number, found := t.group.FindRecent(r.Ref); found {
			ofParked = append(ofParked, r)
			among = group.Span{From: min(among.From, number), To: max(among.To, number+1)}
		}
	}
	if len(ofParked) == 0 {
		t.answer(env, req, nil)
		return
	}
	t.awaitGateway(req)
	req.markSent(env.Now)
	t.findParked(env, req, ofParked, among, func(env *actor.Env, numbers []uint64, _ []group.Event) {
		for _, number := range numbers {
			if t.group.Unpark(number) {
				env.Hooks.Sometimes("coordinator: parked event acknowledged late")
				req.Answer.Count++
			}
		}
		t.complete(env, req, nil)
	})
}

// revive reads the next parked events that an OpReplay has asked for, and gives these events back to the group.
func (t *table) revive(env *actor.Env) {
	from, n := t.group.Replaying()
	if t.isReviving || n == 0 || t.room() == 0 {
		return
	}
	n = min(n, t.room())
	t.isReviving = true
	done := func(env *actor.Env, err error) {
		t.isReviving = false
		t.pauseOnError(env, err)
	}
	t.readParked(env, from, n, func(env *actor.Env, records []group.Parked, err error) {
		if err != nil || t.closed {
			done(env, err)
			return
		}
		refs := make([]event.Ref, len(records))
		for i := range records {
			refs[i] = records[i].Ref
		}
		t.recall(env, refs, func(_ *actor.Env, ev group.Event) { t.group.Revive(ev) }, done)
	})
}

// unpark begins an OpRevive or an OpDiscard. Both need format 5, because earlier releases would take the events for
// still parked.
func (t *table) unpark(env *actor.Env, req *Request) {
	t.awaitGateway(req)
	done := func(env *actor.Env, count uint64) {
		req.Answer.Count += count
		req.Answer.Upgraded = true
		t.awaitProgress(env, req)
	}
	t.askGateway(env, nil, func(env *actor.Env, s *replica.Survey) {
		t.upgraded = s.Upgraded
		if !t.mayContinue(env, req, nil) {
			return
		}
		switch {
		case !s.Upgraded:
			t.complete(env, req, nil)
		case len(req.Receipts) == 0 && req.Op == wire.OpDiscard:
			done(env, t.group.Discard())
		default:
			_, all, _ := t.group.Parked()
			t.findParked(env, req, req.Receipts, all, func(env *actor.Env, numbers []uint64, events []group.Event) {
				err := t.unparkFound(env, req, numbers, events)
				if t.mayContinue(env, req, err) {
					done(env, uint64(len(numbers)))
				}
			})
		}
	})
}

// unparkFound discards or replays some parked events. After an error, all of these events are still parked.
func (t *table) unparkFound(env *actor.Env, req *Request, numbers []uint64, events []group.Event) error {
	replays := req.Op == wire.OpRevive
	if replays && len(events) > t.group.ReplayMax() {
		return fmt.Errorf("bucket %d: %w: a group may have %d replayed events open there: name fewer, or replay all",
			t.opts.Bucket, event.ErrTooLarge, t.group.ReplayMax())
	}
	if replays && len(events) > t.group.ReplayRoom() {
		return fmt.Errorf("bucket %d: %w: the group has room for %d more replayed events: wait until workers have handled "+
			"others, or replay all", t.opts.Bucket, event.ErrBusy, t.group.ReplayRoom())
	}
	if !t.group.Unpark(numbers...) {
		return fmt.Errorf("bucket %d: %w: its list of parked events may have %d gaps: begin with the oldest events, or "+
			"replay or discard all", t.opts.Bucket, event.ErrTooLarge, t.group.SpansMax())
	}
	if replays {
		for _, ev := range events {
			env.Hooks.Sometimes("coordinator: single event replayed")
			t.group.Reopen(ev)
		}
	}
	return nil
}
