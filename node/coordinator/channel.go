package coordinator

import (
	"maps"
	"slices"

	"sierradb/core/actor"
	"sierradb/node/wire"
)

// How asks reach the leader's node. Messages may be lost, repeated and late, but an ask must not be done twice, since
// events would be dealt that nobody gets, nor out of order, since an acknowledgement that overtakes a failure would
// count for the event that has failed.

const (
	resendEvery = 400 * actor.Millisecond
	// messageBytes is about how large a message gets.
	messageBytes = 64 << 10
	// earlyMax is how far an ask may be ahead of one that is missing.
	earlyMax = 1 << 12
	// inboundIdleMax is how long another coordinator may be silent. Its last messages have long arrived by then.
	inboundIdleMax = 30 * actor.Second
)

// outbox gathers what goes to a node.
type outbox struct {
	node    uint32
	message wire.Talk
	full    [][]byte // messages that are complete
	bytes   int      // in message, about
}

func (o *outbox) added(number uint64, items, text int) {
	o.message.Numbers = append(o.message.Numbers, number)
	o.bytes += 64 + 32*items + text
	if o.bytes >= messageBytes {
		o.seal()
	}
}

func (o *outbox) seal() {
	if t := &o.message; len(t.Numbers) > 0 {
		o.full = append(o.full, t.Encode())
		t.Numbers, t.Asks, t.Answers, o.bytes = nil, nil, nil, 0
	}
}

func (o *outbox) send(env *actor.Env) {
	o.seal()
	for _, body := range o.full {
		env.Send(actor.Send{Node: o.node, To: env.Self, Body: body, Since: wire.Deleting})
	}
	o.full = nil
}

// call is the asking side of a conversation.
type call struct {
	outbox
	open  []*Request // from number message.Floor on; nil: it has its answer
	heard actor.Instant
}

func (c *Coordinator) forward(env *actor.Env, e *Request) {
	if c.call == nil {
		message := wire.Talk{Conversation: env.Rand.Uint64(), Floor: 1, Term: c.lead.Term}
		c.call = &call{outbox: outbox{node: uint32(c.lead.Leader), message: message}, heard: env.Now}
	}
	out := c.call
	e.number, out.open = out.message.Floor+uint64(len(out.open)), append(out.open, e)
	out.ask(env, e)
}

func (c *call) ask(env *actor.Env, e *Request) {
	e.sentAt, c.message.Asks = max(env.Now, 1), append(c.message.Asks, e.GroupAsk)
	c.added(e.number, len(e.Receipts), len(e.Reason))
}

// hangUp ends the conversation with the leader. Its open asks wait again.
func (c *Coordinator) hangUp() {
	if c.call != nil {
		c.waiting = append(slices.DeleteFunc(c.call.open, func(e *Request) bool { return e == nil }), c.waiting...)
		c.call = nil
	}
}

// inbound is the answering side of a channel.
type inbound struct {
	outbox
	floor, next uint64              // asks below floor are dropped from memory, those below next are taken
	asks        map[uint64]*Request // by number, with their answers
	heard       actor.Instant
	term        uint64 // that the asks are for; 0 if their node is too old to say
}

// serves says whether this node may carry out the asks of an inbound channel. A node drops its inbound channels with
// the lead, so only the term keeps it from carrying out a repeated ask a second time when it leads again.
func (c *Coordinator) serves(in *inbound) bool {
	return c.leads() && (in.term == c.lead.Term || in.term == 0)
}

func (in *inbound) say(e *Request) {
	in.message.Answers = append(in.message.Answers, e.Answer)
	text := 0
	for i := range e.Answer.Dealt {
		text += len(e.Answer.Dealt[i].Reason) + len(e.Answer.Dealt[i].Consumer)
	}
	for _, c := range e.Answer.State.Consumers {
		text += len(c.Name)
	}
	in.added(e.number, len(e.Answer.Dealt)+len(e.Answer.State.Consumers), text)
}

func (c *Coordinator) receive(env *actor.Env, node uint32, t *wire.Talk) {
	if t.IsAnswer {
		c.takeAnswers(env, t)
		return
	}
	i := slices.IndexFunc(c.inbounds, func(in *inbound) bool {
		return in.message.Conversation == t.Conversation && in.node == node
	})
	if i < 0 {
		box := outbox{node: node, message: wire.Talk{Conversation: t.Conversation, IsAnswer: true}}
		i = len(c.inbounds)
		c.inbounds = append(c.inbounds, &inbound{outbox: box, asks: make(map[uint64]*Request), term: t.Term})
	}
	in := c.inbounds[i]
	in.heard = env.Now
	if t.Floor > in.floor {
		in.floor, in.next = t.Floor, max(in.next, t.Floor)
		maps.DeleteFunc(in.asks, func(n uint64, _ *Request) bool { return n < in.floor })
	}
	for i, n := range t.Numbers {
		if e := in.asks[n]; e != nil && e.answered {
			env.Hooks.Sometimes("coordinator: answer sent again")
			in.say(e)
		} else if e == nil && n >= in.next && n-in.next < earlyMax {
			in.asks[n] = &Request{GroupAsk: t.Asks[i], inbound: in, number: n, came: env.Now}
		}
	}
	for ; in.asks[in.next] != nil; in.next++ {
		c.waiting = append(c.waiting, in.asks[in.next])
	}
}

func (c *Coordinator) takeAnswers(env *actor.Env, t *wire.Talk) {
	out := c.call
	if out == nil || out.message.Conversation != t.Conversation {
		return
	}
	for i, n := range t.Numbers {
		if at := n - out.message.Floor; at < uint64(len(out.open)) && out.open[at] != nil {
			e := out.open[at]
			e.Answer, out.open[at], out.heard = t.Answers[i], nil, env.Now
			c.answer(env, e, nil)
		}
	}
	for len(out.open) > 0 && out.open[0] == nil {
		out.open = out.open[1:]
		out.message.Floor++
	}
}

// tickChannels repeats asks, and ends conversations.
func (c *Coordinator) tickChannels(env *actor.Env) {
	c.inbounds = slices.DeleteFunc(c.inbounds, func(in *inbound) bool { return env.Now-in.heard >= inboundIdleMax })
	out := c.call
	if out == nil {
		return
	}
	over := len(out.open) == 0 && env.Now-out.heard >= inboundIdleMax/2
	for i, e := range out.open {
		switch {
		case e == nil:
		case c.giveUp(env, e):
			out.open[i], over = nil, true // the other side may wait for it for ever
		case env.Now-e.sentAt >= resendEvery:
			out.ask(env, e)
		}
	}
	if over {
		c.hangUp()
	}
}

// speak sends what has gathered.
func (c *Coordinator) speak(env *actor.Env) {
	if c.call != nil {
		c.call.send(env)
	}
	for _, in := range c.inbounds {
		in.send(env)
	}
}
