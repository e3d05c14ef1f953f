package coordinator

import (
	"fmt"
	"slices"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/feed"
	"sierradb/node/replica"
	"sierradb/node/wire"
)

// TestWatches compares the watches with a model: each tick wakes one consumer for each ready stream, in the order of
// their watches, and a consumer that asks for events or for none makes room for the next. A rest delays none of that.
func TestWatches(t *testing.T) {
	for seed := range uint64(20) {
		r, c := newSleepingRig(t)
		if seed%2 == 0 {
			c.opts.Table = nil
		}
		r.ask(about(wire.OpAck, r.deal(0, 1, 2)[2]))
		r.pass(2 * saveEvery)
		rand := actor.NewRand(seed)
		var waiting []*Request
		ready, woken := 0, 0
		isUp := func(w *Request) bool { return r.env.Now >= w.arrivedAt+WatchMax }
		end := func(isOver func(*Request) bool) {
			waiting = slices.DeleteFunc(waiting, func(w *Request) bool {
				if !isOver(w) {
					return false
				}
				if !w.answered || w.Answer.Count != 0 {
					t.Fatalf("seed %d: the watch %+v should have ended without events", seed, w)
				}
				return true
			})
		}
		wake := func() {
			for ; woken < ready && len(waiting) > 0; woken++ {
				if waiting[0].Answer.Count != uint64(ready) {
					t.Fatalf("seed %d: the watch %+v should have heard of %d events", seed, waiting[0], ready)
				}
				waiting = waiting[1:]
			}
		}
		for step := range uint64(200) {
			switch n := rand.Intn(20); {
			case n < 10:
				watch := wire.GroupAsk{Op: wire.OpWatch, Call: step, Time: WatchMax * actor.Instant(rand.Range(1, 2))}
				waiting = append(waiting, r.ask(watch))
			case n < 11:
				r.appendTo(fmt.Sprint("s", step))
				ready++
			case n < 13:
				if dealt := r.ask(dealing(1)).Answer.Dealt; len(dealt) > 0 {
					ready--
					r.ask(about(wire.OpAck, dealt[0]))
				}
				woken = max(woken-1, 0)
			case n < 14:
				call := step - rand.Uint64n(4)
				before := len(waiting)
				if !r.ask(wire.GroupAsk{Op: wire.OpUnwatch, Call: call}).answered {
					t.Fatalf("seed %d: the end of a watch is not confirmed", seed)
				}
				end(func(w *Request) bool { return w.Call == call })
				if len(waiting) == before {
					woken = max(woken-1, 0)
				}
			case n < 15 && rand.Chance(1, 4):
				r.tell(ID(0), feed.SessionClosed, nil)
				end(func(*Request) bool { return true })
			default:
				r.pass(tickEvery)
				woken = 0
				// The timer of an earlier rest may precede the tick, and end the watches whose time is up.
				end(func(w *Request) bool { return c.opts.Table != nil && isUp(w) && w.Answer.Count == 0 })
			}
			wake()
			end(isUp)
			if i := slices.IndexFunc(waiting, func(w *Request) bool { return w.answered }); i >= 0 {
				t.Fatalf("seed %d: the watch %+v has ended early", seed, waiting[i])
			}
		}
	}
}

func TestWatches_ShortOneHasItsOwnTimer(t *testing.T) {
	r := newRig(t)
	r.deal(0, 1, 2)
	r.pass(actor.Second)
	const short = tickEvery / 4
	watch := r.ask(wire.GroupAsk{Op: wire.OpWatch, Time: short})
	last := r.timers[len(r.timers)-1]
	if watch.answered || last.at != r.env.Now+short {
		t.Fatalf("the watch is answered: %t; the last timer fires after %v", watch.answered, last.at-r.env.Now)
	}
	r.env.Now = last.at
	r.run(last.Tell)
	if !watch.answered {
		t.Error("the watch outlasts its time")
	}
}

// TestWatches_OfOtherNodesEndTogether: a long watch ends within WatchMax, at a moment that depends only on the bucket.
func TestWatches_OfOtherNodesEndTogether(t *testing.T) {
	var moments []actor.Instant
	for _, c := range []*Coordinator{New(Options{}), New(Options{Bucket: 1}), New(Options{Bucket: 2})} {
		var ends []actor.Instant
		for at := actor.Instant(0); at < 2*WatchMax; at += 70 * actor.Millisecond {
			end := c.endOfWatch(&Request{GroupAsk: longWatch, inbound: new(inbound), arrivedAt: at})
			if end <= at || end > at+WatchMax {
				t.Fatalf("a watch lasts from %v to %v", at, end)
			}
			ends = append(ends, end%WatchMax)
		}
		if len(slices.Compact(ends)) != 1 || slices.Contains(moments, ends[0]) {
			t.Errorf("the watches of bucket %d end at %v, and those of other buckets at %v", c.opts.Bucket, ends, moments)
		}
		moments = append(moments, ends[0])
	}
}

