package sim

import (
	"slices"
	"strconv"

	"sierradb/core/actor"
	"sierradb/core/event"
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
func (g *Gen) ackPolicy(sub *subscription) ackPolicy {
	if sub.window == 0 {
		return choose(g.Rand, ackNothing, ackNothing, ackLater, ackAnything)
	}
	return choose(g.Rand, ackEach, ackEach, ackLater, ackLater, ackAnything, ackNothing)
}

// noteSubscription notes what a request that goes out does to subscriptions.
func (cn *conn) noteSubscription(req *Request) {
	req.ProtoAfter = cn.proto
	if !cn.begun {
		cn.begun = req.Raw != nil || !isOption(req.Args[0], "AUTH")
		cn.pushFrames = req.Raw == nil && isOption(req.Args[0], "COMMAND")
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
		sub.request, sub.conn, sub.number, sub.waits = req, cn, len(c.subs), cn.waits
		sub.ackPolicy = c.gen.ackPolicy(sub)
		c.subs = append(c.subs, sub)
		cn.subs = append(cn.subs, sub)
		cn.machine.subscriptionsAsked[cn.id]++
		if req.SubNumber == 0 {
			req.SubNumber = len(c.subs)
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
func (cn *conn) blockedAhead(req *Request) (sum actor.Instant) {
	if req.Deletion != nil || slices.ContainsFunc(cn.waiting, func(o *Request) bool { return o.Deletion != nil }) {
		sum = linksMax(cn.w.knobs)
	}
	for _, o := range cn.waiting {
		if o.Blocks && o.BlockFor == 0 {
			return -1
		}
		sum += o.BlockFor
	}
	return sum
}

// pushArrived hands the client a push.
func (c *Client) pushArrived(f *frame) {
	w, sub := c.w, f.sub
	if sub == nil {
		return // the push was wrong, and the property is switched off
	}
	w.sched.Note(func() string { return "<- push " + shorten(f.value.String()) }, 22, uint64(c.n))
	if f.source != nil {
		f.source.clientNext, f.source.received = f.position+1, true
		sub.received++
		sub.lastCursor = uint64(f.value.Elems[2].Int)
	}
	if w.plan.Script != nil {
		return // the script has all requests
	}
	if f.value.Elems[0].Text() == "closed" && len(f.value.Elems) == 5 {
		words := c.afterClose(f) // wait a little: what ended it may not be over
		w.sched.After(10*actor.Millisecond+actor.Instant(c.rand.Uint64n(uint64(w.ackDelayMax()))), func() {
			c.queueResubscribe(sub, words)
		})
		return
	}
	if f.source == nil {
		return
	}
	if n := w.knobs.ReadPauseOneIn; n > 0 && !w.healed && c.rand.Chance(1, n) {
		c.stopReading(actor.Instant(c.rand.Range(1, 1500)) * actor.Millisecond)
	}
	switch sub.ackPolicy {
	case ackEach:
		c.queueAck(sub)
	case ackLater, ackAnything:
		if !sub.ackQueued {
			sub.ackQueued = true
			w.sched.After(actor.Instant(c.rand.Uint64n(uint64(w.ackDelayMax()))), func() {
				if sub.ackQueued = false; sub.conn == c.conn {
					c.queueAck(sub)
				}
			})
		}
	}
}

// ackDelayMax is how long clients delay an acknowledgement that can wait. In the last
// phase they hurry: a window of one event needs one for each event.
func (w *World) ackDelayMax() actor.Instant {
	if w.healed {
		return 5 * actor.Millisecond
	}
	return 300 * actor.Millisecond
}

// queueAck lets the client send an EACK when it has room for a request.
func (c *Client) queueAck(sub *subscription) {
	for _, other := range c.acksDue {
		if other == sub {
			return
		}
	}
	c.acksDue = append(c.acksDue, sub)
	c.wake(c.thinkTime())
}

// nextAck makes the next EACK or subscribes again; nil when neither is due.
func (c *Client) nextAck() *Request {
	for len(c.acksDue) > 0 {
		sub := c.acksDue[0]
		if sub.state == subEnded {
			c.acksDue = c.acksDue[1:]
			continue
		}
		switch {
		case sub.ackPolicy != ackAnything:
			c.acksDue = c.acksDue[1:]
			return c.gen.eack(sub, sub.lastCursor)
		case !sub.lastAcked && c.rand.Chance(1, 2):
			return c.gen.eack(sub, c.gen.randomCursor(sub))
		case !sub.lastAcked:
			sub.lastAcked = true
			return c.gen.eack(sub, sub.lastCursor)
		}
		c.acksDue, sub.lastAcked = c.acksDue[1:], false
		if c.rand.Chance(1, 2) { // sometimes the last word is about an old event
			return c.gen.eack(sub, c.rand.Uint64n(sub.lastCursor+1))
		}
	}
	if cn := c.conn; len(c.resubscribe) > 0 && c.n%2 == 0 && cn != nil && !cn.waits && len(cn.subs) == 0 {
		return &Request{Workload: c.w.workloadOf("CLIENT"), Args: argv("CLIENT", "SETINFO", "LIB-NAME", "redis-rs")}
	}
	for len(c.resubscribe) > 0 {
		args := c.resubscribe[0]
		if c.resubscribe = c.resubscribe[1:]; c.w.positions.haveMoved(c.w.model, args) {
			continue
		}
		c.gen.speakRESP3()
		return c.gen.subscribe(args)
	}
	return nil
}

// randomCursor draws a cursor that a client may acknowledge by mistake: an old one, one
// that it has not got yet, one that will never exist.
func (g *Gen) randomCursor(sub *subscription) uint64 {
	switch at := sub.lastCursor; g.Intn(5) {
	case 0:
		return at - g.Uint64n(at+1)
	case 1:
		return at + g.Uint64n(4)
	case 2:
		return choose[uint64](g.Rand, 0, 1<<40, event.NoVersion, 1<<64-1)
	default:
		return at - min(at, g.Uint64n(3))
	}
}

// queueResubscribes lets the client start its subscriptions again after the connection
// was lost.
func (c *Client) queueResubscribes(cn *conn) {
	c.acksDue = nil
	if c.w.plan.Script != nil || c.w.leaving {
		return
	}
	for _, sub := range cn.subs {
		if sub.lostAlive && sub.known && c.rand.Chance(7, 8) {
			c.queueResubscribe(sub, sub.resumeWords())
		}
	}
}

// queueResubscribe lets the client subscribe again from positions, given as the words
// that follow FROM; without any it starts at LATEST.
func (c *Client) queueResubscribe(sub *subscription, words []string) {
	if len(c.resubscribe) >= subscriptionsKept(c.w.knobs) || c.w.leaving {
		return
	}
	args := slices.Clone(sub.request.Args[:sub.selectorWords])
	if len(words) > 0 {
		args = append(append(args, argv("FROM")...), argv(words...)...)
	}
	if sub.window > 0 {
		args = append(args, argv("WINDOW", strconv.FormatUint(sub.window, 10))...)
	}
	c.resubscribe = append(c.resubscribe, append(args, sub.filter.words()...))
	c.w.counters.Add("subscriptions taken up again", 1)
	c.wake(c.thinkTime())
}

// resumeWords are the positions after the events that the client got, as words for FROM. A source of which it got none
// has its first start position, or nothing for LATEST.
func (sub *subscription) resumeWords() (words []string) {
	several := make(map[string]bool)
	for i, s := range sub.sources {
		for _, o := range sub.sources[i+1:] {
			several[s.name] = several[s.name] || s.name == o.name
		}
	}
	words = append(words, "MAP")
	for _, s := range sub.sources {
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

// afterClose is what follows FROM to go on after a push that ended a subscription. A client whose next event is damaged
// sometimes leaves it out.
func (c *Client) afterClose(f *frame) (words []string) {
	if list := f.value.Elems[4]; f.sub.at == nil {
		words = append(words, "MAP")
		for i := range list.Elems {
			words = append(words, list.Elems[i].Text())
		}
		return words
	}
	if f.sub.ownPosition && !f.sub.at.isExact() {
		return nil // nobody knows with which events it would go on; pages are checked from there
	}
	behind, _ := f.sub.conn.machine.checkSkip(f.value.Elems[3].Text(), f.sub.pulled(c.w.knobs.Partitions),
		f.value.Elems[4].Text(), f.sub.at)
	if behind != "" && c.rand.Chance(1, 2) {
		return []string{behind}
	}
	return []string{f.value.Elems[4].Text()}
}
