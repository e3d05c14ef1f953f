package commands

import (
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
)

func TestProgress_ReadingAheadConfirmsNothing(t *testing.T) {
	s := &Session{env: new(actor.Env)}
	at := func(offset int64) event.Position {
		return event.Position{Places: []event.Place{{Segment: 1, Offset: offset}}}
	}
	f := func(from int64, events int, hasMore bool, unacked uint64, since actor.Instant) {
		t.Helper()
		s.env.Now++
		p := event.Pull{At: at(from), Next: at(from + 1)}
		s.notePageRequest(&p)
		s.notePage(p, events, hasMore, false)
		if got := s.pages.Progress; got.Unacked != unacked || got.Since != since {
			t.Errorf("%d events are unconfirmed since %d, want %d since %d", got.Unacked, got.Since, unacked, since)
		}
	}
	f(1, 10, true, 10, 1)
	f(2, 0, false, 10, 2)
	f(1, 10, true, 10, 2) // the reader has failed, and tries again
	f(2, 1, false, 11, 2)
	f(3, 0, false, 0, 5)
}
