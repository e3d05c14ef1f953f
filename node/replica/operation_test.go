package replica

import (
	"errors"
	"fmt"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/segment"
)

// What clients of the cluster ask for, and how the answers are checked.

// operation is what a client asked for, and the answer.
type operation struct {
	client, session int
	append          *event.Append
	lookup          *Lookup
	payload         string
	known           uint64 // events that somebody had seen before it was sent
	given           bool   // the client chose the event id
	repeated        bool   // an earlier operation had sent the same
	done            bool
	err             error
	first           event.Sequence
}

// compare compares what a node has applied with the others.
func (c *cluster) compare(n *testNode) {
	for ; n.seen < n.log.applied; n.seen++ {
		e := n.log.entries[n.seen]
		if e.Kind != segment.Transaction {
			continue
		}
		body, err := segment.DecodeBody(e.Index, e.Data)
		var ev event.Event
		if err != nil || !body.Next(&ev) {
			c.fail("unreadable: entry %d: %v", e.Index, err)
		}
		switch text := string(ev.Payload); {
		case n.events == len(c.log):
			if at := slices.Index(c.log, text); at >= 0 {
				c.fail("twice: %s is in the log at %d and %d", text, at, n.events)
			}
			c.log, c.streams = append(c.log, text), append(c.streams, ev.Stream)
		case c.log[n.events] != text:
			c.fail("fork: event %d is %s on one node and %s on another", n.events, c.log[n.events], text)
		}
		n.events++
	}
}

// answered takes the answer to an operation.
func (c *cluster) answered(ev actor.Event) {
	for _, o := range c.ops {
		if ev.Body != any(o.append) && ev.Body != any(o.lookup) {
			continue
		}
		if o.done {
			if c.nodeOf(o) >= 0 {
				c.fail("answered twice: %s", o)
			}
			return
		}
		o.done = true
		c.check(o)
		c.trace("      %s", o)
		return
	}
	c.fail("stray answer: nobody asked for %v", ev.Body)
}

func (o *operation) String() string {
	what := "read"
	if o.append != nil {
		ev := &o.append.Transaction.Events[0]
		what = fmt.Sprintf("%s (client %d, %s %s)", o.payload, o.client, ev.Stream, ev.Expected)
	}
	switch {
	case !o.done:
		return what + ": no answer"
	case o.err != nil:
		return what + ": " + o.err.Error()
	}
	return fmt.Sprintf("%s: %d", what, o.first)
}

// check compares an answer with the log at the time it arrives.
func (c *cluster) check(o *operation) {
	if o.lookup != nil {
		o.err = o.lookup.Err
		if o.err != nil {
			return
		}
		seen := uint64(0)
		if o.lookup.Found {
			seen = o.lookup.Last + 1
		}
		o.first = event.Sequence(seen)
		if seen < o.known {
			c.fail("stale read: client %d sees %d events, %d had been seen before it asked", o.client, seen, o.known)
		}
		c.known = max(c.known, seen)
		return
	}
	o.err, o.first = o.append.Err, o.append.First
	var wrong *event.VersionError
	switch {
	case o.err == nil:
		if at := uint64(o.first); at >= uint64(len(c.log)) || c.log[at] != o.payload {
			c.fail("lost: %s is acknowledged at %d and is not there", o.payload, at)
		} else if at < o.known && !o.repeated {
			c.fail("before its call: %s is at %d, %d events had been seen before it was sent", o.payload, at, o.known)
		}
		c.known = max(c.known, uint64(o.first)+1)
	case errors.As(o.err, &wrong):
		if at := slices.Index(c.log[:o.known], o.payload); at >= 0 {
			c.fail("retry refused: %s was known to be at %d: %v", o.payload, at, o.err)
		}
		lo, hi := c.count(wrong.Stream.ID, o.known), c.count(wrong.Stream.ID, uint64(len(c.log)))
		if v := uint64(wrong.Next); v < lo || v > hi || wrong.Expected.Holds(wrong.Next) {
			c.fail("false refusal: %s is refused because %s has %d events; it had %d to %d",
				o.payload, wrong.Stream.ID, v, lo, hi)
		}
	}
}

// count is how many of the first events belong to a stream.
func (c *cluster) count(stream string, first uint64) (n uint64) {
	for _, s := range c.streams[:first] {
		if s == stream {
			n++
		}
	}
	return n
}

// checkOrder demands that the appends of a connection are in the log in the order in which they
// were sent, and that none is there that was refused.
func (c *cluster) checkOrder() {
	last := map[int]*operation{}
	for _, o := range c.ops {
		if o.append == nil {
			continue
		}
		at := slices.Index(c.log, o.payload)
		attempts, refused := c.attempts(o.payload)
		if at >= 0 && attempts == refused {
			c.fail("refused but done: %s is in the log at %d: %v", o.payload, at, o.err)
		}
		var wrong *event.VersionError
		if before := last[o.session]; before != nil && attempts == 1 && errors.As(o.err, &wrong) {
			if had := c.count(wrong.Stream.ID, uint64(before.first)+1); uint64(wrong.Next) < had {
				c.fail("order: client %d sent %s before %s, which is refused because %s has %d events; "+
					"it had %d when the first was done",
					o.client, before.payload, o.payload, wrong.Stream.ID, wrong.Next, had)
			}
		}
		if o.err != nil || attempts > 1 {
			continue // a retry may overtake what was sent after its original
		}
		if before := last[o.session]; before != nil && before.first > o.first {
			c.fail("order: client %d sent %s before %s on one connection; they are at %d and %d",
				o.client, before.payload, o.payload, before.first, o.first)
		}
		last[o.session] = o
	}
}

// attempts counts how often an append was sent, and how often the answer was that it was not done.
func (c *cluster) attempts(payload string) (sent, refused int) {
	for _, o := range c.ops {
		if o.payload == payload {
			sent++
			if o.err != nil && !errors.Is(o.err, event.ErrTimeout) {
				refused++
			}
		}
	}
	return sent, refused
}
