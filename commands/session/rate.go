package session

import (
	"sierradb/commands"
	"sierradb/core/actor"
	"sierradb/internal/base/load"
)

// delays is how a session keeps the rate of its user. It holds back one request, and takes no further command
// meanwhile, so the rest of a pipeline waits in the client's socket and takes no memory here.
type delays struct {
	commandsAt  actor.Instant // when the session takes commands again; 0: it does
	delayedCall uint64        // with commandsAt: the number of the command that was held back
	delayedFrom actor.Instant // with commandsAt: since when
	pushesAt    actor.Instant // when subscriptions go on; 0: they do
	pushesFrom  actor.Instant // with pushesAt: since when they wait
	delayRate   int           // from which commandsAt and pushesAt follow
}

const (
	// delayToken identifies the timers for the ends of delays.
	delayToken = 1<<63 + 8
	// pushRounds is how often in a second subscriptions at the full rate are charged, and may have to pause.
	pushRounds = 100
	// closedDelayMax is the longest delay for a client that has closed its side. Most such clients have timed out and
	// try again, so their abandoned requests would make the delay and the number of connections grow without end.
	closedDelayMax = 5 * actor.Second
)

var errLeftWhileDelayed = commands.Errorf(commands.Unavailable,
	"the command was not run: it waited for the rate of its user, and the client has closed its side of the connection")

// isRated reports whether a request counts for the rate. An acknowledgement does not, or its lease could expire.
func (r *request) isRated() bool {
	return r.concernsEvents() && (!r.usesGroup() || len(r.query.Group.Receipts) == 0)
}

// chargeRate charges the request of c, and marks it as delayed if the user is in debt. A read is charged for its events
// afterwards.
func (s *Session) chargeRate(c *call) {
	if s.meter.Rate() == 0 || !c.req.isRated() {
		return
	}
	work := uint64(1)
	if c.req.append != nil {
		work = load.WorkOf(&c.req.append.Transaction)
	}
	if c.seq != s.tail-1 || s.commandsAt != 0 || s.draining { // a further request of a command that has had its turn
		s.meter.Owe(work)
		return
	}
	if start := s.meter.Reserve(work, s.env.Now); start > s.env.Now {
		s.env.Hooks.Sometimes("commands/request-delayed")
		c.req.isDelayed = true
		s.commandsAt, s.delayedFrom = start, s.env.Now
		s.delayedCall = c.seq
		s.wakeAt(start)
	}
}

func (s *Session) wakeAt(t actor.Instant) {
	s.delayRate = s.meter.Rate()
	s.env.After(max(t-s.env.Now, actor.Millisecond), delayToken)
}

// awaitsRate reports whether a delay keeps the session from taking a command.
func (s *Session) awaitsRate() bool { return s.commandsAt != 0 }

// awaitsCost reports whether the next command has to wait for a read, whose cost is known only at its end. A read that
// waits for events may never end, and so holds up nothing.
func (s *Session) awaitsCost() bool {
	if s.meter.Rate() == 0 || s.outstanding() == 0 {
		return false
	}
	last := s.at(s.tail - 1)
	return last.state != callDone && last.req.heavy() && !last.req.query.Wait
}

// pushesAwaitRate reports whether the rate keeps subscriptions from reading another event.
func (s *Session) pushesAwaitRate() bool {
	if rate := s.meter.Rate(); rate > 0 && s.meter.Owed() > uint64(rate/pushRounds) {
		s.chargePushes()
	}
	return s.pushesAt != 0
}

func (s *Session) chargePushes() {
	if paidAt := s.meter.Settle(s.env.Now); paidAt > s.env.Now && s.pushesAt == 0 {
		s.env.Hooks.Sometimes("commands/pushes-delayed")
		s.pushesAt, s.pushesFrom = paidAt, s.env.Now
		s.wakeAt(paidAt)
	}
}

// reviewDelays ends the delays whose time has come, or whose rate has changed.
func (s *Session) reviewDelays() {
	now, isOutdated := s.env.Now, s.delayRate != s.meter.Rate()
	if s.pushesAt != 0 && (now >= s.pushesAt || isOutdated) {
		s.meter.Pending.Delayed += now - s.pushesFrom
		s.pushesAt = 0
	}
	if s.commandsAt == 0 {
		return
	}
	if now >= s.commandsAt || isOutdated {
		s.meter.Pending.Delayed += now - s.delayedFrom
		s.commandsAt = 0
	}
	if s.delayedCall < s.head {
		return
	}
	switch c := s.at(s.delayedCall); {
	case c.state != callWaiting || !c.req.isDelayed:
	case isOutdated:
		s.endDelay(c)
		s.chargeRate(c)
	case s.commandsAt == 0 || s.draining || s.recalled: // others must not wait for its memory; the next command waits
		s.endDelay(c)
	case s.inputClosed && s.commandsAt-now > closedDelayMax:
		s.refuseHeldBack(c, s.turnAway(errLeftWhileDelayed))
	}
}

func (s *Session) endDelay(c *call) {
	s.meter.Started()
	c.req.isDelayed = false
	c.began = s.env.Now // the store was not slow, so neither the metrics nor the slow log count the delay
	s.mayStartWaiting = true
}
