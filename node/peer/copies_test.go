package peer

import (
	"errors"
	"strings"
	"testing"

	"sierradb/core/actor"
)

// The original keeps its control connections, whether it can be dialed or not. It needs no new version for its proof.
func TestCopy_OriginalWins(t *testing.T) {
	inEachWay(t, func(t *testing.T, start way) {
		for _, canBeDialed := range []bool{true, false} {
			a := start(t, 0, nil)
			original := start(t, 1, func(o *Options) { o.Self.speaks = 9 })
			original.SetAddress(0, a.address)
			if canBeDialed {
				a.SetAddress(1, original.address)
			}
			sendUntil(t, original, a, 0, "before")

			refused := make(chan error, 1)
			duplicate := start(t, 1, func(o *Options) {
				o.Self.Life = 2
				o.OnCopy = func(err error) { refused <- err }
			})
			duplicate.SetAddress(0, a.address)
			awaitTrue(t, "the refusal of the copy", func() bool { return len(refused) > 0 })
			if err := <-refused; !errors.Is(err, ErrCopy) || !strings.Contains(err.Error(), a.address) {
				t.Errorf("the copy ends with: %v", err)
			}
			original.send(0, "after", false)
			_, events := a.inbox.await(t, "a message of the original", isMessage("after"))
			for _, ev := range events {
				if ev.Kind == actor.PeerLost {
					t.Error("the original has lost a connection")
				}
			}

			// A copy of an older release goes on after its refusal.
			original.Close()
			awaitTrue(t, "the end of the original's connections", func() bool { return !a.isRival(testIdentity(1)) })
			if got := a.checkCopy(hello{Node: duplicate.identity()}, duplicate.address); got != stillRuns(1) {
				t.Errorf("once the original is down, the copy is told %q", got)
			}
		}
	})
}
