// Package remote lets the sessions of a node read a bucket from the replica of another node.
//
// A [Reader] takes the lookups and fetches of the sessions in place of a replica, and asks the [ReadServer] of a node
// that has a replica. To that replica, the read server is a session like any other. The read server reads the frames of
// the events that are found, and sends the frames as they are: the session checks them as it checks frames from a file.
//
// Reader and read server have a conversation, in which no message is lost, repeated or overtaken (line.go). If anything
// else goes wrong, the conversation ends, and a new conversation begins, mostly with another node. Lookups are then
// sent again, and subscribers are gone: their sessions know how far they have read, and subscribe anew.
package remote

import (
	"sierradb/core/actor"
	"sierradb/node/wire"
)

// line is one side of a conversation. It sends a packet again only when the other side says that it is missing: on a
// thin link, a timer would send large ones twice that are only slow. Packets without a body take the same way as the
// others, so that they show a loss, and never pretend one.
type line struct {
	node uint32
	to   actor.ID
	kind []byte      // stands before each packet
	head wire.Packet // names the conversation

	sent         uint64
	unacked      [][]byte // bodies of the last packets up to sent
	unackedBytes int
	resendAt     actor.Instant // none is sent again before

	got     uint64            // all packets up to this one have arrived
	shown   uint64            // the highest number that the other side has sent
	early   map[uint64][]byte // bodies behind one that is missing
	untaken int               // bytes that have arrived since the other side was last told
}

const (
	// packetBytes is about how large a packet gets, and the events of one reply.
	packetBytes = 256 << 10
	// windowBytes is how much a read server sends before it hears that some has arrived.
	windowBytes = 2 << 20
	earlyMax    = 1024
	resendEvery = 200 * actor.Millisecond
)

// send sends a packet. Without a body it only says how far this side is.
func (l *line) send(env *actor.Env, body []byte) {
	if len(body) > 0 {
		l.sent++
		l.unacked, l.unackedBytes = append(l.unacked, body), l.unackedBytes+len(body)
	}
	l.transmit(env, wire.Packet{Number: l.sent, Body: body})
}

// end tells the other side that the conversation is over. If that is lost, it finds out by the silence.
func (l *line) end(env *actor.Env) { l.transmit(env, wire.Packet{Over: true}) }

func (l *line) transmit(env *actor.Env, p wire.Packet) {
	p.Conversation = l.head.Conversation
	p.ReadServer = l.head.ReadServer
	p.Acked = l.got
	p.Missing = l.lacks()
	l.untaken = 0
	b := wire.AppendPacket(append(make([]byte, 0, len(p.Body)+48), l.kind...), &p)
	env.Send(actor.Send{Node: l.node, To: l.to, Body: b, Bulk: true})
}

// lacks reports whether a packet of the other side is missing.
func (l *line) lacks() bool { return l.shown > l.got }

// take takes a packet, and returns the bodies that are next. The packet must not name more than was sent.
func (l *line) take(env *actor.Env, p *wire.Packet) (bodies [][]byte) {
	for uint64(len(l.unacked)) > l.sent-p.Acked {
		l.unackedBytes -= len(l.unacked[0])
		l.unacked[0], l.unacked = nil, l.unacked[1:]
	}
	l.shown = max(l.shown, p.Number)
	if len(p.Body) > 0 && p.Number > l.got && p.Number-l.got <= earlyMax {
		if l.early == nil {
			l.early = make(map[uint64][]byte)
		}
		l.early[p.Number] = p.Body
	}
	for body := l.early[l.got+1]; body != nil; body = l.early[l.got+1] {
		l.got++
		delete(l.early, l.got)
		bodies, l.untaken = append(bodies, body), l.untaken+len(body)
	}
	if p.Missing && env.Now >= l.resendAt && uint64(len(l.unacked)) == l.sent-p.Acked {
		env.Hooks.Sometimes("remote: packets sent again")
		l.resendAt = env.Now + resendEvery
		for i, body := range l.unacked {
			l.transmit(env, wire.Packet{Number: p.Acked + 1 + uint64(i), Body: body})
		}
	}
	return bodies
}
