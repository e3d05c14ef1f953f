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

// lender drives a budget.
type lender struct {
	MemoryBudget
	env actor.Env
}

func newLender(total int64) *lender {
	return &lender{MemoryBudget{total: total, index: make(map[actor.ID]int)}, actor.Env{Hooks: actor.NoHooks{}}}
}

func (m *lender) tell(session uint32, kind actor.Kind, body any) {
	m.Step(&m.env, &actor.Event{From: actor.ID{Role: actor.Session, N: session}, Kind: kind, Body: body})
}

func (m *lender) ask(session uint32, mib, leaves int64) *event.Loan {
	l := &event.Loan{Least: mib << 20, Leaves: leaves, Command: leaves == 0}
	m.tell(session, event.LoanRequest, l)
	return l
}

// TestMemoryBudget_WriterPassesReaders: a command that is larger than what replies leave free gets the first memory
// that comes back, and the oldest reply still gets its turn beyond the budget.
func TestMemoryBudget_WriterPassesReaders(t *testing.T) {
	m := newLender(80 << 20)
	var readers []*event.Loan
	for n := range uint32(300) {
		readers = append(readers, m.ask(n, 3, 1))
	}
	writer, extra := m.ask(1000, 16, 0), m.extra.N
	m.tell(0, event.SessionEnded, nil)
	m.tell(1, event.SessionEnded, nil)
	if writer.Granted == 0 {
		t.Error("the writer waits, although there is memory for it")
	}
	m.ask(1001, 16, 0)
	m.tell(extra, event.SessionEnded, nil)
	if readers[extra+1].Granted == 0 {
		t.Error("a writer has taken the turn of the oldest reader")
	}
}

// TestMemoryBudget_OneLargeCommand: large commands come one at a time, hold up no smaller one, and take turns with the
// oldest request.
func TestMemoryBudget_OneLargeCommand(t *testing.T) {
	m := newLender(80 << 20)
	m.ask(1, 60, 0)
	m.ask(2, 15, 0)
	replies := []*event.Loan{m.ask(3, 75, 1), m.ask(4, 75, 1)}
	second, third := m.ask(2, 15, 0), m.ask(5, 30, 0)
	if m.ask(6, 1, 0).Granted == 0 {
		t.Error("a small command waits for large ones")
	}
	for i, next := range []*event.Loan{second, replies[0], third, replies[1]} {
		if next.Granted > 0 || len(m.line) != 4-i {
			t.Fatalf("before turn %d: %d bytes are granted, and %d wait", i, next.Granted, len(m.line))
		}
		m.tell(m.extra.N, event.SessionEnded, nil)
		if next.Granted == 0 {
			t.Fatalf("turn %d went to session %d", i, m.extra.N)
		}
	}
}

func TestMemoryBudget_Withdrawal(t *testing.T) {
	m := newLender(8 << 20)
	m.ask(1, 9, 2)
	m.ask(2, 9, 2)
	m.env.Out.Reset()
	m.tell(1, event.LoanWithdrawal, nil) // it is answered already
	m.tell(2, event.LoanWithdrawal, nil)
	if tells := m.env.Out.Tells; len(tells) != 1 || tells[0].To.N != 2 || len(m.line) != 0 || m.lent != 9<<20 {
		t.Errorf("%d answers, %d wait, %d bytes are lent", len(tells), len(m.line), m.lent)
	}
}

// TestIndexMemory_Shares: groups and feeds come off what is lent, the latter with the least that each bucket gets.
func TestIndexMemory_Shares(t *testing.T) {
	f := func(o Options, mib int64) {
		t.Helper()
		if got := new(indexMemory).init(&Node{o: o}); got != mib<<20 {
			t.Errorf("%d buckets: %d MiB are lent, want %d", o.Buckets, got>>20, mib)
		}
	}
	f(Options{Memory: 1 << 30, Buckets: 4}, 1024-128-64)
	f(Options{Memory: 1 << 30, Buckets: 256}, 1024-128-128)
}
