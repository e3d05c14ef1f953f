package node

import (
	"fmt"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/vfs"
)

const (
	// batchMax is how many events an actor takes before its effects are carried out. It
	// bounds how long a flooded actor keeps others waiting.
	batchMax = 512
	// mailboxMax is never reached: every event in a mailbox was paid for by a command in
	// flight, a timer or a barrier (rule S21).
	mailboxMax = 1 << 24
	// outputKept is how many bytes of reply memory an idle session keeps.
	outputKept = 8 << 10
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

// Runner is the Host of production: it gives each actor a goroutine and a mailbox, and
// each barrier a goroutine of its own. It is safe for concurrent use.
type Runner struct {
	fs      vfs.FS
	started time.Time
	fatal   func(reason string)
	hooks   actor.Hooks
	meter   Meter // set before the first actor is added; may be nil
	buffers buffers
	pages   pageTurns
	frames  *semaphore.Weighted // see frameTurn
	network Network             // set before the first actor that sends is added; nil: there are no other nodes
	peers   peers               // the same, if it knows what the other nodes speak

	mu      sync.RWMutex // guards the fields below
	rand    *actor.Rand
	workers map[actor.ID]*worker
	running sync.WaitGroup // workers and barriers
}

var _ Host = (*Runner)(nil)

// worker runs one actor.
type worker struct {
	runner *Runner
	actor  actor.Actor
	env    actor.Env
	conn   Conn          // of a session
	wake   chan struct{} // holds one token when there is mail, or when the actor is gone

	mu      sync.Mutex // guards the fields below
	idle    sync.Cond  // signalled when the mailbox is empty and the actor does nothing
	mailbox []actor.Event
	spare   []actor.Event // memory for the next mailbox
	busy    bool          // a batch is running
	gone    bool

	// Whoever runs the actor owns these.
	sent      int         // bytes written to conn that the session does not know of yet
	sentEvent actor.Event // tells it
	frame     frameTurn
}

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
	w := &worker{runner: r, actor: a, conn: conn, wake: make(chan struct{}, 1)}
	w.idle.L = &w.mu
	w.env = actor.Env{Self: id, Buffers: &r.buffers, Rand: r.rand.Fork(uint64(id.Role)<<32 | uint64(id.N)), Hooks: r.hooks}
	w.frame.all, w.env.BeforeLarge = r.frames, w.frame.take
	r.workers[id] = w
	w.post(actor.Event{Kind: actor.Start})
	r.running.Add(1)
	go w.run()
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
	w.signal()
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
	if w := r.find(to); w != nil && w.enqueue(actor.Event{Kind: actor.Input, Body: p}) {
		w.drain()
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

// post puts an event into the mailbox and wakes the actor's goroutine.
func (w *worker) post(ev actor.Event) {
	if ev.Kind == event.LoanRecall && w.conn != nil {
		w.conn.Recall() // the session may be blocked in Write, and learn of it too late
	}
	if ev.Kind == event.Kill && w.conn != nil {
		w.conn.Abort() // for the same reason
	}
	if w.enqueue(ev) {
		w.signal()
	}
}

// signal wakes the actor's goroutine, unless it is awake already.
func (w *worker) signal() {
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

// enqueue puts an event into the mailbox. It reports whether somebody has to run the
// actor: if it is busy, or had mail before, that is taken care of.
func (w *worker) enqueue(ev actor.Event) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.gone {
		return false
	}
	w.mailbox = append(w.mailbox, ev)
	if len(w.mailbox) > mailboxMax {
		panic(fmt.Sprintf("node: the mailbox of %s holds more than credits allow", w.env.Self))
	}
	return len(w.mailbox) == 1 && !w.busy
}

// run is the goroutine of an actor.
func (w *worker) run() {
	defer w.runner.running.Done()
	for range w.wake {
		if !w.drain() {
			return
		}
	}
}

// drain runs the actor until its mailbox is empty. One goroutine does so at a time: the
// actor's own, or the one that read input for it. It reports false when the actor is
// gone.
func (w *worker) drain() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	for !w.busy && !w.gone && (len(w.mailbox) > 0 || w.sent > 0) {
		events := w.mailbox
		w.mailbox, w.spare = w.spare[:0], nil
		w.busy = true
		w.mu.Unlock()
		for from := 0; from == 0 || from < len(events); from += batchMax {
			w.runBatch(events[from:min(from+batchMax, len(events))])
		}
		clear(events)
		w.mu.Lock()
		w.busy, w.spare = false, events
	}
	w.idle.Broadcast()
	return !w.gone
}

// runBatch steps the actor through some events, flushes it and carries out what it wants.
func (w *worker) runBatch(events []actor.Event) {
	w.step(events)
	w.frame.end()
	w.carryOut(&w.env.Out)
}

// step lets the actor take some events.
func (w *worker) step(events []actor.Event) {
	if w.conn != nil && w.runner.pages.needed(events) {
		w.runner.pages <- struct{}{}
		defer func() { <-w.runner.pages }()
	}
	now := time.Now()
	w.env.Now, w.env.Wall = actor.Instant(now.Sub(w.runner.started)), now.UnixMilli()
	if w.runner.peers != nil {
		w.env.Peers = w.runner.peers.Versions()
	}
	if n := w.sent; n > 0 {
		// This goes first: a timer that fired while the write was blocked must not find
		// output that has long been taken.
		w.sent, w.sentEvent = 0, actor.Event{Kind: actor.Sent, Token: uint64(n)}
		w.actor.Step(&w.env, &w.sentEvent)
	}
	for i := range events {
		w.actor.Step(&w.env, &events[i])
	}
	w.actor.Flush(&w.env)
}

// carryOut does what a batch asked for.
func (w *worker) carryOut(out *actor.Effects) {
	for _, b := range out.Barriers {
		w.startBarrier(b)
	}
	if len(out.Tells) > 0 {
		w.runner.mu.RLock()
		for i := range out.Tells {
			t := &out.Tells[i]
			t.Ev.From = w.env.Self
			if to := w.runner.workers[t.To]; to != nil {
				to.post(t.Ev)
			}
		}
		w.runner.mu.RUnlock()
	}
	if len(out.Sends) > 0 && w.runner.network != nil {
		w.runner.network.Send(w.env.Self, out.Sends)
	}
	for _, t := range out.Timers {
		r, self, token := w.runner, w.env.Self, t.Token // not w: a timer must not keep a worker that is gone
		time.AfterFunc(time.Duration(t.After), func() { r.Post(self, actor.Event{Kind: actor.Tick, Token: token}) })
	}
	if w.conn != nil {
		w.carryOutOnConn(out)
	}
	if out.Halt != "" {
		w.runner.fatal(out.Halt)
	}
	out.Reset()
	if cap(out.Output) > outputKept {
		w.runner.buffers.put(out.Output)
		out.Output = nil
	}
}

// carryOutOnConn does what a session wants of its connection.
func (w *worker) carryOutOnConn(out *actor.Effects) {
	if out.Abort {
		w.conn.Abort()
		return
	}
	if out.LoggedIn {
		if c, ok := w.conn.(GuardedConn); ok {
			c.LoggedIn()
		}
	}
	if out.Consumed > 0 {
		w.conn.Consumed(out.Consumed)
	}
	if n := len(out.Output); n > 0 {
		if err := w.conn.Write(out.Output); err != nil {
			w.post(actor.Event{Kind: actor.Closed, Err: err})
			out.Hangup = true
		} else {
			w.sent += n
		}
	}
	if out.Hangup {
		w.conn.Hangup()
	}
}

// startBarrier syncs files and directories in order, and reports once.
func (w *worker) startBarrier(b actor.Barrier) {
	w.runner.running.Add(1)
	go func() {
		defer w.runner.running.Done()
		began := time.Now()
		err := w.runner.sync(b)
		if w.runner.meter != nil {
			w.runner.meter.Synced(time.Since(began))
		}
		w.post(actor.Event{Kind: actor.BarrierDone, Token: b.Token, Err: err})
	}()
}

func (r *Runner) sync(b actor.Barrier) error {
	for _, f := range b.Files {
		if err := f.Sync(); err != nil {
			return err
		}
	}
	for _, dir := range b.Dirs {
		if err := r.fs.SyncDir(dir); err != nil {
			return err
		}
	}
	return nil
}
