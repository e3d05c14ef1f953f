package sched

import (
	"fmt"
	"slices"

	"sierradb/core/actor"
	"sierradb/internal/base/task"
)

// Process is the process of one machine: actors that live and die together, with a
// clock, a disk and random numbers. After its end it can start again, as another life.
// It has the methods of node.Host.
type Process struct {
	s    *Sched
	ID   int
	Life int // counts starts from 1; 0 before the first
	// ClockSkew is how many milliseconds from the wall clock the clock for ticks starts in each life.
	ClockSkew int64
	ClockStep actor.Instant // the resolution of that clock; 0: a nanosecond

	alive       bool
	started     actor.Instant
	pausedUntil actor.Instant // no actor runs before
	wall        int64         // of the wall clock, in milliseconds, at the time wallSince
	wallGain    int64         // milliseconds that it gains in a second
	wallSince   actor.Instant
	clock       *tickClock     // of this life
	rand        *actor.Rand    // of this life
	peers       actor.Versions // nil: there is no other process
	actors      map[idKey]*hostedActor
	order       []*hostedActor // in the order of Add
}

// mailMax bounds a mailbox. No run comes near it.
const mailMax = 1 << 17

// hostedActor is one actor and its mailbox.
type hostedActor struct {
	process     *Process
	id          actor.ID
	actor       actor.Actor
	env         actor.Env
	mail        []message
	turnQueued  bool
	busyUntil   actor.Instant // it gets no turn before
	gone        bool
	lastArrival map[idKey]actor.Instant // by sender: when its last event arrives
	senders     map[idKey]int           // events in mail, by sender
}

// message is an event in a mailbox.
type message struct {
	ev   actor.Event
	sent actor.Instant
}

// NewProcess adds a process, which is not started. wall is the time of its wall clock
// in milliseconds.
func (s *Sched) NewProcess(wall int64) *Process {
	p := &Process{s: s, ID: len(s.processes) + 1, wall: wall}
	s.processes = append(s.processes, p)
	return p
}

// idKey is an actor's id as one word, by which maps are faster than by a struct with padding.
type idKey uint64

func idKeyOf(id actor.ID) idKey { return idKey(id.Role)<<32 | idKey(id.N) }

// Start starts a new life without actors; the caller adds them.
func (p *Process) Start() {
	if p.alive {
		panic("sched: boot of a machine that is up")
	}
	p.Life++
	p.alive = true
	p.started = p.s.now
	p.pausedUntil = 0
	p.rand = actor.NewRand(actor.Mix(p.s.seed^uint64(p.ID)<<32^uint64(p.Life)) + 1)
	p.actors = make(map[idKey]*hostedActor)
	p.order = nil
	p.meetNobody()
	p.startClock()
	p.s.Note(func() string { return fmt.Sprintf("n%d boots, life %d", p.ID, p.Life) },
		NoteBoot, uint64(p.ID), uint64(p.Life))
	if w := p.s.o.Watcher; w != nil {
		w.ProcessStarted(p)
	}
}

// End removes all actors and everything that is on the way to them.
func (p *Process) End() {
	if !p.alive {
		return
	}
	p.alive = false
	for _, a := range p.order {
		a.drop()
	}
	p.actors, p.order = nil, nil
	p.s.Note(func() string { return fmt.Sprintf("n%d is down", p.ID) }, NoteDown, uint64(p.ID), uint64(p.Life))
	if w := p.s.o.Watcher; w != nil {
		w.ProcessEnded(p)
	}
}

// Alive says whether the process runs.
func (p *Process) Alive() bool { return p.alive }

// Rand returns the random numbers of this life.
func (p *Process) Rand() *actor.Rand { return p.rand }

// Wall is the wall clock in milliseconds.
func (p *Process) Wall() int64 {
	passed := int64((p.s.now - p.wallSince) / actor.Millisecond)
	return p.wall + passed + passed/1000*p.wallGain
}

// JumpWall moves the wall clock.
func (p *Process) JumpWall(millis int64) { p.wall += millis }

// DriftWall makes the wall clock gain so many milliseconds a second from now on; below
// -1000 it runs backwards.
func (p *Process) DriftWall(gain int64) {
	p.wall = p.Wall()
	p.wallSince = p.s.now
	p.wallGain = gain
}

// Pause lets no actor run before t. Events wait in mailboxes, and afterwards actors see
// that the clock has jumped. An earlier t ends a pause within a second.
func (p *Process) Pause(t actor.Instant) { p.pausedUntil = t }

// Occupy lets the present turn of an actor take d longer. The other actors go on meanwhile.
func (p *Process) Occupy(id actor.ID, d actor.Instant) {
	if a := p.actors[idKeyOf(id)]; a != nil {
		a.busyUntil = max(a.busyUntil, p.s.now) + d
	}
}

