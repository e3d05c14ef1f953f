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

// A gatewayFault spoils an event between the coordinator and the gateway. It returns false for the events that it does
// not concern, and changes nothing unless strikes is set.
type gatewayFault func(f *faultyRun, t actor.Tell, strikes bool) (concerns bool)

// refuseRequest answers a request with an error, in place of the gateway.
func refuseRequest(f *faultyRun, t actor.Tell, strikes bool) bool {
	var err *error
	reply := actor.Event{Body: t.Ev.Body}
	switch t.Ev.Kind {
	case replica.LookupRequest:
		err = &t.Ev.Body.(*replica.Lookup).Err
		reply.Kind = replica.LookupReply
	case event.AppendRequest:
		err = &t.Ev.Body.(*event.Append).Err
		reply.Kind = event.AppendReply
	default:
		return false
	}
	if strikes {
		*err = event.ErrUnavailable
		f.mail = append(f.mail, actor.Tell{To: ID(0), Ev: reply})
	}
	return true
}

// spoilAnswer reports an error for an append or a fetch that has had its effect.
func spoilAnswer(f *faultyRun, t actor.Tell, strikes bool) bool {
	a, isAppend := t.Ev.Body.(*event.Append)
	fetch, isFetch := t.Ev.Body.(*feed.Fetch)
	if t.To != ID(0) || !isAppend && !isFetch {
		return false
	}
	if !strikes {
		return true
	}
	if isAppend {
		a.Err = event.ErrTimeout
	} else {
		fetch.Err = event.ErrUnavailable
	}
	f.mail = append(f.mail, t)
	return true
}

// delayAnswer keeps an answer back until the node leads in another term.
func delayAnswer(f *faultyRun, t actor.Tell, strikes bool) bool {
	if s, isSurvey := t.Ev.Body.(*replica.Survey); t.To != ID(0) || isSurvey && s.Owner == any(f.leader()) {
		return false
	}
	if strikes {
		f.late = append(f.late, t)
	}
	return true
}

// A faultyRun is a group's work with one fault.
type faultyRun struct {
	*rig
	late []actor.Tell
}

// TestFaults spoils each request to the gateway in turn. The group still does all its work, parks each event once and
// with its reason, and leaves no task and no subscription behind.
func TestFaults(t *testing.T) {
	for i, fault := range []gatewayFault{refuseRequest, spoilAnswer, delayAnswer} {
		t.Run(fmt.Sprint("fault ", i), func(t *testing.T) {
			for n, seen := 1, 1; n <= seen; n++ {
				f := &faultyRun{rig: newRig(t)}
				seen = 0
				f.intercept = func(m actor.Tell) bool {
					if m.To != ID(0) && m.Ev.From != ID(0) || !fault(f, m, seen+1 == n) {
						return false
					}
					seen++
					return seen == n
				}
				f.doAllWork(fmt.Sprint("event ", n))
			}
		})
	}
}

func (f *faultyRun) wait(d actor.Instant) {
	for range d / tickEvery {
		f.pass(tickEvery)
		if late := f.late; late != nil {
			f.late = nil
			f.gateway.Leadership.Term++
			f.pass(tickEvery)
			f.run(late...)
		}
	}
}

// insist repeats an ask until it is answered without an error.
func (f *faultyRun) insist(ask wire.GroupAsk) wire.GroupAnswer {
	f.Helper()
	for range 3 {
		req := f.ask(ask)
		for end := f.env.Now + timeout/2; !req.answered && f.env.Now < end; {
			f.wait(tickEvery)
		}
		if !req.answered || req.Answer.Gone {
			f.Fatalf("the ask %+v has the answer %+v, if any", ask, req.Answer)
		}
		if req.Answer.Err == nil {
			return req.Answer
		}
		f.wait(retryAfter)
	}
	f.Fatalf("the ask %+v keeps failing", ask)
	return wire.GroupAnswer{}
}

// drain answers all events until the group has none, and has stored that. It returns their sequences.
func (f *faultyRun) drain(answer func(event.Dealt) wire.GroupAsk) (sequences []event.Sequence) {
	f.Helper()
	for round, quiet := 0, 0; quiet < 3; round++ {
		if round == 30 {
			f.Fatalf("the group keeps handing out events: %v", sequences)
		}
		term := f.gateway.Leadership.Term
		dealt := f.insist(dealing(1)).Dealt
		for _, d := range dealt {
			sequences = append(sequences, d.Sequence)
			f.insist(answer(d))
		}
		f.wait(saveEvery / 2)
		quiet++
		if len(dealt) > 0 || f.gateway.Leadership.Term != term {
			quiet = 0
		}
	}
	slices.Sort(sequences)
	return slices.Compact(sequences)
}

func (f *faultyRun) doAllWork(what string) {
	f.Helper()
	f.appendTo("other")
	f.insist(dealing(1)) // the next term has to restore an open event
	f.wait(saveEvery)
	f.gateway.Leadership.Term++
	f.wait(tickEvery)
	f.insist(wire.GroupAsk{Op: wire.OpState})
	var lastFailed event.Dealt
	handled := f.drain(func(d event.Dealt) wire.GroupAsk {
		if d.Sequence%2 == 0 {
			return about(wire.OpAck, d)
		}
		lastFailed = d
		fail := about(wire.OpFail, d)
		fail.Park = true
		fail.Reason = fmt.Sprint("reason ", d.Sequence)
		return fail
	})
	f.gateway.Leadership.Term++
	f.wait(tickEvery)
	var parked []string
	for _, d := range f.insist(wire.GroupAsk{Op: wire.OpParked, Count: 10}).Dealt {
		if d.Reason == "" { // the list leaves out the reasons that it can't read
			d = f.insist(wire.GroupAsk{Op: wire.OpParked, Call: d.Number - 1, Count: 1}).Dealt[0]
		}
		parked = append(parked, fmt.Sprint(d.Sequence, ": ", d.Reason))
	}
	f.insist(about(wire.OpRevive, lastFailed))
	if left := f.insist(wire.GroupAsk{Op: wire.OpState}).State.Parked; left != 1 {
		f.Fatalf("%s: %d events are parked after one of two is replayed", what, left)
	}
	f.insist(wire.GroupAsk{Op: wire.OpReplay})
	replayed := f.drain(func(d event.Dealt) wire.GroupAsk { return about(wire.OpAck, d) })
	slices.Sort(parked)
	if got := fmt.Sprint(handled, parked, replayed); got != "[0 1 2 3] [1: reason 1 3: reason 3] [1 3]" {
		f.Fatalf("%s: handled, parked and replayed are %s", what, got)
	}
	f.insist(wire.GroupAsk{Op: wire.OpDropped})
	f.wait(3 * tickEvery)
	f.checkReleased(ID(0))
}
