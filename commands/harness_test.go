package commands_test

import (
	"testing"

	. "sierradb/commands"
	"sierradb/commands/internal/sessiontest"
	"sierradb/commands/session"
	"sierradb/core/access"
)

// harness is a session over a store in memory.
type harness struct {
	*sessiontest.Harness
	s *session.Session
}

func newHarness(t testing.TB, set *Set, store *sessiontest.Store, o Options) *harness {
	s := session.New(set, store, o)
	return &harness{sessiontest.New(t, s, store, 0), s}
}

// elsewhere sends one command on another connection to the same store, and returns its reply.
func (h *harness) elsewhere(words ...string) string {
	h.T.Helper()
	return h.Elsewhere(func() *sessiontest.Harness { return newHarness(h.T, Builtin(), h.Store, Options{}).Harness },
		words...)
}

// guarded returns a session of a node that has users.
func guarded(t *testing.T, set *Set, p access.Policy) *harness {
	return newHarness(t, set, sessiontest.NewStore(), sessiontest.WithPolicy(p))
}