// Add adds an actor. actor.Start is the first event that it gets.
func (p *Process) Add(id actor.ID, a actor.Actor) {
	if p.actors[idKeyOf(id)] != nil {
		panic("sched: " + id.String() + " is there already")
	}
	sl := &hostedActor{
		process: p, id: id, actor: a, lastArrival: make(map[idKey]actor.Instant), senders: make(map[idKey]int),
	}
	seed := p.s.seed ^ uint64(p.ID)<<56 ^ uint64(p.Life)<<40 ^ uint64(id.Role)<<32 ^ uint64(id.N)
	sl.env = actor.Env{Self: id, Rand: actor.NewRand(actor.Mix(seed + 0xac7)), Hooks: hooks{p}, Clock: p.clock}
	p.actors[idKeyOf(id)] = sl
	p.order = append(p.order, sl)
	sl.arrive(actor.Event{Kind: actor.Start}, p.s.now)
}

// StopsTasks tells a node that the process ends the tasks of its actors.
func (*Process) StopsTasks() {}

// Remove removes an actor.
func (p *Process) Remove(id actor.ID) {
	a := p.actors[idKeyOf(id)]
	if a == nil {
		return
	}
	a.drop()
	delete(p.actors, idKeyOf(id))
	p.order = slices.DeleteFunc(p.order, func(o *hostedActor) bool { return o == a })
}

// Post sends an event to an actor, with the delays of a message from ev.From.
func (p *Process) Post(to actor.ID, ev actor.Event) {
	if a := p.actors[idKeyOf(to)]; a != nil {
		a.send(ev)
	}
}

// Actor returns an actor of this life, nil if there is none.
func (p *Process) Actor(id actor.ID) actor.Actor {
	if a := p.actors[idKeyOf(id)]; a != nil {
		return a.actor
	}
	return nil
}

func (a *hostedActor) drop() {
	a.gone = true
	task.StopAll(&a.env)
	a.actor = nil
	a.mail = nil
	a.lastArrival = nil
	a.senders = nil
}

// send queues an event after a random delay, but after all earlier ones of the same
// sender.
func (a *hostedActor) send(ev actor.Event) {
	s := a.process.s
	at := s.now + s.delay(s.o.Knobs.TellMax)
	if last, ok := a.lastArrival[idKeyOf(ev.From)]; ok && at <= last {
		at = last + 1
	}
	a.lastArrival[idKeyOf(ev.From)] = at
	s.push(item{at: at, actor: a, ev: ev, sent: s.now})
}

// arrive puts an event into the mailbox and queues the actor's turn.
func (a *hostedActor) arrive(ev actor.Event, sent actor.Instant) {
	a.mail = append(a.mail, message{ev, sent})
	from := senderOf(&ev)
	a.senders[idKeyOf(from)]++
	if told := a.process.s.o.MailArrived; told != nil {
		told(a.process, a.id, from, a.senders[idKeyOf(from)])
	}
	if len(a.mail) > mailMax {
		a.process.s.o.Environment.Panicked(a.process, a.id,
			fmt.Sprintf("the mailbox of %s holds more than %d events: credits don't bound it (rule S21)", a.id, mailMax), nil)
	}
	a.queueTurn()
}

func (a *hostedActor) queueTurn() {
	if a.turnQueued {
		return
	}
	a.turnQueued = true
	s := a.process.s
	s.push(item{at: s.now + s.delay(s.o.Knobs.TurnMax), actor: a, turn: true})
}

// hooks connect the code under test with the simulator.
type hooks struct{ m *Process }

// Buggify takes the rare path in a quarter of the calls, at a quarter of the sites;
// which sites depends on the seed.
func (h hooks) Buggify(site string) bool {
	return h.buggify(site, h.m.rand.Chance(1, 4))
}

func (h hooks) BuggifyFor(site string, key uint64) bool {
	return h.buggify(site, actor.Mix(h.m.s.seed^actor.Mix(key))&3 == 0)
}

func (h hooks) buggify(site string, fires bool) bool {
	on := digestString(h.m.s.seed, site)&3 == 0 || slices.Contains(h.m.s.o.Knobs.Sites, site)
	on = on && !slices.Contains(h.m.s.o.Knobs.SitesOff, site) && !slices.Contains(h.m.s.sitesOff, site)
	if on && fires {
		h.m.s.o.Environment.Mark("buggify " + site)
	}
	return on && fires
}

// TurnOff keeps a site from firing until TurnOn.
func (s *Sched) TurnOff(site string) { s.sitesOff = append(s.sitesOff, site) }

// TurnOn undoes TurnOff.
func (s *Sched) TurnOn(site string) {
	s.sitesOff = slices.DeleteFunc(s.sitesOff, func(off string) bool { return off == site })
}

func (h hooks) Sometimes(mark string) { h.m.s.o.Environment.Mark(mark) }

func (h hooks) Observe(fact any) { h.m.s.o.Environment.Observe(h.m, fact) }

// Hooks returns the hooks for code outside of actors, such as recovery.
func (p *Process) Hooks() actor.Hooks { return hooks{p} }
