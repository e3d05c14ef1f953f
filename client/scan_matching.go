package client

import (
	"cmp"
	"context"
	"iter"
	"math"
)

// ScanMatching is [Client.ScanPartition] for the events that match a query. It does not read backwards.
func (c *Client) ScanMatching(ctx context.Context, p Partition, q Query, o ScanOptions) iter.Seq2[Event, error] {
	return func(yield func(Event, error) bool) {
		filter, err := q.words()
		if err == nil {
			c.warn(q.missingValue())
			err = c.suspect(cmp.Or(q.mistake(), mistakeInPartitions([]Partition{p}, q.Prefixes...), o.mistake()))
		}
		if o.Backwards {
			err = &Error{Code: "INVALIDARG", Text: "a scan with a query can't go backwards"}
		}
		from := o.From
		before := *cmp.Or(o.Before, new(uint64(math.MaxUint64)))
		left := cmp.Or(max(o.Limit, 0), math.MaxInt)
		for page := (Page{More: true}); err == nil && page.More && from < before && left > 0; {
			page, from, err = c.filteredPage(ctx, p, filter, from, min(cmp.Or(max(o.Page, 0), pageDefault), left), false)
			for _, e := range page.Events {
				if e.Sequence >= before || !yield(e, nil) {
					return
				}
			}
			left -= len(page.Events)
		}
		if err != nil {
			yield(Event{}, err)
		}
	}
}

// filteredPage reads a page of a partition from a sequence on. next is where the following page begins. If
// reportsTrims is set, the page says whether it has passed over a trimmed event.
func (c *Client) filteredPage(
	ctx context.Context, p Partition, filter []string, from uint64, count int, reportsTrims bool,
) (_ Page, next uint64, _ error) {
	cmd := newCommand("EPREAD", p.selector(), "FROM").number(from).words(filter)
	cmd.word("COUNT").number(uint64(count)).word("PACKED")
	if reportsTrims {
		cmd.newWord(withTrimmedWord)
	}
	var direct struct { // the connection fills it, perhaps after ctx has ended
		page Page
		next uint64
	}
	cmd.read = func(_ *messageReader, reply []byte) bool {
		page, v, ok := detachedPage(reply)
		direct.page, direct.next = page, sequenceAfter(v, page, from)
		return ok
	}
	v, _, err := c.run(ctx, retryRead, cmd)
	if err != nil {
		return Page{}, 0, err
	}
	if v.Kind == 0 {
		return direct.page, direct.next, nil
	}
	page, err := pageFrom(v)
	return page, sequenceAfter(v, page, from), err
}

// sequenceAfter returns where a read goes on after the page of a reply. That page has begun at the sequence from.
func sequenceAfter(reply Value, page Page, from uint64) uint64 {
	if end, ok := reply.Get("next_sequence"); ok {
		return uint64(end.Int)
	}
	if n := len(page.Events); n > 0 {
		return page.Events[n-1].Sequence + 1
	}
	return from
}
