package runner

import (
	"slices"
	"time"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/internal/loop"
)

// How actors run on event loops. Any goroutine may run an actor that is idle, so a loop is only another one that does:
// it runs its sessions, the actors that they ask, and their syncs. In a cluster each replica has a home among the
// loops, which runs it whoever has mail for it. See docs/decisions/0141-event-loops.md.

// InputOnLoop is [Runner.Input] for the loop of the connection, which runs the session afterwards. It waits for no
// actor.
func (r *Runner) InputOnLoop(id actor.ID, p []byte) {
	if w := r.find(id); w != nil {
		w.aside.Store(false)
		w.post(actor.Event{Kind: actor.Input, Body: p})
	}
}

// loopBatches is how many batches an actor takes before others on its loop have their turn. A session needs a second
// one to hear that its replies are sent.
const loopBatches = 2

// Run implements [loop.Task].
func (w *worker) Run(turn loop.Turn) { w.drain(turn) }

// An actor whose batches take batchSlow runs on its own goroutine: that costs little beside such work, and a slow disk
// or large events then keep no other replica waiting. While the process reads from a disk, batchSlowIfCold suggests
// that the actor is one of the readers, and those should wait side by side.
const (
	batchSlow       = time.Millisecond
	batchSlowIfCold = 200 * time.Microsecond
	// batchCounted is the most that one batch counts for, because it may only have waited for a processor.
	batchCounted = 8 * batchSlow
)

// isSlowFor reports whether the batches of an actor take too long for its home.
func (w *worker) isSlowFor(home *loop.Loop) bool {
	usual := w.pace.usual()
	return usual >= batchSlow || usual >= batchSlowIfCold && home.Cold()
}

// home returns the loop that runs an actor which takes part in replication, or nil. It is that of the actor's bucket.
func (w *worker) home() *loop.Loop {
	switch self := w.env.Self; self.Role {
	case actor.Replica, actor.Coordinator, actor.Journal:
		return w.runner.loops.home(self.N)
	case actor.Checker: // on the loop that delivers all ticks, so that no other loop can stop the node's heartbeats
		return w.runner.loops.home(0)
	}
	return nil
}

// phase returns when an actor runs on its home.
func (w *worker) phase() loop.Phase {
	if w.env.Self.Role == actor.Journal {
		return loop.Soon
	}
	return loop.Gathered
}

// mayRunOn reports whether a loop that has mail for the actor may run it.
func (w *worker) mayRunOn(l *loop.Loop) bool {
	if home := w.home(); home != nil {
		return home == l && !w.isSlowFor(l)
	}
	return isBrief(w.env.Self.Role) && !l.Cold()
}

// A replica for which pipelinedMax requests wait begins on its own goroutine, while the loop parses more.
// That gains nothing with sessions that tell fewer than pipelineMin things at once: their time goes to system calls.
// A replica of a cluster stays on its home, where its messages share their writes with those of the others.
const pipelineMin, pipelinedMax = 4, 192

// pipelinedAll takes the place of pipelinedMax for all replicas together. With many buckets, no single replica gets
// pipelinedMax requests, and the loop would do all the work on one core.
const pipelinedAll = 4 * pipelinedMax

// scatteredMin is the least share of pipelinedAll if pipelines are scattered over the buckets. All replicas then reach
// their shares together, late in the round, and smaller batches do not pay for so many wakeups.
const scatteredMin = 48

// tell hands events to another actor, out of so many that w tells. The caller holds Runner.mu.
func (w *worker) tell(to *worker, tells []actor.Tell, told int) {
	limit := 0
	if l := w.turn.Loop(); l != nil && told >= pipelineMin && to.home() == nil {
		limit = to.pipelinedLimit(l, tells)
	}
	before, wake := to.enqueueAll(tells)
	if wake {
		w.rouse(to)
	}
	// The limit changes with the loop's load, so earlier requests may have passed it unnoticed.
	reaches := func(n int) bool { return before < n && before+len(tells) >= n }
	if limit > 0 && (reaches(limit) || reaches(pipelinedMax)) {
		to.signal()
	}
}

// pipelinedLimit returns how many waiting requests make an actor begin beside a loop, when it gets some new ones. Only
// appends are worth the wakeup when there are few, and only if the loop has other work meanwhile. The caller holds
// Runner.mu.
func (w *worker) pipelinedLimit(l *loop.Loop, tells []actor.Tell) int {
	if w.env.Self.Role != actor.Replica || tells[0].Ev.Kind != event.AppendRequest {
		return pipelinedMax
	}
	share := max(pipelinedAll/int(w.runner.replicas.Load()), pipelineMin)
	if len(tells) < pipelineMin {
		share = max(share, scatteredMin)
	}
	if share >= pipelinedMax || l.Idle() {
		return pipelinedMax
	}
	return share
}

