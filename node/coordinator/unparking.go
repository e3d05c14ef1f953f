package coordinator

import (
	"fmt"
	"math"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/group"
	"sierradb/node/internal/await"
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
	t.acknowledgeParked(env, req, ofParked, among)
}

func (t *table) acknowledgeParked(env *actor.Env, req *Request, receipts []event.Receipt, among group.Span) {
	req.markSent(env.Now)
	t.startAsk(env, req, func(k *await.Task, req *Request) error {
		numbers, _, _ := t.findParked(k, receipts, among) // no error is reported, because the other receipts have counted
		for _, number := range numbers {
			if t.group.DiscardSome(number) {
				k.Hooks.Sometimes("coordinator: parked event acknowledged late")
				req.Answer.Count++
			}
		}
		return nil
	})
}

// revive reads the next parked events that an OpReplay has asked for, and gives these events back to the group.
func (t *table) revive(k *await.Task, from uint64, n int) {
	t.isReviving = true
	records, err := t.readParked(k, from, min(n, t.room()))
	if err == nil {
		refs := make([]event.Ref, len(records))
		for i := range records {
			refs[i] = records[i].Ref
		}
		err = t.recall(k, refs, func(_ int, ev group.Event) { t.group.Revive(ev) })
	}
	t.isReviving = false
	t.pauseOnError(k.Env, err)
}

// unpark carries out an OpRevive or an OpDiscard.
func (t *table) unpark(k *await.Task, req *Request) error {
	if len(req.Receipts) == 0 && req.Op == wire.OpDiscard {
		if err := t.refuseDiscard(); err != nil {
			return err
		}
		req.Answer.Count += t.group.Discard()
	} else {
		_, all, _ := t.group.Parked()
		numbers, events, err := t.findParked(k, req.Receipts, all)
		if err != nil {
			return err
		}
		if err := t.unparkFound(k.Env, req, numbers, events); err != nil {
			return err
		}
		req.Answer.Count += uint64(len(numbers))
	}
	req.Answer.IsDone = true
	t.awaitProgress(k.Env, req)
	return nil
}

// refuseDiscard returns an error while the streams of too many earlier discards wait for room.
func (t *table) refuseDiscard() error {
	if t.group.MayDiscard() {
		return nil
	}
	return fmt.Errorf("bucket %d: %w: the streams of earlier discards still wait for room in the group: wait until "+
		"workers have handled other events", t.opts.Bucket, event.ErrBusy)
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
	remove := t.group.Unpark
	if !replays {
		if err := t.refuseDiscard(); err != nil {
			return err
		}
		remove = t.group.DiscardSome
	}
	if !remove(numbers...) {
		return fmt.Errorf("bucket %d: %w: its list of parked events may have %d gaps: begin with the oldest events, or "+
			"replay or discard all", t.opts.Bucket, event.ErrTooLarge, t.group.SpansMax())
	}
	if replays {
		for i, ev := range events {
			env.Hooks.Sometimes("coordinator: single event replayed")
			t.group.Reopen(numbers[i], ev)
		}
		return nil
	}
	for _, number := range numbers {
		t.group.NoteDiscarded(group.Span{From: number, To: number + 1})
	}
	return nil
}
