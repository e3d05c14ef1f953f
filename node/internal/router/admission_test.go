package router

import (
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
)

func TestCharge_AllReturnsWhenTheSubscriptionEnds(t *testing.T) {
	for _, endsBeforeTheAnswer := range []bool{false, true} {
		r := New(&Options{Buckets: 1, Partitions: 1, HasBudget: true})
		env := &actor.Env{Hooks: actor.NoHooks{}}
		s := new(event.Subscription)
		s.Owner = &subscription{Subscription: s}
		for _, bytes := range []int{100, subscribedFree} { // only the first fits into the price of the connection
			r.Charge(env, s, bytes, func() { t.Error("admitted memory is freed") })
		}
		reply := actor.Event{Kind: AdmitReply, Body: env.Out.Tells[0].Ev.Body}
		if endsBeforeTheAnswer {
			r.Unsubscribe(env, s)
			r.Deliver(env, &reply)
		} else {
			r.Deliver(env, &reply)
			r.Unsubscribe(env, s)
		}
		bytes := make(map[actor.Kind]uint64)
		for _, told := range env.Out.Tells {
			bytes[told.Ev.Kind] += told.Ev.Token
		}
		if bytes[AdmitRequest] != subscribedFree || bytes[AdmitEnded] != subscribedFree || r.subscribed != 0 {
			t.Errorf("ends before the answer: %t; %d bytes are admitted, %d returned, and the connection counts %d",
				endsBeforeTheAnswer, bytes[AdmitRequest], bytes[AdmitEnded], r.subscribed)
		}
	}
}
