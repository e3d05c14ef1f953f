package journal

import (
	"sierradb/core/actor"
	"sierradb/vfs"
)

// The actors of a node's journal.
var (
	WriterID  = actor.ID{Role: actor.Journal}
	DrainerID = actor.ID{Role: actor.Drainer}
)

// The events of a [Writer], and of a [Drainer].
const (
	// Await asks for an answer once the writes of a barrier are durable. Body is the barrier's Ticket. The answer has
	// the same Token, and is an actor.BarrierDone or a Refused.
	Await actor.Kind = 124 + iota
	// Refused says that the journal can't make the writes durable: the sender of Await has to sync its files after all.
	Refused
	full
	// Begin asks the Drainer to begin the journal.
	Begin
	// Redo asks the Drainer to drain the journal after a failed sync. It shares its number with Await, which only the
	// Writer gets.
	Redo = Await
	// resume gives the Writer a further turn, behind the actors that it has answered. It shares its number with full,
	// which only the Drainer gets.
	resume = full
)

// Writer is the actor that writes and syncs the journal. All barriers that are shared during one sync form the next
// batch.
type Writer struct {
	Journal *Journal

	waiting []awaited
	durable Ticket
	covered Ticket // by the sync in flight; 0 if there is none
}

type awaited struct {
	from   actor.ID
	token  uint64
	ticket Ticket
}

// Step implements [actor.Actor].
func (w *Writer) Step(env *actor.Env, ev *actor.Event) {
	switch ev.Kind {
	case Await:
		w.waiting = append(w.waiting, awaited{ev.From, ev.Token, ev.Body.(Ticket)})
		if env.Hooks.Buggify("journal/early-drain") && w.Journal.pauseIfFull(true) {
			env.Tell(DrainerID, actor.Event{Kind: full})
		}
	case actor.BarrierDone:
		if ev.Err != nil {
			w.Journal.fail(ev.Err)
		} else {
			w.durable = w.covered
		}
		w.covered = 0
		if w.Journal.pauseIfFull(false) {
			env.Tell(DrainerID, actor.Event{Kind: full})
		}
	}
}

// Flush implements [actor.Actor].
func (w *Writer) Flush(env *actor.Env) {
	waited := len(w.waiting)
	w.answer(env, w.durable, actor.BarrierDone)
	if len(w.waiting) == 0 || w.covered > 0 {
		return
	}
	if len(w.waiting) < waited {
		// The buckets that were just answered have gathered appends meanwhile, which would miss this batch by moments.
		env.Tell(WriterID, actor.Event{Kind: resume})
		return
	}
	switch file, last, err := w.Journal.writeBatch(); {
	case err != nil:
		env.Hooks.Sometimes("journal: a barrier is refused")
		w.answer(env, ^Ticket(0), Refused)
	case file == nil: // it was drained meanwhile
		w.durable = last
		w.answer(env, last, actor.BarrierDone)
	default:
		w.covered = last
		if last > w.durable+1 {
			env.Hooks.Sometimes("journal: buckets share a sync")
		}
		env.Out.Barriers = append(env.Out.Barriers, actor.Barrier{Files: []vfs.File{file}})
	}
}

// answer sends an event of a kind to all actors that wait for a ticket up to upTo.
func (w *Writer) answer(env *actor.Env, upTo Ticket, kind actor.Kind) {
	left := w.waiting[:0]
	for _, a := range w.waiting {
		if a.ticket <= upTo {
			env.Tell(a.from, actor.Event{Kind: kind, Token: a.token})
		} else {
			left = append(left, a)
		}
	}
	w.waiting = left
}

// Drainer is the actor that begins the journal, and drains it when it is full. Both take long, and meanwhile each
// bucket syncs for itself. The Drainer drains one file in each step, so that the simulator can run the other actors in
// between. A failure is reported to the hooks, and ends the sharing.
type Drainer struct{ Journal *Journal }

// Step implements [actor.Actor].
func (d Drainer) Step(env *actor.Env, ev *actor.Event) {
	switch ev.Kind {
	case Begin:
		_ = d.Journal.Begin()
	case Redo:
		env.Hooks.Sometimes("journal: drained after a failed sync")
		_ = d.Journal.drain(false)
	case full:
		if !d.Journal.drainFull() {
			env.Tell(DrainerID, actor.Event{Kind: full})
		}
	}
}

// Flush implements [actor.Actor].
func (Drainer) Flush(*actor.Env) {}
