package client

import (
	"cmp"
	"context"
	"errors"
	"iter"
)

// Pages is [Client.Follow] in pages of up to 1,000 events, with one position for each page. It is the fast way to
// rebuild a read model: apply the Events of a page, and store its Position in the same transaction. A page may end
// inside a transaction of the store.
//
// A page has no events if the position has moved without any, which takes the place of [Selection.OnPassed], or if it
// only says that the loop has caught up. Then More is false.
//
// The events have no More of their own, and with WithStrict(false), which is faster, no Position either. They
// may share memory, so a program that keeps one of them, or one of its fields, keeps the whole page: copy what you
// keep. The client never reuses that memory. It reads one page ahead of the loop.
//
// A loop that starts at the end of the store yields no page until the position moves.
func (c *Client) Pages(ctx context.Context, what Selection, position string) iter.Seq2[Page, error] {
	return func(yield func(Page, error) bool) {
		// A program that stores the empty position of an event would begin again at each start.
		b := pageBuilder{yield: yield, at: position, positions: !c.isLenient}
		err := what.check(c)
		if err == nil {
			err = c.readPages(ctx, what, &b)
		}
		if err != nil && !b.stopped {
			yield(Page{}, err)
		}
	}
}

// readPages pulls the events that are there, and then gets new ones by a subscription.
func (c *Client) readPages(ctx context.Context, what Selection, b *pageBuilder) error {
	what.onPassed = b.passed
	if discard := what.onLost; discard != nil {
		what.onLost = func(from map[PartitionID]uint64) error {
			if !b.flushEvents() { // some of them may be lost, so the program must have them before it discards
				return errLoopEnded
			}
			return discard(from)
		}
	}
	if what.untilEnd || len(what.streams) <= 1 { // EPREAD would read the other streams of their partitions too
		err := c.pullPages(ctx, &what, b)
		for what.resumes(err) {
			if !b.flushEvents() { // the node is asked about the position behind them
				return nil
			}
			lost, at, failure := c.askLost(ctx, &what, b.at, err)
			if failure != nil {
				err = failure
				break
			}
			if err := what.onLost(lost); err != nil || !b.give(Page{Position: at, More: true}) {
				return err
			}
			err = c.pullPages(ctx, &what, b)
		}
		// A subscription outwaits an outage that is longer than Retry.For.
		isOutage := err != nil && retryRead.allows(err, true) && c.reached.Load()
		if what.untilEnd || b.stopped || err != nil && !isOutage {
			return err
		}
	}
	f := newFeed(c, what, b.at)
	defer f.disconnect(ErrClosed)
	for {
		e, err := f.event(ctx)
		if err != nil {
			return err
		}
		if !b.add(e, nil) {
			return nil
		}
	}
}

func (c *Client) pullPages(ctx context.Context, what *Selection, b *pageBuilder) error {
	ask, done := c.consumer()
	defer done()
	from := puller{c: c, ask: ask, what: what, positions: b.positions}
	at, err := from.begin(ctx, b.at)
	if err != nil {
		return err
	}
	if b.at != Start { // from there, even an empty store has a page
		b.at = at
	}
	for p, err := range from.pages(ctx, at) {
		if what.needsSubscription(err) {
			if err = c.subscribeUntilEnd(ctx, ask, what, cmp.Or(b.at, at), b.add); err == nil {
				b.flush(false)
			}
			return err
		}
		if err != nil {
			return err
		}
		if !b.give(p) {
			break
		}
	}
	return nil
}

// A pageBuilder passes pages to the loop, and makes pages of the events of a subscription.
type pageBuilder struct {
	yield   func(Page, error) bool
	at      string // the position of the last page, or where the loop begins
	more    bool   // of the last page
	stopped bool   // the loop has ended

	positions bool // the events keep their positions

	events []Event // of the next page
	bytes  int     // their data
	end    string  // the position behind them
}

var errLoopEnded = errors.New("the loop has ended")

// give passes a page to the loop unless it says nothing new. It returns false if the loop has ended.
func (b *pageBuilder) give(p Page) bool {
	if !b.stopped && (len(p.Events) > 0 || p.Position != b.at || b.more && !p.More) {
		b.at, b.more = p.Position, p.More
		if !b.positions {
			for i := range p.Events {
				p.Events[i].Position = "" // a subscription sends it, and so does a node without packed pages
			}
		}
		b.stopped = !b.yield(p, nil)
	}
	return !b.stopped
}

// add takes an event of a subscription. It has the signature of the loop of Follow.
func (b *pageBuilder) add(e Event, _ error) bool {
	more := e.More
	b.end, e.More = e.Position, false
	b.events, b.bytes = append(b.events, e), b.bytes+len(e.Payload)+len(e.Metadata)
	return more && len(b.events) < pageDefault && b.bytes < queueMax || b.flush(more)
}

// passed takes a position that a subscription has reached without an event.
func (b *pageBuilder) passed(position string) error {
	b.end = position
	if !b.flush(false) {
		return errLoopEnded
	}
	return nil
}

// flushEvents passes on the events that an interrupted subscription has left, if there are any.
func (b *pageBuilder) flushEvents() bool { return len(b.events) == 0 || b.flush(true) }

func (b *pageBuilder) flush(more bool) bool {
	p := Page{Events: b.events, More: more, Position: cmp.Or(b.end, b.at)}
	b.events, b.bytes = nil, 0
	b.end = ""
	return b.give(p)
}
