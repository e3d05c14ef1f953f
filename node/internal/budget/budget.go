// Package budget is the actor that lends a node's memory to sessions. The actor also admits subscriptions, grants the
// allowances for events from other nodes, and counts the memory of indexes and deletions.
package budget

import (
	"cmp"
	"math"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/fact"
	"sierradb/core/status"
	"sierradb/internal/base/allowance"
	"sierradb/internal/base/lending"
	"sierradb/internal/base/shares"
	"sierradb/node/internal/router"
	"sierradb/node/replica"
)

// MemoryBudget lends memory to sessions. What a session needs for small commands is its own
// (commands.Options.FreeBytes); more it borrows here, for a long command before that is
// received, for a long reply before it is made, and for a long pipeline.
//
// The budget is a fixed part, and what the other takers leave of the node's pool. When these grow, it recalls loans.
//
// A request that can wait (lending.Loan.Least) waits in line: the most urgent first (lending.Loan.Leaves),
// and of those the smallest. All others are answered at once, with what there is.
// That alone would let sessions wait for each other for ever, each with a part of the budget. So one
// session at a time may borrow beyond it: the one that has waited longest. A large command, whose copies
// would not fit into the budget, is only received in that way, so that there is one at a time; such
// commands get every other turn. Nobody waits for ever, because
//
//  1. while anybody waits, all who have borrowed are told so, at once and every recallEvery;
//  2. a session that was told takes no new command until it has given everything back. What it
//     holds is the command that it is receiving, requests, and replies;
//  3. its client has to send the rest of that command and to read those replies, or else is cut
//     off: see session.Session. Replicas answer all requests in bounded time, and don't borrow;
//  4. so it gives everything back in bounded time, unless it has to borrow once more to finish:
//     for the reply to its oldest command, or for an event that it has to push. The session that
//     borrows beyond the budget gets that at once, and so is not in line;
//  5. then the next one may. At least every other turn goes by age, so each that waits gets one.
type MemoryBudget struct {
	total int64 // what may be lent, as of this step
	lent  int64
	least int64        // the fixed part
	part  *shares.Part // of loans and frames

	indexes       indexMemory
	subscriptions subscriptionMemory
	frames        allowance.Pool // that other nodes have sent

	loans []borrowed // in no particular order, but the same in each run
	index map[actor.ID]int
	line  []waitingLoan // in the order of compare
	asked uint64        // counts requests
	extra actor.ID      // may borrow beyond the budget; zero: nobody does

	passed bool // extra got its turn ahead of older requests

	short   bool // somebody got less than wanted since the last recall
	ticking bool
	report  shortageReport
}

// borrowed is what a session has borrowed.
type borrowed struct {
	session actor.ID
	bytes   int64
}

// waitingLoan is a request in line.
type waitingLoan struct {
	session actor.ID
	loan    *lending.Loan
	number  uint64 // in the order of arrival
	large   bool   // for a large command
}

// compare orders the line. Large commands stand last, since it is not free memory that they wait for.
func (w waitingLoan) compare(v waitingLoan) int {
	switch {
	case w.large == v.large:
		return cmp.Or(cmp.Compare(w.loan.Leaves, v.loan.Leaves), cmp.Compare(w.loan.Least, v.loan.Least),
			cmp.Compare(w.number, v.number))
	case w.large:
		return 1
	}
	return -1
}

// recallEvery is how often sessions are told that others wait.
const recallEvery = 500 * actor.Millisecond

// Options are what a budget needs of its node.
type Options struct {
	Buckets   int
	Division  shares.Division // of the node's memory
	Pool      *shares.Pool
	Deletions *deletion.Memory

	FramesMax        int64 // bytes of other nodes' events that all sessions may keep
	SubscriptionsMax int64 // bytes that all subscriptions may take
}

// New returns a budget that has lent nothing.
func New(o Options) *MemoryBudget {
	return &MemoryBudget{
		least: o.Division.Budget, part: o.Pool.Part(shares.Lent, o.Division.Budget), index: make(map[actor.ID]int),
		indexes: newIndexMemory(&o), frames: allowance.Pool{Limit: o.FramesMax},
		subscriptions: subscriptionMemory{
			limit: o.SubscriptionsMax, bySession: make(map[actor.ID]int64), part: o.Pool.Part(shares.Lasting, 0),
		},
	}
}

