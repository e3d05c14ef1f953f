package budget

import (
	"testing"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/internal/base/lending"
	"sierradb/internal/base/shares"
	"sierradb/node/internal/router"
)

func TestMemoryBudget_SubscriptionsEndWithTheirSession(t *testing.T) {
	m := New(Options{Pool: shares.NewPool(1<<20, func(int64) {}), Deletions: new(deletion.Memory), SubscriptionsMax: 100})
	f := func(kind actor.Kind, bytes uint64, wantBytes int64, wantSessions int) {
		t.Helper()
		ev := actor.Event{From: actor.ID{Role: actor.Session, N: 1}, Kind: kind, Token: bytes}
		m.Step(&actor.Env{Hooks: actor.NoHooks{}}, &ev)
		if s := &m.subscriptions; s.sum != wantBytes || s.part.Taken() != wantBytes || len(s.bySession) != wantSessions {
			t.Errorf("%d bytes of %d sessions count, and the pool has given %d; want %d bytes of %d sessions",
				s.sum, len(s.bySession), s.part.Taken(), wantBytes, wantSessions)
		}
	}
	f(router.AdmitRequest, 60, 60, 1)
	f(router.AdmitRequest, 41, 60, 1) // beyond the limit
	f(router.AdmitRequest, 40, 100, 1)
	f(router.AdmitEnded, 60, 40, 1)
	f(lending.SessionEnded, 0, 0, 0)
}
