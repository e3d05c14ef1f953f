package node

import (
	"sierradb/core/actor"
	"sierradb/internal/base/shares"
	"sierradb/node/internal/runner"
	"sierradb/vfs"
)

// Host runs the actors of one node: the [Runner] on goroutines, or the
// scheduler of the simulator. Its methods are not called from inside a Step.
type Host interface {
	// Add puts an actor to work; its first event is actor.Start. [New] adds actors that ask each other, so
	// none of them may take a step before the last one is added.
	Add(id actor.ID, a actor.Actor)
	// Remove ends an actor. It gets no further event, and none of its effects is carried
	// out after Remove has returned.
	Remove(id actor.ID)
	// Post hands an event to an actor. It disappears if the actor is gone.
	Post(to actor.ID, ev actor.Event)
}

// clockHost is a Host that gives its actors an [actor.Clock].
type clockHost interface {
	// ResumeClock sets that clock forward to the highest tick that the node has stored.
	ResumeClock(tick int64)
}

// addTogether calls add. On the runner, no actor that it adds takes a step before it has returned, and tasks count in
// the pool. The simulator runs no actor meanwhile in any case.
func addTogether(host Host, pool *shares.Pool, add func()) {
	switch h := host.(type) {
	case *Runner:
		addTogether(h.inner, pool, add)
	case *runner.Runner:
		h.SetPool(pool)
		h.AddTogether(add)
	default:
		add()
	}
}

// Runner is the Host of production: it gives each actor a mailbox and a goroutine, and lets event loops run actors
// that are idle. It is safe for concurrent use.
type Runner struct{ inner *runner.Runner }

var _ Host = (*Runner)(nil)

// NewRunner returns a runner whose barriers sync files of fs. Its actors draw their
// randomness from seed and tell hooks, which are called from many goroutines. fatal is
// called when an actor asks for a fail-stop.
func NewRunner(fs vfs.FS, seed *actor.Rand, hooks actor.Hooks, fatal func(reason string)) *Runner {
	return &Runner{runner.New(fs, seed, hooks, fatal)}
}

// Add starts an actor.
func (r *Runner) Add(id actor.ID, a actor.Actor) { r.inner.Add(id, a) }

// Remove ends an actor after the batch that it is in, and waits for that.
func (r *Runner) Remove(id actor.ID) { r.inner.Remove(id) }

// Post hands an event to an actor. It disappears if there is no such actor.
func (r *Runner) Post(to actor.ID, ev actor.Event) { r.inner.Post(to, ev) }

// ResumeClock sets the clock of the actors forward to the highest tick that the node has stored. [New] calls it.
func (r *Runner) ResumeClock(tick int64) { r.inner.ResumeClock(tick) }

// Quiesce waits until every actor has done what was in its mailbox.
func (r *Runner) Quiesce() { r.inner.Quiesce() }

// Close ends all actors, and waits for them and for the barriers in flight.
func (r *Runner) Close() { r.inner.Close() }