// TestDeal_WaitsForEachKindOfReading: while events are being read, an ask waits for them, until readWaitMax has passed
// or its connection is closed.
func TestDeal_WaitsForEachKindOfReading(t *testing.T) {
	for _, reading := range []string{"subscription", "refill", "replay"} {
		for _, end := range []string{"answer", "time", "leave"} {
			r := newRig(t)
			var held []actor.Tell
			hold := func(m actor.Tell) bool {
				l, ok := m.Ev.Body.(*replica.Lookup)
				isHeld := ok && m.To == ID(0) && (l.Kind == event.Subscribe) == (reading == "subscription")
				if isHeld {
					held = append(held, m)
				}
				return isHeld
			}
			if reading == "subscription" {
				r.intercept = hold
				r.ask(wire.GroupAsk{Op: wire.OpPeek, Count: 1})
				r.pass(readWaitMax)
			} else {
				r.beginReading(reading == "replay", hold)
			}
			req := r.ask(dealing(1))
			if req.answered || len(held) != 1 {
				t.Fatalf("during a %s, %d answers are held, and the ask has %+v", reading, len(held), req.Answer)
			}
			r.intercept = nil
			switch end {
			case "answer":
				r.run(held...)
			case "time":
				r.pass(readWaitMax)
			case "leave":
				r.tell(ID(0), feed.SessionClosed, nil)
			}
			if !req.answered || (len(req.Answer.Dealt) == 1) != (end == "answer") {
				t.Errorf("after the %s during a %s, the ask has %+v, if any answer", end, reading, req.Answer)
			}
		}
	}
}

// beginReading makes the group read an event of the log again: a parked one, or one that a delayed stream has left.
func (r *rig) beginReading(replays bool, intercept func(actor.Tell) bool) {
	r.ask(about(wire.OpAck, r.deal(0, 1, 2)[2]))
	r.appendTo("s")
	fail := about(wire.OpFail, r.deal(3)[0])
	fail.Time, fail.Park = idleMax, replays
	r.ask(fail)
	r.pass(2 * saveEvery)
	if replays {
		r.intercept = intercept
		r.ask(wire.GroupAsk{Op: wire.OpReplay})
		return
	}
	r.appendTo("s")
	r.intercept = intercept
	r.ask(wire.GroupAsk{Op: wire.OpAck, Receipts: fail.Receipts})
}

// TestAsks_WaitForReadingOnlySoLong: a new table serves after readWaitMax, even if it has read nothing.
func TestAsks_WaitForReadingOnlySoLong(t *testing.T) {
	r := newRig(t)
	r.pass(actor.Second)
	r.hold(func(m actor.Tell) bool { return m.Ev.Kind == feed.FetchRequest })
	requests := []*Request{r.ask(wire.GroupAsk{Op: wire.OpAck}), r.ask(dealing(1))}
	for i, wait := range []actor.Instant{readWaitMax - 1, 1} {
		r.env.Now += wait
		r.tell(ID(0), actor.Tick, nil)
		for _, req := range requests {
			if req.answered != (i == 1) {
				t.Errorf("after %v, operation %d is answered: %t", r.env.Now-req.arrivedAt, req.Op, req.answered)
			}
		}
	}
}

// TestDeal_WaitsOnlyForMissingEvents: while an event is on its way, an ask that the ready events fill does not wait.
func TestDeal_WaitsOnlyForMissingEvents(t *testing.T) {
	for _, count := range []int{3, 4} {
		r := newRig(t)
		r.state()
		release := r.hold(func(m actor.Tell) bool { return m.To == ID(0) })
		r.appendTo("s")
		req := r.ask(dealing(count))
		wasAtOnce := req.answered
		release()
		if wasAtOnce != (count == 3) || len(req.Answer.Dealt) != count {
			t.Errorf("an ask for %d events gets %+v; at once: %t", count, req.Answer, wasAtOnce)
		}
	}
}

// TestDeal_EventWithoutADelayIsReadyAtOnce: a waiting consumer hears of the event in the step that takes it back.
func TestDeal_EventWithoutADelayIsReadyAtOnce(t *testing.T) {
	for _, op := range []wire.GroupOp{wire.OpFail, wire.OpPostpone} {
		r := newRig(t)
		r.pass(actor.Second)
		dealt := r.deal(0, 1, 2)
		r.ask(about(wire.OpAck, dealt[1]))
		watch := r.ask(longWatch)
		r.ask(about(op, dealt[2]))
		if watch.Answer.Count != 1 {
			t.Errorf("after operation %d, the watch has the answer %+v, if any", op, watch.Answer)
		}
	}
}

// TestDeal_NextTableNeedsNoSurveyOfTheLastOne: the term changes while an ask waits for a survey.
func TestDeal_NextTableNeedsNoSurveyOfTheLastOne(t *testing.T) {
	r := newRig(t)
	r.env.Hooks = rarePath{site: "dealer/small-window"} // the next table is full, and needs no survey of its own
	r.state()
	r.hold(func(m actor.Tell) bool { return m.To == ID(0) })
	r.appendTo("s")
	req := r.ask(dealing(10))
	r.intercept = nil
	r.gateway.Leadership.Term++
	r.pass(tickEvery)
	if len(req.Answer.Dealt) != 4 {
		t.Errorf("the ask has the answer %+v, if any", req.Answer)
	}
}

// TestDeal_UsesTheRoomOfAnAcknowledgement: both asks arrive together, while the group has no room for fetched events.
func TestDeal_UsesTheRoomOfAnAcknowledgement(t *testing.T) {
	r := newRig(t)
	r.env.Hooks = rarePath{site: "dealer/small-window"}
	r.ask(about(wire.OpAck, r.deal(0, 1, 2)[2]))
	r.appendMany("s", smallWindow+2)
	ack := &Request{GroupAsk: about(wire.OpAck, r.deal(3, 4, 5, 6)[3])}
	ack.Group = r.group.ID
	r.checkAccounts()
	r.leader().enqueue(&r.env, session, ack)
	r.deal(7, 8)
}
