package client

import (
	"context"
	"fmt"
	"slices"
)

// FindLast is [Client.Find] for only the last n events that match the whole query, oldest first. It takes as long
// however many earlier events match.
func (c *Client) FindLast(ctx context.Context, key string, q Query, n int) (Found, error) {
	if n < 1 {
		return Found{}, &Error{Code: "INVALIDARG", Text: fmt.Sprintf("last must be at least 1, got %d", n)}
	}
	partition, filter, err := c.searchOf(key, q)
	if err != nil {
		return Found{}, err
	}
	var found Found
	for start := "+"; ; {
		count := min(n-len(found.Events), pageDefault)
		cmd := newCommand("EPSCAN", partition.selector(), start, "-").words(filter).word("COUNT").number(uint64(count))
		v, _, err := c.run(ctx, retryRead, cmd)
		if err != nil {
			return Found{}, err
		}
		page, err := pageFrom(v)
		if err != nil {
			return Found{}, err
		}
		end, hasEnd := v.Get("next_sequence")
		next, hasNext := v.Get("next_start")
		if !hasEnd || page.More && !hasNext {
			return Found{}, unexpected("a page with next_sequence and next_start", v)
		}
		if start == "+" { // later pages end earlier
			found.NextSequence = uint64(end.Int)
		}
		found.Events = append(found.Events, page.Events...)
		if !page.More || len(found.Events) >= n {
			slices.Reverse(found.Events)
			return found, nil
		}
		start = fmt.Sprint(next.Int)
	}
}

// DecideLast is [Client.Decide] with only the events that [Client.FindLast] returns, as for the next invoice number.
// Trimmed events before those don't count. The query may have only one item.
func (c *Client) DecideLast(
	ctx context.Context, key string, q Query, n int, decide func(last []Event) ([]NewEvent, error),
) (_ []Appended, position string, _ error) {
	if len(q.Items) > 1 {
		err := c.suspect("DecideLast counts the events of all items together, so the events of one item can hide those of " +
			"another; use a query with one item, or DecideCached. If that is meant, use WithStrict(false)")
		if err != nil {
			return nil, "", err
		}
	}
	search := func() (basis[[]Event], error) {
		last, err := c.FindLast(ctx, key, q, n)
		if err == nil && !c.allowsDeleted { // only a read in ascending order reports trimmed events
			var from uint64
			if len(last.Events) == n {
				from = last.Events[0].Sequence
			}
			_, err = c.find(ctx, key, q, from, true)
		}
		return basisOf(last, err)
	}
	return decideOn(ctx, c, key, q, search, decide)
}
