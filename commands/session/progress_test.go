package session

import (
	"testing"

	"github.com/google/uuid"

	"sierradb/commands/internal/sessiontest"
	"sierradb/core/actor"
	"sierradb/core/event"
)

func TestProgress_ReadingAheadConfirmsNothing(t *testing.T) {
	s := &Session{store: sessiontest.NewStore(), env: new(actor.Env)}
	at := func(offset int64) event.Position {
		return event.Position{Places: []event.Place{{Segment: 1, Offset: offset}}}
	}
	f := func(from int64, events int, hasMore bool, unacked uint64, since actor.Instant) {
		t.Helper()
		s.env.Now++
		p := event.Pull{At: at(from), Next: at(from + 1)}
		s.notePageRequest(&p)
		s.notePage(p, events, uuid.UUID{byte(from)}, hasMore, false)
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

func TestProgress_KnowsTheOldestUnconfirmedEvent(t *testing.T) {
	s := &Session{store: sessiontest.NewStore(), env: new(actor.Env)}
	for _, page := range []struct{ from, oldest byte }{{1, 1}, {2, 1}, {3, 2}, {1, 1}, {2, 1}, {3, 1}, {4, 3}} {
		at := func(offset byte) event.Position {
			return event.Position{Places: []event.Place{{Offset: int64(offset)}}}
		}
		s.notePage(event.Pull{At: at(page.from), Next: at(page.from + 1)}, 10, uuid.UUID{page.from}, true, false)
		if got := s.pages.Oldest[0]; got != page.oldest {
			t.Errorf("after page %d, the oldest event is in page %d, want %d", page.from, got, page.oldest)
		}
	}

	s.conn.Name = "model"
	u := &subscription{s: s, window: 2 * sentIDsMax}
	for ; u.sent < sentIDsMax+10; u.sent++ {
		u.notePush(&event.Event{ID: uuid.UUID{byte(u.sent + 1)}})
	}
	for _, step := range []struct{ acked, oldest byte }{{0, 1}, {9, 0}, {10, 11}, {130, 131}} {
		u.acked = uint64(step.acked)
		if u.acked > 0 {
			u.noteAcked()
		}
		if got := u.sentIDs.oldest[0]; got != step.oldest {
			t.Errorf("with %d events acknowledged, the oldest is %d, want %d", step.acked, got, step.oldest)
		}
	}
}

func TestSubscription_JoinedRunsNeverKeepTheWindowClosed(t *testing.T) {
	const events = 100
	for cursor := range uint64(3 * events) {
		u := &subscription{s: &Session{store: sessiontest.NewStore(), env: new(actor.Env)}, single: true, window: events}
		u.request.Next = []uint64{0}
		for ; u.sent < events; u.sent++ {
			u.request.Next[0] = 3 * u.sent
			u.noteCursor()
		}
		u.joinRuns(runsFree)
		u.ack(cursor)
		exact := cursor/3 + 1
		if u.acked < exact || u.acked > exact && (exact < runsFree-1 || exact == events) || cap(u.runs) > runsFree {
			t.Fatalf("cursor %d acknowledges %d events of %d, with %d runs", cursor, u.acked, exact, cap(u.runs))
		}
	}
}
