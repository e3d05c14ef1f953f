package dealer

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
	// talkBytes is about how large a message gets.
	talkBytes = 64 << 10
	// earlyMax is how far an ask may be ahead of one that is missing.
	earlyMax = 1 << 12
	// visitMax is how long another dealer may be silent. Its last messages have long arrived by then.
	visitMax = 30 * actor.Second
)

// outbox gathers what goes to a node.
type outbox struct {
	node  uint32
	talk  wire.Talk
	full  [][]byte // messages that are complete
	bytes int      // in talk, about
}

func (o *outbox) added(number uint64, items, text int) {
	o.talk.Numbers = append(o.talk.Numbers, number)
	if o.bytes += 64 + 32*items + text; o.bytes >= talkBytes {
		o.seal()
	}
}

func (o *outbox) seal() {
	if t := &o.talk; len(t.Numbers) > 0 {
		o.full = append(o.full, t.Encode())
		t.Numbers, t.Asks, t.Answers, o.bytes = nil, nil, nil, 0
	}
}

func (o *outbox) send(env *actor.Env) {
	o.seal()
	for _, body := range o.full {
		env.Send(actor.Send{Node: o.node, To: env.Self, Body: body, Since: wire.Forgetting})
	}
	o.full = nil
}

// call is the asking side of a conversation.
type call struct {
	outbox
	open  []*Errand // from number talk.Floor on; nil: it has its answer
	heard actor.Instant
}

func (d *Dealer) forward(env *actor.Env, e *Errand) {
	if d.call == nil {
		talk := wire.Talk{Conversation: env.Rand.Uint64(), Floor: 1, Term: d.lead.Term}
		d.call = &call{outbox: outbox{node: uint32(d.lead.Leader), talk: talk}, heard: env.Now}
	}
	c := d.call
	e.number, c.open = c.talk.Floor+uint64(len(c.open)), append(c.open, e)
	c.ask(env, e)
}

func (c *call) ask(env *actor.Env, e *Errand) {
	e.sentAt, c.talk.Asks = max(env.Now, 1), append(c.talk.Asks, e.GroupAsk)
	c.added(e.number, len(e.Receipts), len(e.Reason))
}

// hangUp ends the conversation with the leader. Its open asks wait again.
func (d *Dealer) hangUp() {
	if d.call != nil {
		d.waiting = append(slices.DeleteFunc(d.call.open, func(e *Errand) bool { return e == nil }), d.waiting...)
		d.call = nil
	}
}

// visit is the answering side.
type visit struct {
	outbox
	floor, next uint64             // asks below floor are forgotten, those below next are taken
	asks        map[uint64]*Errand // by number, with their answers
	heard       actor.Instant
	term        uint64 // that the asks are for; 0 if their node is too old to say
}

// serves says whether this node may carry out the asks of a visit. A node forgets its visits with the lead, so only the
// term keeps it from carrying out a repeated ask a second time when it leads again.
func (d *Dealer) serves(v *visit) bool { return d.leads() && (v.term == d.lead.Term || v.term == 0) }

func (v *visit) say(e *Errand) {
	v.talk.Answers = append(v.talk.Answers, e.Answer)
	text := 0
	for i := range e.Answer.Dealt {
		text += len(e.Answer.Dealt[i].Reason)
	}
	v.added(e.number, len(e.Answer.Dealt)+len(e.Answer.State.Consumers), text)
}

func (d *Dealer) receive(env *actor.Env, node uint32, t *wire.Talk) {
	if t.IsAnswer {
		d.takeAnswers(env, t)
		return
	}
	i := slices.IndexFunc(d.visits, func(v *visit) bool { return v.talk.Conversation == t.Conversation && v.node == node })
	if i < 0 {
		box := outbox{node: node, talk: wire.Talk{Conversation: t.Conversation, IsAnswer: true}}
		i, d.visits = len(d.visits), append(d.visits, &visit{outbox: box, asks: make(map[uint64]*Errand), term: t.Term})
	}
	v := d.visits[i]
	if v.heard = env.Now; t.Floor > v.floor {
		v.floor, v.next = t.Floor, max(v.next, t.Floor)
		maps.DeleteFunc(v.asks, func(n uint64, _ *Errand) bool { return n < v.floor })
	}
	for i, n := range t.Numbers {
		if e := v.asks[n]; e != nil && e.answered {
			env.Hooks.Sometimes("dealer: answer sent again")
			v.say(e)
		} else if e == nil && n >= v.next && n-v.next < earlyMax {
			v.asks[n] = &Errand{GroupAsk: t.Asks[i], visit: v, number: n, came: env.Now}
		}
	}
	for ; v.asks[v.next] != nil; v.next++ {
		d.waiting = append(d.waiting, v.asks[v.next])
	}
}

func (d *Dealer) takeAnswers(env *actor.Env, t *wire.Talk) {
	c := d.call
	if c == nil || c.talk.Conversation != t.Conversation {
		return
	}
	for i, n := range t.Numbers {
		if at := n - c.talk.Floor; at < uint64(len(c.open)) && c.open[at] != nil {
			e := c.open[at]
			e.Answer, c.open[at], c.heard = t.Answers[i], nil, env.Now
			d.answer(env, e, nil)
		}
	}
	for len(c.open) > 0 && c.open[0] == nil {
		c.open = c.open[1:]
		c.talk.Floor++
	}
}

// tickTalks repeats asks, and ends conversations.
func (d *Dealer) tickTalks(env *actor.Env) {
	d.visits = slices.DeleteFunc(d.visits, func(v *visit) bool { return env.Now-v.heard >= visitMax })
	c := d.call
	if c == nil {
		return
	}
	over := len(c.open) == 0 && env.Now-c.heard >= visitMax/2
	for i, e := range c.open {
		switch {
		case e == nil:
		case d.giveUp(env, e):
			c.open[i], over = nil, true // the other side may wait for it for ever
		case env.Now-e.sentAt >= resendEvery:
			c.ask(env, e)
		}
	}
	if over {
		d.hangUp()
	}
}

// speak sends what has gathered.
func (d *Dealer) speak(env *actor.Env) {
	if d.call != nil {
		d.call.send(env)
	}
	for _, v := range d.visits {
		v.send(env)
	}
}
