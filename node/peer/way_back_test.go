package peer

import (
	"testing"

	"sierradb/core/actor"
	"sierradb/internal/testkit/porttest"
)

// TestWayBack: node 1 can't be dialed, and dials itself. Its connections take the messages for it, also after it was
// restarted, and until it can be dialed.
func TestWayBack(t *testing.T) {
	a := startNode(t, 0, nil)
	a.SetAddress(1, porttest.Closed(t))
	for life := uint64(1); life < 4; life++ {
		b := startNode(t, 1, func(o *Options) { o.Self.Life = life })
		b.SetAddress(0, a.address)
		sendUntil(t, a, b, 1, "there")
		sendUntil(t, b, a, 0, "and back")
		for i := range 100 {
			a.send(1, "bulk", i%2 == 0)
		}
		b.send(0, "last", true)
		a.inbox.await(t, "last", isMessage("last"))
		if life == 3 {
			b.Close()
			b = startNode(t, 1, func(o *Options) { o.Self.Life = 4 })
			connect(a, b)
			awaitConnected(t, a, b)
		}
		b.Close()
	}
	a.awaitLog(t, "node can't be dialed")
}

// TestWayBack_NoAddress: node 1 has dialed, and nobody has said where it is.
func TestWayBack_NoAddress(t *testing.T) {
	a, b := startNode(t, 0, nil), startNode(t, 1, nil)
	b.SetAddress(0, a.address)
	sendUntil(t, a, b, 1, "back")
}

// The reporter hears that a node can't be reached, and why.
func TestWayBack_None(t *testing.T) {
	a := startNode(t, 0, func(o *Options) { o.Actors = append(o.Actors, actor.ID{Role: actor.Reporter}) })
	a.SetAddress(1, porttest.Closed(t))
	ev, _ := a.inbox.await(t, "the reason", func(p posted) bool { return p.Kind == actor.PeerUnreached && p.Err != nil })
	if ev.Token != 1 || a.remote(1).wayBack(control) != nil {
		t.Errorf("node %d can't be reached, or node 1 has a way back", ev.Token)
	}
	a.awaitLog(t, "node not reached")
}
