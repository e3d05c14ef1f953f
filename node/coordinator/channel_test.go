package coordinator

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/wire"
)

// startFollower starts the coordinator of node 1, which has the id ID(1) in the rig.
func (r *rig) startFollower() *Coordinator {
	c := New(Options{Buckets: 1, Partitions: 1, Node: 1, DataMax: 60 << 10, Timeout: timeout})
	r.start(ID(1), c)
	return c
}

// arrival returns the event by which a message reaches the coordinator of another node.
func arrival(from actor.ID, s actor.Send) actor.Tell {
	ev := actor.Event{Kind: actor.Received, Token: uint64(from.N), Body: s.Body}
	return actor.Tell{To: ID(event.BucketID(s.Node)), Ev: ev}
}

// TestChannel_EachAskOnceAndInOrder: the network loses, repeats and reorders messages. Each ask takes one event, so the
// events show how often and in which order the leader has carried out the asks.
func TestChannel_EachAskOnceAndInOrder(t *testing.T) {
	const asks = 30
	for seed := range uint64(10) {
		r, rand := newRig(t), actor.NewRand(seed)
		r.ask(about(wire.OpAck, r.deal(0, 1, 2)[2]))
		r.startFollower().opts.Timeout = idleMax
		r.network = func(from actor.ID, s actor.Send) {
			for range rand.Intn(3) {
				r.timers = append(r.timers, timer{r.env.Now + actor.Instant(rand.Intn(8))*tickEvery, arrival(from, s)})
			}
		}
		var requests []*Request
		for i := range asks {
			r.appendTo(fmt.Sprint("s", i))
			requests = append(requests, r.askAt(ID(1), dealing(1)))
			r.pass(actor.Instant(rand.Intn(3)) * tickEvery)
		}
		r.pass(12 * actor.Second)
		for i, req := range requests {
			if dealt := req.Answer.Dealt; len(dealt) != 1 || dealt[0].Sequence != event.Sequence(3+i) {
				t.Fatalf("seed %d: ask %d has the answer %+v", seed, i, req.Answer)
			}
		}
		r.network = func(from actor.ID, s actor.Send) { r.mail = append(r.mail, arrival(from, s)) }
		r.askAt(ID(1), wire.GroupAsk{Op: wire.OpDropped})
		if in := r.leader().inbounds; len(in) != 1 || len(in[0].asks) != 1 {
			t.Fatalf("seed %d: the leader keeps more than the last answer of one channel: %+v", seed, in)
		}
		sent := len(r.sent)
		r.pass(outboundIdleMax - tickEvery)
		if r.actors[ID(1)].(*Coordinator).outbound == nil {
			t.Fatalf("seed %d: the sender has closed its channel early", seed)
		}
		r.pass(tickEvery)
		if r.actors[ID(1)].(*Coordinator).outbound != nil || len(r.leader().inbounds) != 1 || len(r.sent) != sent {
			t.Fatalf("seed %d: the sender must close the channel first, and without a message", seed)
		}
		r.pass(inboundIdleMax - outboundIdleMax)
		r.checkReleased(ID(0), ID(1))
	}
}

// TestChannel_Repeats: an ask without an answer is repeated at the pace of its kind, and not after its deadline.
func TestChannel_Repeats(t *testing.T) {
	f := func(every, deadline actor.Instant, asks ...wire.GroupAsk) {
		t.Helper()
		r := newRig(t)
		r.startFollower()
		r.pass(actor.Second)
		start := r.env.Now
		var got, want []actor.Instant
		var last *Request
		for _, ask := range asks {
			last = r.askAt(ID(1), ask)
		}
		r.network = func(actor.ID, actor.Send) {
			if talk := r.sent[len(r.sent)-1]; len(talk.Asks) == len(asks) {
				got = append(got, r.env.Now-start)
			}
		}
		for at := every; at < deadline; at += every {
			want = append(want, at)
		}
		r.pass(deadline - tickEvery)
		wasEarly := last.answered
		r.pass(tickEvery)
		if !slices.Equal(got, want) || wasEarly || last.Answer.Err == nil {
			t.Errorf("%+v is repeated at %v, want %v; refused early: %t, with %v", asks, got, want, wasEarly, last.Answer.Err)
		}
	}
	f(resendEvery, timeout, dealing(1))
	f(resendEvery, timeout, longWatch, dealing(1))
	f(resendEvery, timeout+WatchMax, wire.GroupAsk{Op: wire.OpWatch, Time: WatchMax - 1})
	f(resendWatchEvery, timeout+WatchMax, longWatch)
}

// TestChannel_LostAskHoldsUpNoLaterOne: the sender gives up an ask that the leader has never got.
func TestChannel_LostAskHoldsUpNoLaterOne(t *testing.T) {
	r := newRig(t)
	r.startFollower()
	lost := r.askAt(ID(1), dealing(1))
	r.pass(timeout - tickEvery)
	r.network = func(from actor.ID, s actor.Send) { r.mail = append(r.mail, arrival(from, s)) }
	later := r.askAt(ID(1), dealing(10))
	r.pass(2 * tickEvery)
	if lost.Answer.Err == nil || len(later.Answer.Dealt) != 3 {
		t.Errorf("the answers are %+v and %+v", lost.Answer, later.Answer)
	}
}

