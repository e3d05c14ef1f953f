package remote

import (
	"errors"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/feed"
	"sierradb/node/replica"
	"sierradb/node/wire"
	"sierradb/vfs"
)

// reply reads and sends what the replica has answered for a conversation, as far as its window allows.
func (g *Guest) reply(env *actor.Env, v *visit) {
	most, window := packetBytes, windowBytes
	if len(v.answered) > 0 && env.Hooks.Buggify("guest/small-replies") {
		most, window = 1, 1
	}
	for len(v.answered) > 0 && v.unackedBytes < window {
		var body []byte
		for len(v.answered) > 0 && len(body) < most {
			e := v.answered[0]
			v.answered[0], v.answered = nil, v.answered[1:]
			events := g.readEvents(env, e, most)
			body = wire.AppendItem(body, wire.AppendReply(make([]byte, 0, len(events)+64), &e.reply, events))
		}
		v.send(env, body)
		v.owesWord = false
	}
	if cap(g.events) > 2*packetBytes {
		g.events = nil
	}
	if v.owesWord || len(v.answered) > 0 && v.nudged < v.sent {
		// A packet without a body makes the reader say how far it is, which opens the window.
		v.send(env, nil)
		v.owesWord, v.nudged = false, v.sent
	}
}

// readEvents encodes the first events of an errand with their frames: about so many bytes, and one event at least. A
// scan asks for the others itself; those of a subscriber are kept for its next fetch.
func (g *Guest) readEvents(env *actor.Env, e *errand, most int) []byte {
	g.plan, g.events = g.plan[:0], g.events[:0]
	for i := range e.events {
		g.plan = append(g.plan, e.events[i].Position)
	}
	g.cursor.Plan(g.plan)
	defer g.cursor.Plan(nil)
	for i, p := range g.plan {
		located := wire.Located{Segment: p.Segment.Number(), Offset: p.Offset, Item: p.Item, Source: e.events[i].Source}
		if i == 0 || p.Segment != g.plan[i-1].Segment || p.Offset != g.plan[i-1].Offset {
			if len(g.events) >= most {
				e.keep(e.events[i:])
				break
			}
			var err error
			if located.Frame, err = g.cursor.Frame(p); err != nil {
				if e.keep(e.events[i:]); i == 0 {
					e.fail(g.unreadable(env, err))
				}
				break
			}
		}
		g.events = wire.AppendLocated(g.events, located)
	}
	return g.events
}

// keep gives events back to the subscriber, if there is one.
func (e *errand) keep(events []feed.FetchedEvent) {
	if s := e.subscriber; s != nil {
		s.rest, e.reply.Broken = slices.Concat(events, s.rest), true
	}
}

func (e *errand) fail(err error) {
	if e.fetch {
		e.reply.FetchErr = err
	} else {
		e.reply.Err = err
	}
}

// unreadable reports that a frame can't be read, and returns what the other node is told.
func (g *Guest) unreadable(env *actor.Env, err error) error {
	if errors.Is(err, vfs.ErrClosed) {
		return Moved(g.Bucket)
	}
	env.Hooks.Sometimes("remote: a guest can't read a frame")
	env.Hooks.Observe(&event.Unreadable{Err: err})
	if errors.Is(err, event.ErrDamaged) {
		env.Tell(replica.ID(g.Bucket), actor.Event{Kind: replica.DamageFound, Err: err})
	}
	return err
}
