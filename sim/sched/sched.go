// Package sched runs the actors of simulated processes from one queue, on one
// goroutine, in virtual time. Whatever is random comes from one seed.
//
// It is as hostile as the rules of package actor allow. Messages arrive after random
// delays, in order only between the same two actors. An actor waits a random time for
// its turn, and Flush is called after 1 to 64 events. A sync covers what was written
// when it was asked for and takes as long as the [Environment] says. The work of a
// barrier runs as a coroutine, which waits in virtual time. Every event that
// an actor takes goes into a [Trace]: the same seed gives the same hash.
//
// A panic with a *[Crash] inside an actor is the death of its process: the effects of
// that Step are lost, and the actors removed. Any other panic is reported. Start with
// [New], [Sched.NewProcess] and [Process.Start], and add work with [Sched.At];
// [Sched.Next] runs one entry of the queue.
package sched

import (
	"fmt"

	"sierradb/core/actor"
	"sierradb/internal/base/task"
)

// Knobs say how a run is scheduled.
type Knobs struct {
	TellMax     actor.Instant // longest delay of a message between actors
	TurnMax     actor.Instant // longest time that an actor with mail waits for its turn
	BatchMax    int           // most events before Flush, 1 to 64
	LateOneIn   int           // of so many delays one is 20 times longer; 0: none
	HoldEffects bool          // effects are carried out after each batch, as in production, not after each Step
	Sites       []string      // of Buggify, that are switched on beside those that the seed chooses
	SitesOff    []string      // that stay off in any case
}

// Options are what a scheduler needs besides its seed.
type Options struct {
	Knobs       Knobs
	Environment Environment
	// Digest returns the hash of an event's body for the trace.
	Digest func(body any) uint64
	// Describe returns an event's body as text, for the text of the trace.
	Describe func(ev *actor.Event) string
	// Entropy is called with the process's random numbers before each Step, Flush and
	// recovery. Process-wide sources of randomness must read from them.
	Entropy func(*actor.Rand)
	// Stack returns the stack of a panic.
	Stack func() []byte
	// Record gets the hash of the trace after each record, before Text gets its line;
	// nil: unused.
	Record func(hash uint64)
	// MailArrived is called for each event that arrives in a mailbox; n is how many of
	// that sender wait there. Events of the environment and of timers have the zero
	// actor.ID, messages of other nodes that of [PeerID]. nil: unused.
	MailArrived func(p *Process, to, from actor.ID, n int)
	// Stepped is called after each event that an actor took, before its effects are
	// carried out. It must not change the actor. nil: unused.
	Stepped func(p *Process, id actor.ID, ev *actor.Event)
	// Flushed is called at the end of each turn, like Stepped. nil: unused.
	Flushed func(p *Process, id actor.ID)
	// WorkTime says how long the work of a barrier waits for the disk. It is called before the work runs, and again
	// afterwards. nil: work takes only the time of its own waits.
	WorkTime func(p *Process, id actor.ID) actor.Instant
	// LoadTime says how long a load waits for the disk; nil: not at all.
	LoadTime func(p *Process, id actor.ID) actor.Instant
	// Text gets the lines of the trace; nil: no text is made.
	Text func(line string)
	// Wants says whether Text gets the records whose first word is kind; nil: all.
	Wants func(kind uint64) bool
	// Watcher is told what processes and actors do; nil: unused.
	Watcher Watcher
}

// Watcher observes a run. It must change nothing.
type Watcher interface {
	// ProcessStarted is called when a life begins, before it has actors.
	ProcessStarted(p *Process)
	// ProcessEnded is called when a life has ended.
	ProcessEnded(p *Process)
	// Handled is called before an actor takes ev, which was sent at the time sent.
	Handled(p *Process, to actor.ID, ev *actor.Event, sent actor.Instant)
}

// Environment is what surrounds the actors: network, disk, and whoever watches. Except
// for Observe and Mark it is called after the Step that caused the call has returned.
type Environment interface {
	// Output carries out the effects of a session on its connection. out is valid
	// during the call.
	Output(p *Process, id actor.ID, out *actor.Effects)
	// Barrier decides how a sync goes that an actor asked for.
	Barrier(p *Process, id actor.ID, b *actor.Barrier) Sync
	// BarrierDone is called just before the actor hears that its sync has ended.
	BarrierDone(p *Process, id actor.ID, err error)
	// Send says to which process a message of another node goes, and when copies of it arrive
	// there: none if it is lost. It reaches the life that the process then has.
	Send(p *Process, id actor.ID, m *actor.Send) (to *Process, at []actor.Instant)
	// Halt is called when an actor wants the whole node to stop.
	Halt(p *Process, id actor.ID, reason string)
	// Crashed is called after a panic with a *Crash; the actors are gone.
	Crashed(p *Process, c *Crash)
	// Panicked is called after any other panic.
	Panicked(p *Process, id actor.ID, what string, stack []byte)
	// Observe gets what an actor states by its hook, during a Step.
	Observe(p *Process, fact any)
	// Mark counts a state that the code marks as worth reaching.
	Mark(name string)
}

