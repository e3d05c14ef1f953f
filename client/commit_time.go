package client

import (
	"context"
	"errors"
	"fmt"
	"time"
)

const (
	// commitMillisMax is the latest time after which a node can search.
	commitMillisMax = 1<<48 - 2
	// boundaryRounds is how often the search for a time begins, if a trim or a change of commit times disturbs it.
	boundaryRounds = 3
)

var errBoundaryMoved = errors.New("the stream has changed during the search")

// askForCommitTimes has the node add them to all later events of the connection. It costs no round trip.
func (n *conn) askForCommitTimes() error {
	cmd := newCommand("CLIENT", "COMMIT-TIMES", "ON")
	cmd.hasTick = true // the program learns nothing from the reply
	return n.post(cmd)
}

// countAt returns how many events a stream had at a commit time.
func (c *Client) countAt(ctx context.Context, s StreamID, t time.Time) (uint64, error) {
	if t.Before(time.UnixMilli(timeMillisMin)) || t.After(time.UnixMilli(commitMillisMax)) {
		return 0, invalidArg("AtTime has got the time %s: pass one from 1973 on, and check its unit", t.UTC())
	}
	for range boundaryRounds {
		count, err := c.searchBoundary(ctx, s, t)
		if err != errBoundaryMoved {
			return count, err
		}
	}
	return 0, errNoCommitTime(fmt.Sprintf("the commit times of the stream %q keep changing", s.ID))
}

// searchBoundary checks the events on both sides of a time, since a node goes by timestamps where it has no commit
// times.
func (c *Client) searchBoundary(ctx context.Context, s StreamID, t time.Time) (count uint64, _ error) {
	page, err := c.StreamPage(ctx, s.ID, ScanOptions{PartitionKey: s.PartitionKey, Backwards: true, Limit: 1})
	if err != nil || len(page.Events) == 0 && page.FirstVersion == 0 {
		return 0, err
	}
	if len(page.Events) == 0 {
		return 0, errTrimmedAt(s, page.FirstVersion)
	}
	last := &page.Events[0]
	if !last.CommitTime.IsZero() && !last.CommitTime.After(t) {
		return last.Version + 1, nil
	}

	later, err := c.firstAfter(ctx, s, t)
	switch {
	case err == errBoundaryMoved && last.CommitTime.IsZero():
		return 0, errWithoutCommitTime(last)
	case err != nil:
		return 0, err
	case later.CommitTime.IsZero():
		return 0, errWithoutCommitTime(later)
	case later.Version == 0:
		return 0, nil
	}
	before := ScanOptions{PartitionKey: s.PartitionKey, From: later.Version - 1, Before: &later.Version}
	page, err = c.StreamPage(ctx, s.ID, before)
	switch {
	case err != nil:
		return 0, err
	case len(page.Events) == 0:
		return 0, errTrimmedAt(s, later.Version)
	case page.Events[0].CommitTime.IsZero():
		return 0, errWithoutCommitTime(&page.Events[0])
	case page.Events[0].CommitTime.After(t):
		return 0, errBoundaryMoved
	}
	return later.Version, nil
}

// firstAfter returns the first kept event with a later commit time, or errBoundaryMoved if there is none.
func (c *Client) firstAfter(ctx context.Context, s StreamID, t time.Time) (*Event, error) {
	cmd := newCommand("EREAD", s.ID).key(s.PartitionKey).word("FROM").word("TIME").number(uint64(t.UnixMilli() + 1))
	for {
		v, err := c.askOwnNode(ctx, cmd.word("COUNT").number(1))
		if err != nil {
			return nil, err
		}
		page, err := pageFrom(v)
		switch {
		case err != nil:
			return nil, err
		case len(page.Events) > 0:
			return &page.Events[0], nil
		case !page.More:
			return nil, errBoundaryMoved
		}
		cmd = s.read(page.Position)
	}
}

func errTrimmedAt(s StreamID, firstVersion uint64) error {
	return withCause(fmt.Errorf("%w: the events of the stream %q before version %d are trimmed, so its version at that "+
		"time is unknown: give a later time, or a version", ErrIncompleteHistory, s.ID, firstVersion), nil)
}

func errWithoutCommitTime(e *Event) error {
	return errNoCommitTime(fmt.Sprintf("version %d of the stream %q has no commit time, usually because it was "+
		"imported, or is older than the store's commit times", e.Version, e.Stream))
}

func errNoCommitTime(what string) error {
	return &Error{Code: "UNAVAILABLE", Text: what + ": load it by version; or, if `sierradb status` reports a doubt " +
		"about the clocks, try again when that has ended"}
}
