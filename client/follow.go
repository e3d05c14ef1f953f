package client

import (
	"context"
	"iter"
)

// Follow returns an iterator over the events behind a position, and then over each new one as it is committed, unless
// [Selection.UntilEnd] gives it an end. The events of a stream or partition come in the order in which they were
// stored, without gap or repeat. Only where events were trimmed, their numbers are left out.
//
// The order across streams is that of the node: an event that was appended after the reply to another one, or after
// reading it, comes after that one, and nothing comes between the events of a transaction. Across buckets, the first
// holds unless the events were stored before format 5. So that it does, the loop pauses while a bucket is unavailable.
//
// Store the Position of each event together with what you make of the event, and begin there the next time: then each
// event counts once, wherever the program ends. A position goes with what was selected, or less of it. A store that was
// restored from an older backup and lacks events before the position gives [ErrWrongPosition], unless the selection has
// [Selection.OnLost].
//
// The iterator has a connection of its own. It reconnects when that is lost, and ends with an error: that of ctx when
// that ends, [ErrClosed], or one that waiting cannot cure. At most 1,024 events are read ahead of the loop, and some 16
// MB of them; with UntilEnd, the rest of the current page and the next one.
//
// So a slow loop delays no other client, and the server reports its lag. The user needs the right to read the selected
// streams or the prefix.
func (c *Client) Follow(ctx context.Context, what Selection, position string) iter.Seq2[Event, error] {
	return func(yield func(Event, error) bool) {
		if err := what.check(c); err != nil {
			yield(Event{}, err)
			return
		}
		if what.untilEnd {
			c.readUntilEnd(ctx, &what, position, yield)
			return
		}
		f := newFeed(c, what, position)
		defer f.disconnect(ErrClosed)
		for {
			e, err := f.event(ctx)
			if !yield(e, err) || err != nil {
				return
			}
		}
	}
}

// End returns the position behind all events that are there. Whoever follows from it gets what is appended from now on.
func (c *Client) End(ctx context.Context) (position string, err error) {
	v, _, err := c.run(ctx, retryRead, new(Selection).edge(0, Latest))
	if err != nil {
		return "", err
	}
	return positionIn(v)
}

// consumer returns a connection for reads that give positions, and what closes it. The node counts the lag of a
// connection from its last position, so a shared one would seem to fall behind ever after.
func (c *Client) consumer() (ask asker, done func()) { return c.askerOf(newPool(c, 1)) }

// askerOf returns what asks on a pool of one connection, and what closes that.
func (c *Client) askerOf(own pool) (ask asker, done func()) {
	own.loop = &loopWait{}
	ask = func(ctx context.Context, cmd *command) (Value, error) {
		v, _, err := own.run(ctx, retryRead, cmd)
		return v, err
	}
	return ask, func() {
		if n := own.slots[0].current.Load(); n != nil {
			n.close(ErrClosed)
		}
	}
}
