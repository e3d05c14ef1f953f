package commands

import (
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
)

// description is what a session keeps only to say what its client is and does, for CLIENT LIST and the metrics.
type description struct {
	began actor.Instant
	// hasNews says that the reporter is told after this batch, without having asked: the session of a client that has
	// stopped reading can't answer, and it is that client which an operator looks for.
	hasNews bool
	served  event.Served // reused, so that counting a command allocates nothing

	pulled   event.Progress // see event.Client, as for the next two
	pulledTo uint64
	tookOver [4]uint64
	pulledAt actor.Instant
}

// pullExpiry is how long a connection has to do other things after a page until it is no consumer any more.
const pullExpiry = 60 * actor.Second

// describe returns what the client is now.
func (s *Session) describe() *event.Client {
	c := &event.Client{
		ID: s.conn.ID, Address: s.o.Address, Name: s.conn.Name, LibName: s.conn.LibName, LibVersion: s.conn.LibVersion,
		Proto: int(s.conn.Proto), ReadOnly: s.conn.ReadOnly, Began: s.began, LastInput: max(s.began, s.lastInput),
		TookOver: s.tookOver,
	}
	if s.login.User != nil {
		c.User = s.login.User.Name
	}
	for _, l := range s.earlier {
		if l.User != nil {
			c.EarlierUsers = append(c.EarlierUsers, l.User.Name)
		}
	}
	if s.lastInput-s.pulledAt < pullExpiry {
		c.Pulled, c.PulledTo = s.pulled, s.pulledTo
	}
	for _, u := range s.subs.list {
		p := event.Progress{Sources: u.request.Sources, Next: slices.Clone(u.request.Next)}
		if u.window > 0 || u.acked > 0 { // other subscribers need not acknowledge anything
			p.Unacked = u.sent - u.acked
		}
		c.Subscriptions = append(c.Subscriptions, p)
	}
	return c
}

// notePull remembers where a page with a position has ended.
func (s *Session) notePull(p event.Pull, isOfModule bool) {
	if isOfModule {
		unsharePull(&p)
	}
	if from := hashOf(&p.At); from != s.pulledTo && p.At.Places != nil {
		copy(s.tookOver[1:], s.tookOver[:])
		s.tookOver[0] = from
	}
	s.hasNews = s.hasNews || s.pulled.Sources == nil
	s.pulled = event.Progress{Sources: p.Sources, Next: p.Numbers}
	s.pulledTo = hashOf(&p.Next)
	s.pulledAt = s.env.Now
}

func hashOf(p *event.Position) uint64 {
	h := uint64(1)
	for _, at := range p.Places {
		h = actor.Mix(actor.Mix(h+uint64(at.Segment)) + uint64(at.Offset)<<16 + uint64(at.Item))
	}
	return h
}

// count tells the metrics of a command whose reply is complete.
func (s *Session) count(c *Call) {
	s.served = event.Served{Code: string(c.code), Took: s.env.Now - c.began}
	if c.module != noModule {
		s.served.Command = s.set.modules[c.module].Spec.Name
	}
	s.env.Hooks.Observe(&s.served)
}
