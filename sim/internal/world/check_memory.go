package world

import (
	"sierradb/commands"
	"sierradb/core/actor"
	"sierradb/core/status"
	"sierradb/internal/base/allowance"
	"sierradb/internal/base/lending"
	"sierradb/node"
	"sierradb/sim/internal/model"
)

// All clients together hold no more than the memory budget lends (rule D7), and each session no more than is
// its own and lent to it. Sessions may call their clients back for memory, but not at once.

// checkLoans checks the books of the memory budget after each of its Steps: only one session may have
// borrowed beyond the budget, and none that has ended may have anything.
func (w *World) checkLoans(m *Machine, b *node.MemoryBudget, ev *actor.Event) {
	w.Checked("D7 memory")
	state := b.State()
	sum := b.Sum()
	beyond := b.Beyond()
	grown := state.Lent-beyond > m.lent // else other takers of the pool may have grown into what was lent before
	m.lent = state.Lent - beyond
	w.Peak("memory lent, % of the budget", uint64(state.Lent-beyond), uint64(state.Budget))
	switch {
	case ev.Kind == lending.SessionEnded && b.Knows(ev.From):
		w.Violate(model.Violated("D7 memory", "%s has ended, and still has a loan or waits for one", ev.From))
	case ev.Kind == lending.SessionEnded && b.HasAllowance(ev.From):
		w.Violate(model.Violated("D7 memory", "%s has ended, and still has an allowance", ev.From))
	case sum != state.Lent:
		w.Violate(model.Violated("D7 memory", "the budget counts %d bytes as lent, and its loans are %d", state.Lent, sum))
	case grown && state.Lent-beyond > state.Budget:
		w.Violate(model.Violated("D7 memory", "%d bytes are lent and %d beyond the budget, which has %d",
			state.Lent-beyond, beyond, state.Budget))
	}
}

// allowances is what a memory budget has allowed each session to keep of the events that other nodes have sent.
type allowances struct {
	budget  *node.MemoryBudget // of the present life
	granted map[actor.ID]int64
	sum     int64
}

// check checks a Step of the budget: it grants nothing while the others have its share, and a session holds no more
// than it was granted.
func (a *allowances) check(w *World, b *node.MemoryBudget, ev *actor.Event) *model.Violation {
	if a.budget != b {
		*a = allowances{budget: b, granted: make(map[actor.ID]int64)}
	}
	q, isRequest := ev.Body.(*allowance.Request)
	before, had := a.granted[ev.From]
	if isRequest || had && !b.HasAllowance(ev.From) {
		a.sum -= before
		delete(a.granted, ev.From)
	}
	if !isRequest {
		return nil
	}
	w.Checked("D7 memory")
	others, share := a.sum, w.Knobs.MemoryBudget/2
	a.granted[ev.From], a.sum = q.Granted, a.sum+q.Granted
	switch {
	case q.Held > before:
		return model.Violated("D7 memory", "%s holds %d bytes of other nodes' events, and was allowed %d", ev.From,
			q.Held, before)
	case q.Granted > 0 && (others >= share || q.Granted > max(share-others, q.Least)):
		return model.Violated("D7 memory", "%s is allowed %d bytes of other nodes' events, and the others have %d of %d",
			ev.From, q.Granted, others, share)
	}
	return nil
}

// CheckSettled demands that nothing is lent soon after all connections have ended.
func (w *World) CheckSettled(deadline actor.Instant) {
	for _, m := range w.Machines {
		state := func() (s status.MemoryState) { // the node may restart meanwhile
			if b, ok := m.Process.Actor(lending.MemoryBudget).(*node.MemoryBudget); ok {
				s = b.State()
			}
			return s
		}
		w.Checked("D7 memory")
		w.RunUntil(deadline, func() bool { return state().Lent == 0 && state().Waiting == 0 })
		if s := state(); w.Violation == nil && (s.Lent > 0 || s.Waiting > 0) {
			w.Violate(model.Violated("D7 memory", "all connections have ended, and %d bytes are lent by node %d, "+
				"%d sessions wait for memory", s.Lent, m.Index, s.Waiting))
		}
	}
}

