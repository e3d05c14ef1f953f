package replica

import (
	"errors"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/internal/base/flow"
	"sierradb/node/wire"
)

func TestRoom_BusyGoesToWhoeverFillsTheQueue(t *testing.T) {
	const limit = 64 << 10
	b := newBench(t, limit)
	f := func(payload, senderBytes int, want error) {
		t.Helper()
		a := appendTo("s", event.Expected{})
		a.Transaction.Events[0].Payload = make([]byte, payload)
		b.r.Append(b.env, &flow.Request{From: asker, Append: a, Note: flow.Note{SenderBytes: senderBytes}})
		if !errors.Is(a.Err, want) {
			t.Errorf("%d bytes of a sender with %d: %v, want %v", payload, senderBytes, a.Err, want)
		}
	}
	f(2*limit, 2*limit, nil) // a single append may exceed the limit
	f(limit/2, 0, event.ErrBusy)
	f(1, limit/2, event.ErrBusy)
	f(3000, 3000, nil)
	f(3000, 3000, nil)
	f(3000, 3000, event.ErrBusy) // the headroom is full
}

func TestForwarding_NamesHeavySenders(t *testing.T) {
	f := forwarding{first: 1}
	f.add(request{append: appendTo("s", event.Expected{})})
	f.add(request{append: appendTo("s", event.Expected{}), hasHeavySender: true})
	env := &actor.Env{Hooks: actor.NoHooks{}}
	f.send(env, 1, wire.KindForward, wire.Stream{Replica: 1}, 1)
	if m, ok := Forwarded(env.Out.Sends[0].Body); !ok || m.Appends[0].HasHeavySender || !m.Appends[1].HasHeavySender {
		t.Errorf("the leader gets %+v", m)
	}
}