// Step implements [actor.Actor].
func (m *MemoryBudget) Step(env *actor.Env, ev *actor.Event) {
	m.follow()
	switch ev.Kind {
	case actor.Start:
		m.indexes.observe(env)
		m.indexes.ask(env)
		return
	case replica.SurveyReply:
		m.indexes.answered(env, &ev.Body.(*replica.Survey).State)
	case lending.LoanRequest:
		m.request(env, ev.From, ev.Body.(*lending.Loan))
	case lending.LoanReturn:
		m.giveBack(ev.From, int64(ev.Token))
	case lending.LoanWithdrawal:
		m.withdraw(env, ev.From)
	case lending.SessionEnded:
		m.ended(ev.From)
		m.subscriptions.release(ev.From, math.MaxInt64)
		m.frames.End(ev.From)
	case router.AllowanceRequest:
		m.frames.Grant(ev.From, ev.Body.(*allowance.Request))
		env.Tell(ev.From, actor.Event{Kind: router.AllowanceRequest, Body: ev.Body})
	case router.AllowanceEnded:
		m.frames.End(ev.From)
	case router.AdmitRequest:
		m.subscriptions.admit(env, ev)
	case router.AdmitEnded:
		m.subscriptions.release(ev.From, int64(ev.Token))
	case router.MemoryRequest:
		s := ev.Body.(*router.MemorySurvey)
		s.Memory = m.State()
		env.Tell(ev.From, actor.Event{Kind: router.MemoryRequest, Body: s})
		return
	case actor.Tick:
		if ev.Token == surveyToken {
			m.indexes.ask(env)
			return
		}
		m.ticking = false
		m.report.tick(env, m)
		if len(m.line) > 0 || m.short || m.isOverdrawn() {
			m.recall(env)
		}
	default:
		return
	}
	m.follow()
	m.serve(env)
	m.part.Set(m.lent - m.Beyond() + m.frames.Sum())
	m.tickLater(env)
}

// follow sets the budget to what the pool leaves now. Frames may exceed their limit by one allowance, and don't take
// the last half of the fixed part from loans even then.
func (m *MemoryBudget) follow() {
	m.indexes.countDeletions()
	m.total = max(m.part.Most()-m.frames.Sum(), m.least/2)
}

// isOverdrawn says whether other takers have grown into memory that is lent.
func (m *MemoryBudget) isOverdrawn() bool { return m.lent-m.Beyond() > m.total }

// Flush implements [actor.Actor].
func (m *MemoryBudget) Flush(*actor.Env) {}

// free returns how much a request could get now. What is lent beyond the budget takes nothing from the others.
func (m *MemoryBudget) free(l *lending.Loan) int64 {
	return m.total - m.lent + m.Beyond() - m.total/8*l.Leaves
}

// isLarge says whether a request is for a command that would exceed the budget together with its copies. Each bucket
// takes one append however large it is, so a budget that an empty pool has enlarged does not count in full.
func (m *MemoryBudget) isLarge(from actor.ID, l *lending.Loan) bool {
	return l.Command && (m.lentTo(from)+l.Least)*(1+shares.QueueCopies) > min(m.total, 2*m.least)
}

// request answers a request, or puts it in line.
func (m *MemoryBudget) request(env *actor.Env, from actor.ID, l *lending.Loan) {
	free := m.free(l)
	switch {
	case l.Least == 0:
		if len(m.line) > 0 {
			free = 0
		}
		m.short = m.short || free < l.Most
		m.lend(env, from, l, max(0, min(free, l.Most)))
	case from == m.extra:
		m.lend(env, from, l, l.Least)
	default:
		m.asked++
		w := waitingLoan{from, l, m.asked, m.isLarge(from, l)}
		at, _ := slices.BinarySearchFunc(m.line, w, waitingLoan.compare)
		m.line = slices.Insert(m.line, at, w)
		if len(m.line) == 1 && (l.Least > free || w.large && m.extra != (actor.ID{})) {
			m.recall(env)
			m.report.began(env, m)
		}
	}
}

// serve lends to those in line: in its order as far as there is memory, and to one of them beyond that.
func (m *MemoryBudget) serve(env *actor.Env) {
	for len(m.line) > 0 {
		if env.Hooks.Buggify("node/loan-waits") {
			return // until the next event
		}
		next := 0
		if first := m.line[0]; first.large || first.loan.Least > m.free(first.loan) {
			if m.extra != (actor.ID{}) {
				return
			}
			next = m.takeTurn()
			m.extra = m.line[next].session
			env.Hooks.Sometimes("node: a loan beyond the budget")
		}
		w := m.line[next]
		m.line = slices.Delete(m.line, next, next+1)
		m.lend(env, w.session, w.loan, max(w.loan.Least, min(w.loan.Most, m.free(w.loan))))
	}
}

// takeTurn returns the place in line of the request that goes beyond the budget next: the oldest, or the oldest
// large command unless the last one has passed others.
func (m *MemoryBudget) takeTurn() int {
	oldest, large := 0, -1
	for i, w := range m.line {
		if w.number < m.line[oldest].number {
			oldest = i
		}
		if w.large && (large < 0 || w.number < m.line[large].number) {
			large = i
		}
	}
	m.passed = !m.passed && large >= 0 && large != oldest
	if m.passed {
		return large
	}
	return oldest
}