// parsedEventMin is the least memory that an event of an append takes in its session, beside its input.
const parsedEventMin = 160

// checkShare checks what a session holds after a Step; sent is how many bytes of output that Step reported as
// read. It takes another command only while it holds no more than its own memory and what is lent to it,
// and it makes no reply from events that is longer than that.
func (w *World) checkShare(cn *Conn, h *commands.Usage, ev *actor.Event, sent int) *model.Violation {
	if w.Knobs.MemoryBudget == 0 {
		return nil
	}
	w.Checked("D7 memory")
	received := cn.Held.Commands
	if cn.Held.Claimed > 0 || ev.Kind == lending.LoanReply && h.Recalled {
		received++ // there was memory for this one before others waited for it
	}
	taken := h.Commands > received && h.Open > 0 && !h.Ended
	held := h.Bytes - h.Newest + h.Events*parsedEventMin + max(0, cn.Held.Output()-sent)
	most := w.Knobs.FreeBytes + max(h.Lent, cn.Held.Lent)
	w.Peak("bytes of a session, % of its share", uint64(h.Bytes-h.Newest+h.Building), uint64(most))
	switch {
	case taken && held > most:
		return model.Violated("D7 memory", "%s took a command when it held %d bytes, expected none to be taken above %d",
			cn.ID, held, most)
	case h.Building > most:
		return model.Violated("D7 memory", "%s makes replies of %d bytes, expected at most %d", cn.ID, h.Building, most)
	}
	return nil
}

// checkReturn checks that a session which was told that others wait takes no command until it has given its
// memory back, but for the one that it is receiving with that.
func (w *World) checkReturn(cn *Conn, h *commands.Usage, ev *actor.Event) *model.Violation {
	told := cn.toldToReturn
	cn.toldToReturn = h.Lent > 0 && (told || ev.Kind == lending.LoanRecall)
	receiving := cn.Held.Claimed > 0 || ev.Kind == lending.LoanReply // of memory for that command
	if told && h.Lent > 0 && !receiving && h.Commands > cn.Held.Commands && !h.Ended {
		return model.Violated("D7 memory", "%s took a command, but others wait for the %d bytes that it has borrowed",
			cn.ID, h.Lent)
	}
	return nil
}

// recallTimeout is how long a client may keep memory that others wait for, at least.
const recallTimeout = actor.Second

// checkRecall checks that a session calls its client back only if others have waited for its memory long
// enough.
func (w *World) checkRecall(cn *Conn, h *commands.Usage) *model.Violation {
	if h.Ended && !cn.Held.Ended || h.PollsEnded > cn.Held.PollsEnded {
		w.Checked("D7 memory")
		w.Counters.Add("clients called back", 1)
		if waited := w.Sched.Now() - cn.recalledAt; cn.recalledAt == 0 || waited < recallTimeout {
			return model.Violated("D7 memory",
				"%s calls its client back for memory after others waited for %s, expected at least %s",
				cn.ID, model.Seconds(waited), model.Seconds(recallTimeout))
		}
	}
	switch {
	case !h.Recalled:
		cn.recalledAt = 0
	case cn.recalledAt == 0:
		cn.recalledAt = w.Sched.Now()
	}
	return nil
}

// calledBack says whether an error is the one that ends a connection for memory. Any command may get it that
// takes long to arrive.
func (req *Request) calledBack(code string) bool { return code == "BUSY" && req.Conn.Held.Ended }

// lacksMemory says whether the session may keep events back because it waits for memory, or others
// wait for its own.
func (cn *Conn) lacksMemory() bool { return cn.Held.Recalled || cn.Held.Borrows }

// noteMemory stops the clocks of a connection while its session lacks memory; lacked says whether it did
// before.
func (cn *Conn) noteMemory(lacked bool) {
	now, lacks := cn.w.Sched.Now(), cn.lacksMemory()
	if lacked || lacks {
		cn.activeAt = now
	}
	switch {
	case lacks && !lacked:
		cn.idle.add(now, 1)
	case lacked && !lacks:
		cn.idle.add(now, -1)
	}
}
