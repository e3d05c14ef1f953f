package world

import (
	"slices"
	"strconv"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/sim/sched"
)

// What clients do with their subscriptions. Some acknowledge each event, some only now
// and then, some at random, some never; some stop reading for a while. A client that
// lost its connection subscribes again from the last event that it got; one whose
// subscription the node ended uses the positions that the node gave it.

// ackPolicy is what a client does with one subscription.
type ackPolicy uint8

const (
	ackEach     ackPolicy = iota // acknowledge each event when it arrives
	ackLater                     // acknowledge the last event, after a while
	ackAnything                  // acknowledge anything, also what was never sent
	ackNothing                   // acknowledge nothing
)

// ackPolicy draws what a client does with a subscription. One without a window needs no
// acknowledgements.
func (g *Gen) ackPolicy(sub *Subscription) ackPolicy {
	if sub.window == 0 {
		return Choose(g.Rand, ackNothing, ackNothing, ackLater, ackAnything)
	}
	return Choose(g.Rand, ackEach, ackEach, ackLater, ackLater, ackAnything, ackNothing)
}

// noteSubscription notes what a request that goes out does to subscriptions.
func (cn *Conn) noteSubscription(req *Request) {
	req.ProtoAfter = cn.Proto
	if !cn.begun {
		cn.begun = req.Raw != nil || !IsOption(req.Args[0], "AUTH")
		cn.pushFrames = req.Raw == nil && IsOption(req.Args[0], "COMMAND")
	}
	req.blockedAhead = cn.blockedAhead(req)
	if req.Bad || req.Workload == nil {
		return
	}
	cn.noteGivenUp(req)
	c := cn.client
	switch req.Workload.Name {
	case "ESUB", "EPSUB":
		sub := req.Sub
		sub.Request = req
		sub.Conn = cn
		sub.number = len(c.Subs)
		sub.waits = cn.Waits
		sub.ackPolicy = c.Gen.ackPolicy(sub)
		c.Subs = append(c.Subs, sub)
		cn.Subs = append(cn.Subs, sub)
		cn.Machine.subscriptionsAsked[cn.ID]++
		if req.SubNumber == 0 {
			req.SubNumber = len(c.Subs)
		}
		c.subsByNumber[req.SubNumber] = sub
	case "EACK":
		if req.AcksSub != nil {
			cn.acks = append(cn.acks, req)
		}
	}
}

// blockedAhead is how long the requests before this one may block because their clients
// asked for it; -1: for ever. A deletion reads before it appends, so it and those behind it wait for other nodes twice.
func (cn *Conn) blockedAhead(req *Request) (sum actor.Instant) {
	if req.Deletion != nil || slices.ContainsFunc(cn.Waiting, func(o *Request) bool { return o.Deletion != nil }) {
		sum = linksMax(cn.w.Knobs)
	}
	for _, o := range cn.Waiting {
		if o.Blocks && o.BlockFor == 0 {
			return -1
		}
		sum += o.BlockFor
	}
	return sum
}

// pushArrived hands the client a push.
func (c *Client) pushArrived(f *frame) {
	w, sub := c.World, f.sub
	if sub == nil {
		return // the push was wrong, and the property is switched off
	}
	w.Sched.Note(func() string { return "<- push " + Shorten(f.value.String()) }, sched.NotePush, uint64(c.N))
	if f.source != nil {
		f.source.clientNext, f.source.received = f.position+1, true
		sub.received++
		sub.lastCursor = uint64(f.value.Elems[2].Int)
	}
	if w.Plan.Script != nil {
		return // the script has all requests
	}
	if f.value.Elems[0].Text() == "closed" && len(f.value.Elems) == 5 {
		words := c.afterClose(f) // wait a little: what ended it may not be over
		w.Sched.After(10*actor.Millisecond+actor.Instant(c.Rand.Uint64n(uint64(w.ackDelayMax()))), func() {
			c.queueResubscribe(sub, words)
		})
		return
	}
	if f.source == nil {
		return
	}
	if n := w.Knobs.ReadPauseOneIn; n > 0 && !w.Healed && c.Rand.Chance(1, n) {
		c.stopReading(actor.Instant(c.Rand.Range(1, 1500)) * actor.Millisecond)
	}
	switch sub.ackPolicy {
	case ackEach:
		c.queueAck(sub)
	case ackLater, ackAnything:
		if !sub.ackQueued {
			sub.ackQueued = true
			w.Sched.After(actor.Instant(c.Rand.Uint64n(uint64(w.ackDelayMax()))), func() {
				sub.ackQueued = false
				if sub.Conn == c.Conn {
					c.queueAck(sub)
				}
			})
		}
	}
}

// ackDelayMax is how long clients delay an acknowledgement that can wait. In the last
// phase they hurry: a window of one event needs one for each event.
func (w *World) ackDelayMax() actor.Instant {
	if w.Healed {
		return 5 * actor.Millisecond
	}
	return 300 * actor.Millisecond
}

// queueAck lets the client send an EACK when it has room for a request.
func (c *Client) queueAck(sub *Subscription) {
	for _, other := range c.acksDue {
		if other == sub {
			return
		}
	}
	c.acksDue = append(c.acksDue, sub)
	c.Wake(c.thinkTime())
}

