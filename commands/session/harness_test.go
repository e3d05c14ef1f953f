package session

import (
	"testing"

	"sierradb/commands"
	"sierradb/commands/internal/sessiontest"
)

// harness is a session over a store in memory.
type harness struct {
	*sessiontest.Harness
	s *Session
}

func newHarness(t testing.TB, set *commands.Set, store *sessiontest.Store, o commands.Options) *harness {
	s := New(set, store, o)
	return &harness{sessiontest.New(t, s, store, idleToken), s}
}

// elsewhere sends one command on another connection to the same store, and returns its reply.
func (h *harness) elsewhere(words ...string) string {
	h.T.Helper()
	return h.Elsewhere(func() *sessiontest.Harness {
		return newHarness(h.T, commands.Builtin(), h.Store, commands.Options{}).Harness
	}, words...)
}