// rouse has an actor run for which w has mail. A loop does short work itself, after all sessions with input have had
// their say. The journal is asked when they have, and its answers must leave before the next input is looked at: else
// the clients would fall into two groups, each with syncs of its own.
func (w *worker) rouse(to *worker) {
	switch l := w.turn.Loop(); {
	case l == nil || !to.mayRunOn(l):
		to.signal()
	case w.env.Self.Role == actor.Journal || to.env.Self.Role == actor.Journal:
		l.Post(to, loop.Soon)
	default:
		l.Post(to, loop.Gathered)
	}
}

// isBrief says whether actors of a role answer sessions, and most often do so from memory.
func isBrief(role actor.Role) bool {
	return role == actor.Replica || role == actor.Coordinator || role == actor.Budget || role == actor.Journal ||
		role == actor.Checker
}

// The work of a session is its mail and the stored events that it reads for that, in units of about workUnit. Up to
// workBrief is done on the loop, and up to workMax while that has nothing else to do. More would keep other clients
// waiting for longer than a sync.
const (
	workUnit           = 2 * time.Microsecond
	workBrief, workMax = 64, 160
)

// noteRead notes how long a batch took in which a session has read some events. Large ones, and those of packed
// segments, take many units each, and its next ones are likely to be the same.
func (w *worker) noteRead(events int, began time.Time) {
	w.readExtra = max(int(time.Since(began)/workUnit)/events-1, 0)
}

// leaveLoop lets a session run on its goroutine until its loop has input for it again.
func (w *worker) leaveLoop() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.startGoroutine()
	w.aside.Store(true)
}

// isOnLoop reports whether the actor is a session whose mail goes to its loop.
func (w *worker) isOnLoop() bool { return w.socket != nil && !w.aside.Load() }

// fitsOn reports whether a loop may take the session's mail itself. The caller holds w.mu.
func (w *worker) fitsOn(l *loop.Loop) bool {
	if len(w.mailbox) > workMax {
		return false
	}
	read, _ := eventsToRead(w.mailbox)
	work := read*(1+w.readExtra) + len(w.mailbox)
	return (read == 0 || !l.Cold()) && (work <= workBrief || work <= workMax && l.Idle())
}

// yields reports whether an actor that has taken some batches in turn leaves its mail for later, or to its own
// goroutine. The caller holds w.mu.
func (w *worker) yields(turn loop.Turn, batches int) bool {
	switch l := turn.Loop(); {
	case l == nil:
		return w.leavesReader()
	case batches >= loopBatches, batches > 0 && w.resumesItself():
		w.rouse(w)
	case w.socket != nil && !w.fitsOn(l):
		w.startGoroutine()
		w.wakeGoroutine()
	default:
		return false
	}
	return true
}

// resumesItself reports whether a replica or the journal has left work for a later turn, which should come after those
// that it has answered. The caller holds w.mu.
func (w *worker) resumesItself() bool {
	isOfOther := func(ev actor.Event) bool { return ev.From != w.env.Self }
	return (w.env.Self.Role == actor.Replica || w.isJournalOfFewBuckets()) && !slices.ContainsFunc(w.mailbox, isOfOther)
}

// fewBuckets is up to how many buckets it pays to let them take a turn between two batches of the journal. With more,
// an answered bucket seldom has further appends, and the disk would only be idle meanwhile.
const fewBuckets = 8

func (w *worker) isJournalOfFewBuckets() bool {
	return w.env.Self.Role == actor.Journal && w.runner.replicas.Load() <= fewBuckets
}

// loopWriter is a [Conn] that can write on a loop, which it leaves before it waits for the client.
type loopWriter interface {
	WriteInTurn(p []byte, turn loop.Turn) error
	HangupInTurn(turn loop.Turn)
}

// write sends the output of a session. The runner never writes to the socket, since the connection may have TLS.
func (w *worker) write(p []byte) error {
	if c, ok := w.conn.(loopWriter); ok {
		return c.WriteInTurn(p, w.turn)
	}
	w.turn.Leave()
	return w.conn.Write(p)
}

// hangup ends the connection of a session. TLS writes a last record for that.
func (w *worker) hangup() {
	if c, ok := w.conn.(loopWriter); ok {
		c.HangupInTurn(w.turn)
		return
	}
	w.conn.Hangup()
}