// TestChannel_MessagesHaveTheirSize: whatever makes asks or answers large, each message has about messageBytes.
func TestChannel_MessagesHaveTheirSize(t *testing.T) {
	const count = 300
	text := strings.Repeat("x", event.ReasonMax)
	receipt := event.Receipt{Ref: event.Ref{Sequence: 1 << 60}, Group: 1 << 31, CRC: 1 << 31, Lease: 1 << 31}
	consumers := func(c event.Consumer, n int) wire.GroupAnswer {
		return wire.GroupAnswer{State: event.GroupState{Consumers: slices.Repeat([]event.Consumer{c}, n)}}
	}
	for i, req := range []Request{
		{GroupAsk: wire.GroupAsk{Op: wire.OpFail, Reason: text}},
		{GroupAsk: wire.GroupAsk{Op: wire.OpAck, Receipts: slices.Repeat([]event.Receipt{receipt}, 40)}},
		{Answer: wire.GroupAnswer{Dealt: slices.Repeat([]event.Dealt{{Receipt: receipt}}, 40)}},
		{Answer: wire.GroupAnswer{HasDetails: true, Dealt: []event.Dealt{{Reason: text, Consumer: text}}}},
		{Answer: consumers(event.Consumer{Name: text}, 1)},
		{Answer: consumers(event.Consumer{Pending: 1 << 60, Idle: 1 << 50}, 40)},
	} {
		env := new(actor.Env)
		out := new(outbound)
		in := &inbound{outbox: outbox{message: wire.Talk{IsAnswer: true}}}
		for range count {
			if req.Op != 0 {
				out.addAsk(env, &req)
			} else {
				in.addAnswer(&req)
			}
		}
		out.send(env)
		in.send(env)
		sends := env.Out.Sends
		for n, s := range sends {
			if size := len(s.Body); size > messageBytes*11/10 || n < len(sends)-1 && size < messageBytes/8 {
				t.Errorf("case %d: message %d of %d has %d bytes", i, n, len(sends), size)
			}
		}
		if len(sends) < 2 {
			t.Errorf("case %d: %d messages", i, len(sends))
		}
	}
}

// TestChannel_KeepsOnlyAsksThatItMayNeed: the receiver drops asks below the floor, asks that are too far ahead, and all
// asks once it no longer leads.
func TestChannel_KeepsOnlyAsksThatItMayNeed(t *testing.T) {
	const floor = 5
	r := newRig(t)
	numbers := []uint64{floor - 1, floor + 1, floor + earlyMax - 1, floor + earlyMax}
	talk := wire.Talk{Conversation: 7, Floor: floor, Numbers: numbers, Asks: slices.Repeat([]wire.GroupAsk{dealing(1)}, 4)}
	r.tell(ID(0), actor.Received, wire.Encode(talk))
	if kept := slices.Sorted(maps.Keys(r.leader().inbounds[0].asks)); !slices.Equal(kept, numbers[1:3]) {
		t.Errorf("the receiver keeps the asks %v", kept)
	}
	r.gateway.Leader = 1
	r.pass(2 * tickEvery)
	r.checkReleased(ID(0))
}

// TestChannel_AnswerOfAnotherConversation: a late answer counts neither without a channel nor in the next channel.
// Neither does the answer to an ask that was never sent.
func TestChannel_AnswerOfAnotherConversation(t *testing.T) {
	r := newRig(t)
	r.gateway.Leader = 1
	talk := wire.Talk{IsAnswer: true, Numbers: []uint64{2, 1}, Answers: make([]wire.GroupAnswer, 2)}
	r.tell(ID(0), actor.Received, wire.Encode(talk))
	req := r.ask(dealing(1))
	for _, offset := range []uint64{1, 0} {
		talk.Conversation = r.sent[0].Conversation + offset
		r.tell(ID(0), actor.Received, wire.Encode(talk))
		if req.answered != (offset == 0) {
			t.Errorf("after an answer with the offset %d, the ask is answered: %t", offset, req.answered)
		}
	}
}

// TestChannel_YoungAskIsNotRepeatedWithAnOldOne: each ask waits for its own time.
func TestChannel_YoungAskIsNotRepeatedWithAnOldOne(t *testing.T) {
	r := newRig(t)
	r.gateway.Leader = 1
	r.pass(actor.Second)
	for range 2 {
		r.ask(dealing(1))
		r.pass(resendEvery / 2)
	}
	if len(r.sent) != 3 || !slices.Equal(r.sent[2].Numbers, []uint64{1}) {
		t.Errorf("sent %+v, want each ask, and then the first one again", r.sent)
	}
}

// TestChannel_YoungAskRepeatsNoWatch: an ask that has only just been sent is no reason to repeat a long watch.
func TestChannel_YoungAskRepeatsNoWatch(t *testing.T) {
	r := newRig(t)
	r.gateway.Leader = 1
	r.ask(longWatch)
	r.pass(resendEvery)
	r.ask(dealing(1))
	r.pass(resendEvery - tickEvery)
	if len(r.sent) != 2 {
		t.Errorf("sent %+v, want each ask once", r.sent)
	}
}
