package client

import (
	"context"
	"errors"
	"slices"
	"strconv"
)

// UntilEnd returns the selection with an end: [Client.Follow] then stops when there is no further event, in place of
// waiting for one.
func (s Selection) UntilEnd() Selection {
	s.untilEnd = true
	return s
}

// readUntilEnd calls yield for the events that are there behind a position.
func (c *Client) readUntilEnd(ctx context.Context, what *Selection, at string, yield func(Event, error) bool) {
	fail := func(err error) { yield(Event{}, err) }
	node, err := c.Hello(ctx) // says how many partitions there are
	if err != nil {
		fail(err)
		return
	}
	ask, done := c.consumer()
	defer done()
	if isOpen(at) {
		v, err := ask(ctx, what.edge(node.Partitions, at))
		if err == nil {
			at, err = positionIn(v)
		}
		if err != nil {
			fail(err)
			return
		}
	}
	wanted := make(map[source]bool, len(what.streams))
	for _, s := range what.streams {
		wanted[s.source()] = true
	}
	for more := true; more; {
		cmd := what.filter(newCommand("EPREAD", what.selector(node.Partitions), "FROM", at))
		if len(what.streams) == 1 {
			cmd = what.streams[0].read(at)
		}
		// With BLOCK, a node answers in time however many trimmed events it has to pass over.
		v, err := ask(ctx, cmd.word("COUNT").word(strconv.Itoa(pageDefault)).word("BLOCK").word("1"))
		if errors.Is(err, ErrNoPerm) && len(what.streams) > 1 {
			if err = c.subscribeUntilEnd(ctx, ask, what, at, yield); err == nil {
				return
			}
		}
		var p Page
		if err == nil {
			p, err = pageFrom(v)
		}
		if err != nil {
			fail(err)
			return
		}
		more = p.More
		if len(wanted) > 1 {
			p.Events = slices.DeleteFunc(p.Events, func(e Event) bool {
				return !wanted[source{stream: e.Stream, key: e.PartitionKey}]
			})
		}
		for i := range p.Events {
			e := &p.Events[i]
			at, e.More = e.Position, i+1 < len(p.Events) // has_more does not say that a further event comes
			if !yield(*e, nil) {
				return
			}
		}
		if end, _ := positionIn(v); end != "" && end != at {
			if at, err = end, what.passed(end); err != nil {
				fail(err)
				return
			}
		}
	}
}
