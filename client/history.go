package client

import (
	"context"
	"errors"
	"fmt"
)

// An anchor is the event after which a read of a stream begins.
type anchor struct {
	version uint64
	id      string
}

// errAnchorGone says that the event of an anchor is deleted, or that another event has its version.
var errAnchorGone = errors.New("the last event of the snapshot is no longer stored")

// A historyVisitor gets the events of a stream, and notices of those that are deleted.
type historyVisitor struct {
	onEvent   func(Event) error
	onDeleted func(what string) error // gets a phrase that names what is missing; onEvent also gets an erased event
}

// visitHistory visits the events after an anchor, or all if that is nil, up to the version until. It returns the
// version that follows them. If the error is errAnchorGone, it has visited nothing.
func (c *Client) visitHistory(
	ctx context.Context, s StreamID, after *anchor, until uint64, v historyVisitor,
) (next uint64, _ error) {
	if after != nil {
		next = after.version
	}
	skipTo := func(version uint64) error {
		if version <= next || next > until {
			return nil
		}
		next = min(version-1, until) + 1
		const gap = "the events of the stream %q before version %d are trimmed or forgotten"
		return v.onDeleted(fmt.Sprintf(gap, s.ID, version))
	}
	visit := func(e *Event) error {
		err := skipTo(e.Version)
		if err != nil || next > until {
			return err
		}
		if e.IsErased() {
			err = v.onDeleted(fmt.Sprintf("the event with version %d of the stream %q is erased", e.Version, s.ID))
		}
		if err != nil {
			return err
		}
		next++
		return v.onEvent(*e)
	}
	for {
		page, err := c.StreamPage(ctx, s.ID, ScanOptions{PartitionKey: s.PartitionKey, From: next})
		if err != nil {
			return 0, err
		}
		events := page.Events
		if after != nil {
			if len(events) == 0 || events[0].IsErased() || anchorOf(&events[0]) != *after {
				return 0, errAnchorGone
			}
			events, after = events[1:], nil
			next++
		}
		for i := range events {
			if err := visit(&events[i]); err != nil {
				return 0, err
			}
		}
		err = skipTo(page.FirstVersion) // no event may be left to show the gap
		if err != nil || !page.More || next > until {
			return next, err
		}
	}
}

func anchorOf(e *Event) anchor { return anchor{e.Version, e.ID.String()} }

// AllowDeleted returns a client whose decisions pass over trimmed and erased events, in place of returning
// [ErrIncompleteHistory]:
//
//	db.AllowDeleted().Decide(ctx, key, sameAddress, register)
//
// An [Aggregate] and a [Projection] have an option of their own. The two clients share their connections.
func (c *Client) AllowDeleted() *Client {
	view := *c
	view.allowsDeleted = true
	return &view
}

// allowInCall is the remedy for a decision without an aggregate.
const allowInCall = "decide through AllowDeleted()"

func incompleteHistory(what, remedy string) error {
	return withCause(fmt.Errorf("%w: %s, so the state would be wrong. If it does not depend on deleted events, %s",
		ErrIncompleteHistory, what, remedy), nil)
}

// checkComplete returns an error if a read with WITHTRIMMED has passed over a trimmed event.
func (p *Page) checkComplete(remedy string) error {
	if p.trimmed == "" {
		return nil
	}
	return incompleteHistory(fmt.Sprintf("events of the stream %q are trimmed", p.trimmed), remedy)
}
