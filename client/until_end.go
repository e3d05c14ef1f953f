package client

import "context"

// UntilEnd returns the selection with an end: [Client.Follow] and [Client.Pages] then stop when there is no further
// event, in place of waiting for one.
func (s Selection) UntilEnd() Selection {
	s.untilEnd = true
	return s
}

// readUntilEnd calls yield for the events that are there behind a position.
func (c *Client) readUntilEnd(ctx context.Context, what *Selection, at string, yield func(Event, error) bool) {
	ask, done := c.consumer()
	defer done()
	from := puller{c: c, ask: ask, what: what, positions: true, isFollow: true}
	at, err := from.begin(ctx, at)
	if err != nil {
		yield(Event{}, err)
		return
	}
	for p, err := range from.pages(ctx, at) {
		if what.needsSubscription(err) {
			if err = c.subscribeUntilEnd(ctx, ask, what, at, yield); err == nil {
				return
			}
		}
		for i, e := range p.Events {
			e.detach()
			at, e.More = e.Position, i+1 < len(p.Events) // has_more does not say that a further event comes
			if !yield(e, nil) {
				return
			}
		}
		if err == nil && p.Position != "" && p.Position != at {
			at, err = p.Position, what.passed(p.Position)
		}
		if what.resumes(err) {
			at, err = c.resume(ctx, what, at, err)
			if err == nil {
				err = what.passed(at)
			}
			if err == nil {
				c.readUntilEnd(ctx, what, at, yield)
				return
			}
		}
		if err != nil {
			yield(Event{}, err)
			return
		}
	}
}
