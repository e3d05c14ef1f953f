package session

import (
	"github.com/google/uuid"

	"sierradb/commands"
	"sierradb/core/event"
)

// How a call implements [link.Subscriptions].

// sourcesMax is how many streams and partitions the subscriptions of a connection may have in
// total. Each takes about 100 bytes.
const sourcesMax = 1 << 20

func (c *call) OpenSubscription(request event.Subscription, window uint64, isSingle bool) (*event.Subscription, error) {
	s := c.s
	switch {
	case len(s.subs.list)+s.subs.opening >= s.o.Subscriptions:
		return nil, commands.Errorf(commands.Busy, "a connection may have %d subscriptions (session.subscriptions): "+
			"use another one, or end some with EUNSUB", s.o.Subscriptions)
	case s.subs.sources+len(request.Sources) > sourcesMax:
		return nil, commands.Errorf(commands.Busy, "the subscriptions of a connection may follow %d streams and "+
			"partitions in all: use another one, or end some with EUNSUB", sourcesMax)
	}
	s.subs.opening++
	s.subs.awaited++
	s.subs.sources += len(request.Sources)
	u := &subscription{s: s, id: newUUID(s), request: request, single: isSingle, window: window, epoch: s.subs.epoch}
	u.request.Sink, u.commitTimes = u, c.CommitTimes
	if request.Behind != nil {
		u.positionMax = s.positionMax(request.Sources)
	}
	return &u.request, nil
}

// newUUID returns a random UUID (RFC 9562, version 4).
func newUUID(s *Session) uuid.UUID {
	var id uuid.UUID
	for i := 0; i < len(id); i += 8 {
		n := s.env.Rand.Uint64()
		for j := range 8 {
			id[i+j] = byte(n >> (8 * j))
		}
	}
	id[6] = id[6]&0x0f | 0x40
	id[8] = id[8]&0x3f | 0x80
	return id
}

func (c *call) StartSubscription(opened *event.Subscription) uuid.UUID {
	c.subscription = opened.Sink.(*subscription)
	return c.subscription.id
}

func (c *call) DropSubscription(opened *event.Subscription) {
	c.s.subs.opened(opened.Sink.(*subscription))
	c.s.subs.sources -= len(opened.Sources)
}

func (c *call) Acknowledge(id uuid.UUID, cursor uint64) bool {
	u := c.s.subs.byID[id]
	if u == nil {
		return false
	}
	before := u.acked
	u.ack(cursor)
	if u.acked > before {
		u.noteAcked()
	}
	c.s.eventsAcked(u)
	return true
}

func (c *call) Unsubscribe(id uuid.UUID) bool {
	u := c.s.subs.byID[id]
	if u != nil {
		c.s.unsubscribe(u)
	}
	return u != nil
}