// nextAck makes the next EACK or subscribes again; nil when neither is due.
func (c *Client) nextAck() *Request {
	for len(c.acksDue) > 0 {
		sub := c.acksDue[0]
		if sub.State == subEnded {
			c.acksDue = c.acksDue[1:]
			continue
		}
		switch {
		case sub.ackPolicy != ackAnything:
			c.acksDue = c.acksDue[1:]
			return c.Gen.Eack(sub, sub.lastCursor)
		case !sub.lastAcked && c.Rand.Chance(1, 2):
			return c.Gen.Eack(sub, c.Gen.RandomCursor(sub))
		case !sub.lastAcked:
			sub.lastAcked = true
			return c.Gen.Eack(sub, sub.lastCursor)
		}
		c.acksDue, sub.lastAcked = c.acksDue[1:], false
		if c.Rand.Chance(1, 2) { // sometimes the last word is about an old event
			return c.Gen.Eack(sub, c.Rand.Uint64n(sub.lastCursor+1))
		}
	}
	if cn := c.Conn; len(c.Resubscribe) > 0 && c.N%2 == 0 && cn != nil && !cn.Waits && len(cn.Subs) == 0 {
		return &Request{Workload: c.World.WorkloadOf("CLIENT"), Args: Argv("CLIENT", "SETINFO", "LIB-NAME", "redis-rs")}
	}
	for len(c.Resubscribe) > 0 {
		args := c.Resubscribe[0]
		c.Resubscribe = c.Resubscribe[1:]
		if c.World.Positions.haveMoved(c.World.Model, args) {
			continue
		}
		c.Gen.SpeakRESP3()
		return c.Gen.Subscribe(args)
	}
	return nil
}

// RandomCursor draws a cursor that a client may acknowledge by mistake: an old one, one
// that it has not got yet, one that will never exist.
func (g *Gen) RandomCursor(sub *Subscription) uint64 {
	switch at := sub.lastCursor; g.Intn(5) {
	case 0:
		return at - g.Uint64n(at+1)
	case 1:
		return at + g.Uint64n(4)
	case 2:
		return Choose[uint64](g.Rand, 0, 1<<40, event.NoVersion, 1<<64-1)
	default:
		return at - min(at, g.Uint64n(3))
	}
}

// queueResubscribes lets the client start its subscriptions again after the connection
// was lost.
func (c *Client) queueResubscribes(cn *Conn) {
	c.acksDue = nil
	if c.World.Plan.Script != nil || c.World.Leaving {
		return
	}
	for _, sub := range cn.Subs {
		if sub.lostAlive && sub.Known && c.Rand.Chance(7, 8) {
			c.queueResubscribe(sub, sub.resumeWords())
		}
	}
}

// queueResubscribe lets the client subscribe again from positions, given as the words
// that follow FROM; without any it starts at LATEST.
func (c *Client) queueResubscribe(sub *Subscription, words []string) {
	if len(c.Resubscribe) >= SubscriptionsKept(c.World.Knobs) || c.World.Leaving {
		return
	}
	args := slices.Clone(sub.Request.Args[:sub.selectorWords])
	if len(words) > 0 {
		args = append(append(args, Argv("FROM")...), Argv(words...)...)
	}
	if sub.window > 0 {
		args = append(args, Argv("WINDOW", strconv.FormatUint(sub.window, 10))...)
	}
	c.Resubscribe = append(c.Resubscribe, append(args, FilterWords(sub.filter)...))
	c.World.Counters.Add("subscriptions taken up again", 1)
	c.Wake(c.thinkTime())
}

// resumeWords are the positions after the events that the client got, as words for FROM. A source of which it got none
// has its first start position, or nothing for LATEST.
func (sub *Subscription) resumeWords() (words []string) {
	several := make(map[string]bool)
	for i, s := range sub.Sources {
		for _, o := range sub.Sources[i+1:] {
			several[s.name] = several[s.name] || s.name == o.name
		}
	}
	words = append(words, "MAP")
	for _, s := range sub.Sources {
		switch {
		case s.received:
			words = append(words, s.name+"="+strconv.FormatUint(s.clientNext, 10))
		case !s.latest:
			words = append(words, s.name+"="+strconv.FormatUint(s.from, 10))
		case several[s.name]:
			return nil // pairs go by order here: one that is missing would shift the others
		}
	}
	if len(words) == 1 {
		return nil
	}
	return words
}

// afterClose is what follows FROM to go on after a push that ended a subscription. A client whose next event is corrupt
// sometimes leaves it out.
func (c *Client) afterClose(f *frame) (words []string) {
	if list := f.value.Elems[4]; f.sub.at == nil {
		words = append(words, "MAP")
		for i := range list.Elems {
			words = append(words, list.Elems[i].Text())
		}
		return words
	}
	if f.sub.ownPosition && !f.sub.at.IsExact() {
		return nil // nobody knows with which events it would go on; pages are checked from there
	}
	behind, _ := f.sub.Conn.Machine.World.Checkers.Positions.checkSkip(f.sub.Conn.Machine, f.value.Elems[3].Text(),
		f.sub.pulled(c.World.Knobs.Partitions), f.value.Elems[4].Text(), f.sub.at)
	if behind != "" && c.Rand.Chance(1, 2) {
		return []string{behind}
	}
	return []string{f.value.Elems[4].Text()}
}