// Sync is how a sync goes: Done is called once, after the time After.
type Sync struct {
	After actor.Instant
	Done  func() error
}

// Crash is the panic value that means the death of the process.
type Crash struct {
	Why   string
	Fault any // the fault that caused it
}

func (c *Crash) String() string { return "crash: " + c.Why }

// Sched is the scheduler with its queue and clock. It is not safe for concurrent use.
type Sched struct {
	o         Options
	seed      uint64
	rand      *actor.Rand
	now       actor.Instant
	queue     queue
	processes []*Process
	trace     Trace
	steps     uint64
	running   actor.ID
	stepKind  actor.Kind // of the event whose Step runs now, or 0
	sent      actor.Instant
	suspended actor.Instant // see Suspend

	tasks   task.Set   // of the coroutines that belong to no process
	working *coroutine // the one that runs now, or nil

	clocksMoved actor.Instant // when a clock for ticks last started, or a tick of an ended life arrived
	drifted     bool          // some clock for ticks has changed its speed

	sitesOff []string // besides those of the plan
}

// New returns a scheduler at time zero.
func New(seed uint64, o Options) *Sched {
	if o.Knobs.BatchMax < 1 {
		o.Knobs.BatchMax = 64
	}
	s := &Sched{o: o, seed: seed, rand: actor.NewRand(actor.Mix(seed ^ 0x5c4ed))}
	s.trace.text = o.Text
	return s
}

// Now is the virtual time since the start of the run.
func (s *Sched) Now() actor.Instant { return s.now }

// Steps is how many entries of the queue have run. It orders what happens at the same
// time.
func (s *Sched) Steps() uint64 { return s.steps }

// Running is the actor whose code runs now. It is the zero ID in recovery, and outside of all processes.
func (s *Sched) Running() actor.ID { return s.running }

// InStep says whether the code that runs now is a Step or Flush of that actor, and returns the kind of the Step's
// event.
func (s *Sched) InStep() (actor.Kind, bool) {
	return s.stepKind, s.running != actor.ID{} && s.working == nil
}

// Sent is when the event was sent that an actor has taken last.
func (s *Sched) Sent() actor.Instant { return s.sent }

// Trace is the run's trace.
func (s *Sched) Trace() *Trace { return &s.trace }

// At calls f at time t, or now if t has passed, whatever processes live then.
func (s *Sched) At(t actor.Instant, f func()) {
	s.push(item{at: max(t, s.now), call: f})
}

// After calls f after d.
func (s *Sched) After(d actor.Instant, f func()) { s.At(s.now+d, f) }

func (s *Sched) push(it item) {
	s.queue.push(it, s.rand.Uint64())
}

// Next runs the next entry of the queue. It returns false if there is none.
func (s *Sched) Next() bool {
	if s.queue.len() == 0 {
		return false
	}
	it := s.queue.pop()
	s.now = it.at
	s.steps++
	switch {
	case it.call != nil:
		it.call()
	case it.actor.gone:
	case it.turn:
		s.runTurn(it.actor)
	default:
		it.actor.arrive(it.ev, it.sent)
	}
	return true
}

// Run runs entries until t has passed, done returns true, or the queue is empty.
func (s *Sched) Run(t actor.Instant, done func() bool) {
	for s.queue.len() > 0 && s.queue.next() <= t && !done() {
		s.Next()
	}
	if s.queue.len() == 0 || s.queue.next() > t {
		s.now = max(s.now, t)
	}
}

// delay draws a delay up to limit, sometimes a much longer one.
func (s *Sched) delay(limit actor.Instant) actor.Instant {
	if limit <= 0 {
		return 0
	}
	d := actor.Instant(s.rand.Uint64n(uint64(limit) + 1))
	if n := s.o.Knobs.LateOneIn; n > 0 && s.rand.Chance(1, n) {
		d += 20 * limit
	}
	return d
}

// Note adds a record to the trace: words to the hash, text, which is made only if it is
// wanted, to the text.
func (s *Sched) Note(text func() string, words ...uint64) {
	s.trace.add(uint64(s.now), words...)
	if s.o.Record != nil {
		s.o.Record(s.trace.hash)
	}
	if s.trace.text != nil && (s.o.Wants == nil || s.o.Wants(words[0])) {
		s.trace.text(fmt.Sprintf("%12.6f  %s", float64(s.now)/float64(actor.Second), text()))
	}
}
