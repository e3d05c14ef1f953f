package budget

import (
	"slices"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/fact"
	"sierradb/core/status"
	"sierradb/internal/base/lending"
	"sierradb/internal/base/shares"
)

// TestMemoryBudget_Order wants the smallest request to come first, and the oldest beyond the budget.
func TestMemoryBudget_Order(t *testing.T) {
	m := &newLender(100).MemoryBudget
	env := &actor.Env{Hooks: actor.NoHooks{}}
	session := func(n uint32) actor.ID { return actor.ID{Role: actor.Session, N: n} }
	step := func(from uint32, kind actor.Kind, least int64, want ...uint32) {
		t.Helper()
		ev := actor.Event{From: session(from), Kind: kind, Token: uint64(least)}
		if kind == lending.LoanRequest {
			ev.Body = &lending.Loan{Least: least}
		}
		m.Step(env, &ev)
		var lent []uint32
		for _, tell := range env.Out.Tells {
			if tell.Ev.Kind == lending.LoanReply {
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
	step(1, lending.LoanRequest, 90, 1)
	step(2, lending.LoanRequest, 80, 2) // beyond the budget: it waits longest
	step(3, lending.LoanRequest, 70)
	step(4, lending.LoanRequest, 60)
	step(2, lending.LoanRequest, 50, 2) // it needs more to finish
	step(5, lending.SessionEnded, 0)    // it had nothing
	step(2, lending.LoanReturn, 130, 3) // the oldest of those that wait
	step(1, lending.LoanReturn, 90, 4)  // what 3 has is beyond the budget
	step(3, lending.SessionEnded, 0)
	step(4, lending.LoanReturn, 60)
	if m.lent != 0 || len(m.line) != 0 || len(m.loans) != 0 {
		t.Errorf("%d lent, %d wait, %d loans; want none", m.lent, len(m.line), len(m.loans))
	}
}

// TestMemoryBudget_WriterPassesSubscribers: subscribers that never give anything back have all that they can get, and
// hundreds wait. A reader and a writer with events of the same size are served at once.
func TestMemoryBudget_WriterPassesSubscribers(t *testing.T) {
	m := &newLender(96 << 20).MemoryBudget
	env := &actor.Env{Hooks: actor.NoHooks{}}
	ask := func(session uint32, leaves int64) (granted bool) {
		l := &lending.Loan{Least: 3 << 20, Leaves: leaves}
		m.Step(env, &actor.Event{From: actor.ID{Role: actor.Session, N: session}, Kind: lending.LoanRequest, Body: l})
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
	return newLenderOf(shares.NewPool(0, func(int64) {}), total)
}

func newLenderOf(pool *shares.Pool, least int64) *lender {
	m := MemoryBudget{least: least, part: pool.Part(shares.Lent, least), index: make(map[actor.ID]int)}
	return &lender{m, actor.Env{Hooks: actor.NoHooks{}}}
}

func (m *lender) tell(session uint32, kind actor.Kind, body any) {
	m.Step(&m.env, &actor.Event{From: actor.ID{Role: actor.Session, N: session}, Kind: kind, Body: body})
}

func (m *lender) ask(session uint32, mib, leaves int64) *lending.Loan {
	l := &lending.Loan{Least: mib << 20, Leaves: leaves, Command: leaves == 0}
	m.tell(session, lending.LoanRequest, l)
	return l
}

// TestMemoryBudget_WriterPassesReaders: a command that is larger than what replies leave free gets the first memory
// that comes back, and the oldest reply still gets its turn beyond the budget.
func TestMemoryBudget_WriterPassesReaders(t *testing.T) {
	m := newLender(80 << 20)
	var readers []*lending.Loan
	for n := range uint32(300) {
		readers = append(readers, m.ask(n, 3, 1))
	}
	writer, extra := m.ask(1000, 16, 0), m.extra.N
	m.tell(0, lending.SessionEnded, nil)
	m.tell(1, lending.SessionEnded, nil)
	if writer.Granted == 0 {
		t.Error("the writer waits, although there is memory for it")
	}
	m.ask(1001, 16, 0)
	m.tell(extra, lending.SessionEnded, nil)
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
	replies := []*lending.Loan{m.ask(3, 75, 1), m.ask(4, 75, 1)}
	second, third := m.ask(2, 15, 0), m.ask(5, 30, 0)
	if m.ask(6, 1, 0).Granted == 0 {
		t.Error("a small command waits for large ones")
	}
	for i, next := range []*lending.Loan{second, replies[0], third, replies[1]} {
		if next.Granted > 0 || len(m.line) != 4-i {
			t.Fatalf("before turn %d: %d bytes are granted, and %d wait", i, next.Granted, len(m.line))
		}
		m.tell(m.extra.N, lending.SessionEnded, nil)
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
	m.tell(1, lending.LoanWithdrawal, nil) // it is answered already
	m.tell(2, lending.LoanWithdrawal, nil)
	if tells := m.env.Out.Tells; len(tells) != 1 || tells[0].To.N != 2 || len(m.line) != 0 || m.lent != 9<<20 {
		t.Errorf("%d answers, %d wait, %d bytes are lent", len(tells), len(m.line), m.lent)
	}
}

// TestMemoryBudget_GivesWay: the cache gives way to loans, and loans to connections.
func TestMemoryBudget_GivesWay(t *testing.T) {
	var cache int64
	pool := shares.NewPool(64<<20, func(left int64) { cache = left })
	m, connections := newLenderOf(pool, 8<<20), pool.Part(shares.Lasting, 0)
	isRecalled := func() bool {
		m.env.Out.Reset()
		m.tell(0, actor.Tick, nil)
		return len(m.env.Out.Tells) == 1 && m.env.Out.Tells[0].Ev.Kind == lending.LoanRecall
	}
	if l := m.ask(1, 40, 1); l.Granted != 40<<20 || m.Beyond() > 0 || cache != 32<<20 || !m.ticking || isRecalled() {
		t.Fatalf("%d bytes are lent, %d beyond the budget, and the cache has %d", l.Granted, m.Beyond(), cache)
	}
	if most := connections.Most(); most != 64<<20 {
		t.Errorf("connections may take %d bytes, want the whole pool", most)
	}
	connections.Set(48 << 20)
	if cache != 0 || !isRecalled() || m.State().Budget != 24<<20 {
		t.Errorf("beside the connections, the cache has %d bytes, and the budget is %+v", cache, m.State())
	}
	m.tell(1, lending.SessionEnded, nil)
	if cache != 16<<20 || isRecalled() || m.ticking {
		t.Errorf("without loans, the cache has %d bytes; the timer is set: %t", cache, m.ticking)
	}
}

// neededHooks note how much memory the process is said to need.
type neededHooks struct {
	actor.NoHooks
	bytes int64
}

func (h *neededHooks) Observe(observed any) { h.bytes = observed.(*fact.MemoryNeeded).Bytes }

// TestIndexMemory_Outside: only what exceeds the parts of indexes and deletions raises the limit of the runtime.
func TestIndexMemory_Outside(t *testing.T) {
	f := func(index, deletions, want int64) {
		t.Helper()
		x := indexMemory{limit: 256, tables: 16, partMax: 85, indexes: make([]int64, 1), deletions: new(deletion.Memory)}
		x.deletions.Add(deletions)
		hooks := new(neededHooks)
		x.answered(&actor.Env{Hooks: hooks}, &status.BucketState{IndexBytes: index + deletions})
		if hooks.bytes != want {
			t.Errorf("index %d, deletions %d: the process needs %d, want %d", index, deletions, hooks.bytes, want)
		}
	}
	f(16, 85, 256)
	f(116, 0, 356)
	f(1, 185, 356)
}
