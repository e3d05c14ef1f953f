package sched

import (
	"fmt"

	"sierradb/core/actor"
	"sierradb/internal/base/mail"
	"sierradb/internal/base/task"
)

// runTurn gives an actor its turn: a batch of its mail, then Flush.
func (s *Sched) runTurn(a *hostedActor) {
	if still := max(a.process.pausedUntil, a.busyUntil); still > s.now {
		s.push(item{at: min(still, s.now+actor.Second), actor: a, turn: true}) // a pause may be ended early
		return
	}
	a.turnQueued = false
	n := min(len(a.mail), 1+s.rand.Intn(s.o.Knobs.BatchMax))
	a.env.Now = s.now - a.process.started
	a.env.Wall = a.process.Wall()
	a.env.Peers = a.process.peers
	if len(a.mail) >= backlogMin && a.id.Role == actor.Replica {
		a.sortBacklog()
	}
	batch := a.mail[:n:n]
	if n == len(a.mail) {
		a.mail = nil
	} else {
		a.mail = a.mail[n:]
	}
	for i := range batch {
		a.senders[idKeyOf(senderOf(&batch[i].ev))]--
	}
	for i := range batch {
		if !s.step(a, &batch[i]) {
			return
		}
	}
	if !s.guard(a.process, a.id, func() { a.actor.Flush(&a.env) }) {
		return
	}
	if s.o.Flushed != nil {
		s.o.Flushed(a.process, a.id)
	}
	if !s.applyEffects(a) {
		return
	}
	if len(a.mail) > 0 {
		a.queueTurn()
	} else if cap(a.mail) == 0 {
		clear(batch)
		a.mail = batch[:0] // nothing arrived meanwhile: use the slice again
	}
}

// backlogMin is from how many events on the mail of a replica is a backlog. Batches are smaller here than in
// production, and so is this number.
const backlogMin = 128

// sortBacklog moves the events that overtake the clients' requests to the front of the mailbox.
func (a *hostedActor) sortBacklog() {
	front := 0
	for i := range a.mail {
		if mail.Overtakes(a.id, &a.mail[i].ev) {
			msg := a.mail[i]
			copy(a.mail[front+1:], a.mail[front:i])
			a.mail[front] = msg
			front++
		}
	}
}

func (s *Sched) step(a *hostedActor, msg *message) bool {
	ev := &msg.ev
	s.sent = msg.sent
	s.traceEvent(a, ev)
	if s.o.Watcher != nil {
		s.o.Watcher.Handled(a.process, a.id, ev, msg.sent)
	}
	if ev.Kind == actor.BarrierDone {
		s.o.Environment.BarrierDone(a.process, a.id, ev.Err)
	}
	s.stepKind = ev.Kind
	lives := s.guard(a.process, a.id, func() { a.actor.Step(&a.env, ev) })
	s.stepKind = 0
	if !lives {
		return false
	}
	if s.o.Stepped != nil {
		s.o.Stepped(a.process, a.id, ev)
	}
	return s.o.Knobs.HoldEffects || s.applyEffects(a)
}

// traceEvent adds an event that an actor takes to the trace.
func (s *Sched) traceEvent(a *hostedActor, ev *actor.Event) {
	var failed, digest uint64
	if ev.Err != nil {
		failed = 1
	}
	if s.o.Digest != nil && ev.Body != nil {
		digest = s.o.Digest(ev.Body)
	}
	text := func() string {
		body := ""
		if s.o.Describe != nil {
			body = s.o.Describe(ev)
		}
		return fmt.Sprintf("n%d.%d %-11s kind %d from %s token %d %s",
			a.process.ID, a.process.Life, a.id, ev.Kind, ev.From, ev.Token, body)
	}
	s.Note(text, NoteStep, uint64(a.process.ID), uint64(a.process.Life), uint64(a.id.Role)<<32|uint64(a.id.N),
		uint64(ev.Kind), uint64(ev.From.Role)<<32|uint64(ev.From.N), ev.Token, failed, digest)
}

// Guard runs f as code of the process: a *[Crash] ends the process, any other panic is
// reported. It returns whether f returned.
func (p *Process) Guard(f func()) bool { return p.s.guard(p, actor.ID{}, f) }

func (s *Sched) guard(m *Process, id actor.ID, f func()) (ok bool) {
	s.running = id
	defer func() {
		s.running = actor.ID{}
		if ok {
			return
		}
		p, stack := task.Cause(recover())
		m.End()
		if c, is := p.(*Crash); is {
			s.o.Environment.Crashed(m, c)
			return
		}
		if stack == nil && s.o.Stack != nil {
			stack = s.o.Stack()
		}
		s.o.Environment.Panicked(m, id, fmt.Sprint(p), stack)
	}()
	if s.o.Entropy != nil {
		s.o.Entropy(m.rand)
	}
	f()
	return true
}

// applyEffects carries out what an actor wants, in the order of the fields. It returns
// whether the actor still lives.
func (s *Sched) applyEffects(a *hostedActor) bool {
	out, p := &a.env.Out, a.process
	for i := range out.Barriers {
		s.startSync(a, &out.Barriers[i])
	}
	for _, l := range out.Loads {
		s.startLoad(a, l)
	}
	for i := range out.Tells {
		t := &out.Tells[i]
		t.Ev.From = a.id
		if p.alive && p.Actor(t.To) == nil {
			mail.ReportDrop(p.Hooks(), t)
		}
		p.Post(t.To, t.Ev)
	}
	for i := range out.Sends {
		s.send(a, &out.Sends[i])
	}
	for _, t := range out.Timers {
		s.push(item{at: s.now + max(t.After, 1), actor: a, ev: actor.Event{Kind: actor.Tick, Token: t.Token}, sent: s.now})
	}
	if len(out.Output) > 0 || out.Consumed > 0 || out.Hangup || out.Abort {
		s.Note(func() string {
			return fmt.Sprintf("n%d.%d %-11s output %q consumed %d hangup %v",
				p.ID, p.Life, a.id, out.Output, out.Consumed, out.Hangup)
		}, NoteOutput, uint64(a.id.N), DigestBytes(0, out.Output), uint64(out.Consumed))
		s.o.Environment.Output(p, a.id, out)
	}
	halt := out.Halt
	out.Reset()
	if halt != "" {
		s.o.Environment.Halt(p, a.id, halt)
	}
	return !a.gone
}

// startSync starts a sync. The order of its completion and other events is random,
// because the disk works on its own.
func (s *Sched) startSync(a *hostedActor, b *actor.Barrier) {
	token := b.Token
	asked := s.now
	work := b.Work
	if work != nil && len(b.Files)+len(b.Dirs) == 0 {
		s.startWork(a, work, token, asked)
		return
	}
	sync := s.o.Environment.Barrier(a.process, a.id, b)
	s.After(sync.After, func() {
		if a.gone {
			return
		}
		err := sync.Done()
		if err == nil && work != nil {
			s.startWork(a, work, token, asked)
			return
		}
		a.arrive(actor.Event{Kind: actor.BarrierDone, Token: token, Err: err}, asked)
	})
}
