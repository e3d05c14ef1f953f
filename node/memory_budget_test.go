package node

import (
	"slices"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
)

// TestMemoryBudget_Order wants the smallest request to come first, and the oldest beyond the budget.
func TestMemoryBudget_Order(t *testing.T) {
	m := &MemoryBudget{total: 100, index: make(map[actor.ID]int)}
	env := &actor.Env{Hooks: actor.NoHooks{}}
	session := func(n uint32) actor.ID { return actor.ID{Role: actor.Session, N: n} }
	step := func(from uint32, kind actor.Kind, least int64, want ...uint32) {
		t.Helper()
		ev := actor.Event{From: session(from), Kind: kind, Token: uint64(least)}
		if kind == event.LoanRequest {
			ev.Body = &event.Loan{Least: least}
		}
		m.Step(env, &ev)
		var lent []uint32
		for _, tell := range env.Out.Tells {
			if tell.Ev.Kind == event.LoanReply {
				lent = append(lent, tell.To.N)
			}
		}
		env.Out.Reset()
		if !slices.Equal(lent, want) {
			t.Errorf("session %d, kind %d, %d bytes: lent to %v, want %v", from, kind, least, lent, want)
		}
		if m.Sum() != m.lent || m.lent-m.Beyond() > m.total {
			t.Errorf("%d lent, %d in loans, %d beyond", m.lent, m.Sum(), m.Beyond())
		}
	}
	step(1, event.LoanRequest, 90, 1)
	step(2, event.LoanRequest, 80, 2) // beyond the budget: it waits longest
	step(3, event.LoanRequest, 70)
	step(4, event.LoanRequest, 60)
	step(2, event.LoanRequest, 50, 2) // it needs more to finish
	step(5, event.SessionEnded, 0)    // it had nothing
	step(2, event.LoanReturn, 130, 3) // the oldest of those that wait
	step(1, event.LoanReturn, 90, 4)  // what 3 has is beyond the budget
	step(3, event.SessionEnded, 0)
	step(4, event.LoanReturn, 60)
	if m.lent != 0 || len(m.line) != 0 || len(m.loans) != 0 {
		t.Errorf("%d lent, %d wait, %d loans; want none", m.lent, len(m.line), len(m.loans))
	}
}

// TestMemoryBudget_WriterPassesSubscribers: subscribers that never give anything back have all that they can get, and
// hundreds wait. A reader and a writer with events of the same size are served at once.
func TestMemoryBudget_WriterPassesSubscribers(t *testing.T) {
	m := &MemoryBudget{total: 96 << 20, index: make(map[actor.ID]int)}
	env := &actor.Env{Hooks: actor.NoHooks{}}
	ask := func(session uint32, leaves int64) (granted bool) {
		l := &event.Loan{Least: 3 << 20, Leaves: leaves}
		m.Step(env, &actor.Event{From: actor.ID{Role: actor.Session, N: session}, Kind: event.LoanRequest, Body: l})
		return l.Granted > 0
	}
	for n := range uint32(300) {
		ask(10+n, 2)
	}
	if reader, writer := ask(1, 1), ask(2, 0); !reader || !writer || len(m.line) < 250 {
		t.Errorf("served: reader %v, writer %v; %d wait", reader, writer, len(m.line))
	}
}