// lend answers a request.
func (m *MemoryBudget) lend(env *actor.Env, to actor.ID, l *lending.Loan, n int64) {
	if n > 0 {
		i, known := m.index[to]
		if !known {
			i = len(m.loans)
			m.index[to] = i
			m.loans = append(m.loans, borrowed{session: to})
		}
		m.loans[i].bytes += n
		m.lent += n
	}
	l.Granted, l.Recalled = n, len(m.line) > 0
	env.Tell(to, actor.Event{Kind: lending.LoanReply, Body: l})
}

// withdraw answers the request of a session with nothing, if it is in line.
func (m *MemoryBudget) withdraw(env *actor.Env, from actor.ID) {
	if i := slices.IndexFunc(m.line, func(w waitingLoan) bool { return w.session == from }); i >= 0 {
		l := m.line[i].loan
		m.line = slices.Delete(m.line, i, i+1)
		m.lend(env, from, l, 0)
	}
}

// giveBack takes memory back.
func (m *MemoryBudget) giveBack(from actor.ID, n int64) {
	i, known := m.index[from]
	if !known {
		return // its session has ended since
	}
	m.loans[i].bytes -= n
	m.lent -= n
	if m.loans[i].bytes == 0 {
		m.removeLoan(i)
	}
}

// removeLoan removes a loan that is given back.
func (m *MemoryBudget) removeLoan(i int) {
	if session := m.loans[i].session; session == m.extra {
		m.extra = actor.ID{}
	}
	delete(m.index, m.loans[i].session)
	last := len(m.loans) - 1
	if i < last {
		m.loans[i] = m.loans[last]
		m.index[m.loans[i].session] = i
	}
	m.loans = m.loans[:last]
}

// ended takes everything back from a session that is gone.
func (m *MemoryBudget) ended(session actor.ID) {
	m.line = slices.DeleteFunc(m.line, func(w waitingLoan) bool { return w.session == session })
	if i, known := m.index[session]; known {
		m.lent -= m.loans[i].bytes
		m.removeLoan(i)
	}
}

// recall tells all who have borrowed that others wait.
func (m *MemoryBudget) recall(env *actor.Env) {
	m.short = false
	for i := range m.loans {
		env.Tell(m.loans[i].session, actor.Event{Kind: lending.LoanRecall})
	}
}

// tickLater sets the timer while there is a reason for it. The pool tells nobody when another taker grows.
func (m *MemoryBudget) tickLater(env *actor.Env) {
	if !m.ticking && (len(m.line) > 0 || m.short || m.report.open || m.part.Taken() > 0) {
		m.ticking = true
		env.After(recallEvery, 0)
	}
}

// State returns how much is lent.
func (m *MemoryBudget) State() status.MemoryState {
	return status.MemoryState{Budget: m.total, Lent: m.lent, Waiting: len(m.line),
		Deletions: m.indexes.deletions.Taken(), DeletionsMax: m.indexes.deletions.Limit(deletion.Trim)}
}

// Knows says whether a session has borrowed, or waits in line.
func (m *MemoryBudget) Knows(session actor.ID) bool {
	_, borrowed := m.index[session]
	return borrowed || slices.ContainsFunc(m.line, func(w waitingLoan) bool { return w.session == session })
}

// HasAllowance says whether a session may keep events of other nodes. It is meant for checks.
func (m *MemoryBudget) HasAllowance(session actor.ID) bool { return m.frames.Has(session) }

// Sum adds up what is lent from the loans themselves. It is meant for checks.
func (m *MemoryBudget) Sum() (sum int64) {
	for i := range m.loans {
		sum += m.loans[i].bytes
	}
	return sum
}

// Lasting returns what subscriptions and deletions have of the pool. It is meant for checks.
func (m *MemoryBudget) Lasting() int64 { return m.subscriptions.sum + m.indexes.part.Taken() }

// Beyond returns what the session has borrowed that may go beyond the budget.
func (m *MemoryBudget) Beyond() int64 { return m.lentTo(m.extra) }

func (m *MemoryBudget) lentTo(session actor.ID) int64 {
	i, known := m.index[session]
	if !known {
		return 0
	}
	return m.loans[i].bytes
}

// shortageReport tells the operator when clients wait for memory, and when that is over.
type shortageReport struct {
	open  bool          // the beginning was reported, the end was not
	quiet actor.Instant // since when nobody waits; 0: somebody does
}

// quietFor is how long nobody must have waited for the end of a shortage to be reported. So there
// are two reports in that time at most.
const quietFor = 10 * actor.Second

func (r *shortageReport) began(env *actor.Env, m *MemoryBudget) {
	r.quiet = 0
	if !r.open {
		r.open = true
		env.Hooks.Observe(&fact.MemoryShort{MemoryState: m.State()})
	}
}

func (r *shortageReport) tick(env *actor.Env, m *MemoryBudget) {
	switch {
	case !r.open || len(m.line) > 0:
		r.quiet = 0
	case r.quiet == 0:
		r.quiet = env.Now
	case env.Now-r.quiet >= quietFor:
		*r = shortageReport{}
		env.Hooks.Observe(&fact.MemoryShort{MemoryState: m.State(), Over: true})
	}
}
