package node

import (
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"sierradb/core/actor"
	"sierradb/node/loop"
	"sierradb/vfs"
)

// Conn is the connection of a session, as the runner sees it.
type Conn interface {
	// Write sends p, and returns when the network has taken all of it or has failed. It
	// does not keep p.
	Write(p []byte) error
	// Consumed says that the session took n more bytes of input.
	Consumed(n int)
	// Hangup closes the connection after what was written.
	Hangup()
	// Abort closes the connection at once.
	Abort()
	// Recall says that others wait for the memory that Write may hold: a client that takes
	// nothing must not keep it. It is called by any goroutine, and does not block.
	Recall()
}

// GuardedConn is a Conn that comes from an address, and whose server wants to know when its client has logged in.
type GuardedConn interface {
	Conn
	Address() string
	LoggedIn()
}

// Runner is the Host of production: it gives each actor a mailbox and a goroutine, and lets event loops run actors
// that are idle. It is safe for concurrent use.
type Runner struct {
	fs      vfs.FS
	started time.Time
	fatal   func(reason string)
	hooks   actor.Hooks
	meter   Meter // set before the first actor is added; may be nil
	buffers buffers
	pages   pageTurns
	syncs   logSyncs
	frames  *semaphore.Weighted // see frameTurn
	network Network             // set before the first actor that sends is added; nil: there are no other nodes
	peers   peers               // the same, if it knows what the other nodes speak

	// mu guards the fields below. Loops take it while they read input, so nobody may wait for anything under it.
	mu      sync.RWMutex
	rand    *actor.Rand
	workers map[actor.ID]*worker
	running sync.WaitGroup // workers and barriers
}

var _ Host = (*Runner)(nil)

// NewRunner returns a runner whose barriers sync files of fs. Its actors draw their
// randomness from seed and tell hooks, which are called from many goroutines. fatal is
// called when an actor asks for a fail-stop.
func NewRunner(fs vfs.FS, seed *actor.Rand, hooks actor.Hooks, fatal func(reason string)) *Runner {
	return &Runner{
		fs: fs, started: time.Now(), fatal: fatal, hooks: hooks, pages: newPageTurns(), rand: seed,
		frames: semaphore.NewWeighted(largeFramesMax), workers: make(map[actor.ID]*worker),
	}
}

// Add starts an actor.
func (r *Runner) Add(id actor.ID, a actor.Actor) { r.add(id, a, nil) }

// add starts an actor; a session comes with its connection.
func (r *Runner) add(id actor.ID, a actor.Actor, conn Conn) {
	r.mu.Lock()
	defer r.mu.Unlock()
	w := &worker{runner: r, actor: a, conn: conn}
	w.idle.L = &w.mu
	w.env = actor.Env{Self: id, Buffers: &r.buffers, Rand: r.rand.Fork(uint64(id.Role)<<32 | uint64(id.N)), Hooks: r.hooks}
	w.frame.all, w.env.BeforeLarge = r.frames, w.beforeLarge
	r.workers[id] = w
	if c, ok := conn.(LoopConn); ok {
		w.socket = c.Socket()
	}
	if w.socket == nil {
		w.startGoroutine()
	}
	w.post(actor.Event{Kind: actor.Start})
}

// Remove ends an actor after the batch that it is in, and waits for that.
func (r *Runner) Remove(id actor.ID) {
	r.mu.Lock()
	w := r.workers[id]
	delete(r.workers, id)
	r.mu.Unlock()
	if w == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.gone, w.mailbox = true, nil
	w.wakeGoroutine()
	w.idle.Broadcast()
	for w.busy {
		w.idle.Wait()
	}
}

func (r *Runner) find(id actor.ID) *worker {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.workers[id]
}

// Post hands an event to an actor. It disappears if there is no such actor.
func (r *Runner) Post(to actor.ID, ev actor.Event) {
	if w := r.find(to); w != nil {
		w.post(ev)
	}
}

// peerMailMax is how many events wait for an actor before messages of other nodes do, too.
const peerMailMax = 1 << 12

// peerInbox takes what arrives from other nodes. Nothing of theirs is paid for by a client of this node, so
// a node that sends more than an actor can take is slowed down.
type peerInbox struct{ *Runner }

// Post hands an event to an actor. A message waits while the actor is too busy.
func (r peerInbox) Post(to actor.ID, ev actor.Event) {
	w := r.find(to)
	if w == nil {
		return
	}
	if ev.Kind == actor.Received {
		w.mu.Lock()
		for len(w.mailbox) > peerMailMax && !w.gone {
			w.idle.Wait()
		}
		w.mu.Unlock()
	}
	w.post(ev)
}

// input hands bytes to a session. If the session is idle it runs on this goroutine,
// which saves a switch for each request.
func (r *Runner) input(to actor.ID, p []byte) {
	w := r.find(to)
	if w == nil {
		return
	}
	if w.socket != nil && len(p) >= loop.ReadMax {
		w.leaveLoop()
	}
	if _, wake := w.enqueue(actor.Event{Kind: actor.Input, Body: p}); wake {
		w.drain(loop.Turn{})
	}
}

// Quiesce waits until every actor has done what was in its mailbox.
func (r *Runner) Quiesce() {
	r.mu.RLock()
	workers := make([]*worker, 0, len(r.workers))
	for _, w := range r.workers {
		workers = append(workers, w)
	}
	r.mu.RUnlock()
	for _, w := range workers {
		w.mu.Lock()
		for (len(w.mailbox) > 0 || w.busy) && !w.gone {
			w.idle.Wait()
		}
		w.mu.Unlock()
	}
}

// Close ends all actors, and waits for them and for the barriers in flight.
func (r *Runner) Close() {
	r.mu.RLock()
	ids := make([]actor.ID, 0, len(r.workers))
	for id := range r.workers {
		ids = append(ids, id)
	}
	r.mu.RUnlock()
	for _, id := range ids {
		r.Remove(id)
	}
	r.running.Wait()
}
