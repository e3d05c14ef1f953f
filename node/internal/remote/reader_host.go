package remote

import (
	"errors"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/replica"
	"sierradb/node/wire"
	"sierradb/vfs"
)

// With whom a reader has its conversation, and when that ends.

// Flush begins a conversation if one is needed, and sends what is to be asked.
func (r *Reader) Flush(env *actor.Env) {
	contact, known := r.relay.Contact()
	if r.line != nil && known && contact != r.contact {
		// The leader has everything first, and is replaced if it hangs.
		r.end(env)
		r.failed = r.failed[:0]
	}
	if r.line == nil && len(r.questions) > 0 && !r.resting {
		r.begin(env)
	}
	if r.line != nil && r.isAwaited {
		r.send(env)
	}
}

// hosts returns whom the reader can ask, the best first.
func (r *Reader) hosts() []uint32 {
	hosts := r.o.Hosts()
	if contact, known := r.relay.Contact(); known {
		hosts = slices.Insert(slices.DeleteFunc(hosts, func(n uint32) bool { return n == contact }), 0, contact)
	}
	return slices.DeleteFunc(hosts, func(n uint32) bool { return n == r.o.Node })
}

// begin begins a conversation with the next host, and asks all that has no answer.
func (r *Reader) begin(env *actor.Env) {
	hosts := slices.DeleteFunc(r.hosts(), func(n uint32) bool { return slices.Contains(r.failed, n) })
	r.resting = len(hosts) == 0
	if r.resting {
		r.failed = r.failed[:0]
		return
	}
	r.contact, _ = r.relay.Contact()
	r.line = &line{node: hosts[0], to: ReadServerID(r.o.Bucket), head: wire.Packet{Conversation: env.Rand.Uint64()}}
	r.began = env.Now
	r.quiet = 0
	r.readServer = 0
	r.name = ""
	for _, id := range r.open() {
		r.say(env, r.askOf(id, r.questions[id]))
	}
}

// end ends the conversation. Its subscribers are gone.
func (r *Reader) end(env *actor.Env) {
	if r.line == nil {
		return
	}
	r.line.end(env)
	for _, name := range r.names() {
		s := r.subscribers[name]
		if q := r.remove(s.fetch); q != nil {
			r.refuse(env, q, Moved(r.o.Bucket))
		}
		r.count(s.session, -1)
	}
	clear(r.subscribers)
	r.line, r.asks = nil, nil
	r.isAwaited = false
}

// Close ends the conversation, since the node's own replica serves again, and hands the lookups and surveys that have
// no answer to pass.
func (r *Reader) Close(env *actor.Env, pass func(actor.Event)) {
	r.end(env)
	for _, id := range r.open() {
		if q := r.remove(id); q.lookup != nil {
			pass(actor.Event{From: q.from, Kind: replica.LookupRequest, Token: uint64(env.Now - q.came), Body: q.lookup})
		} else {
			pass(actor.Event{From: q.from, Kind: replica.SurveyRequest, Body: q.survey})
		}
	}
}

// Lost takes the news that a node can't be reached, or has sent what can't be right.
func (r *Reader) Lost(env *actor.Env, node uint32) {
	if r.line != nil && r.line.node == node {
		r.leave(env)
	}
}

// Distrust goes on with another host, since a session has found frames of this one corrupt.
func (r *Reader) Distrust(env *actor.Env) {
	if r.line != nil {
		env.Hooks.Sometimes("remote: a host is distrusted")
		r.leave(env)
	}
}

// leave ends the conversation with a host that can't serve.
func (r *Reader) leave(env *actor.Env) {
	env.Hooks.Sometimes("remote: another host is asked")
	r.failed = append(r.failed, r.line.node)
	r.end(env)
}

// isHostsFault says whether another node may do better than one that has answered with an error.
func isHostsFault(err error) bool {
	return errors.Is(err, event.ErrUnavailable) || errors.Is(err, event.ErrCorrupt) || errors.Is(err, vfs.ErrIO)
}

// Tick keeps the conversation going, and gives up what has waited too long.
func (r *Reader) Tick(env *actor.Env) {
	r.resting = false
	if r.hurried > 0 {
		r.expire(env)
	}
	if r.line == nil {
		return
	}
	r.unsaid++
	every := idleTicks
	if r.hurried > 0 || r.line.lacks() || len(r.line.unacked) > 0 {
		every = hurriedTicks
	}
	r.quiet++
	switch {
	case r.quiet >= silentTicks<<r.patience:
		r.patience = min(r.patience+1, 2) // a large reply may need longer on a thin link
		r.leave(env)
	case r.unsaid >= idleTicks && len(r.sessions) == 0:
		r.end(env)
		r.failed = r.failed[:0]
	case r.unsaid >= every && len(r.sessions) > 0, len(r.asks) > 0:
		r.send(env)
	}
}
